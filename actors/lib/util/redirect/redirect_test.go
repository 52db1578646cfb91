package redirect

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

func TestKeepTLS(t *testing.T) {
	for chain, downgrade := range map[string]bool{
		"http http": false, "http https": false, "https https": false, "https http": true, "http https http": true,
	} {
		var requests []*http.Request
		for scheme := range strings.FieldsSeq(chain) {
			requests = append(requests, &http.Request{URL: &url.URL{Scheme: scheme, Host: "vault"}})
		}
		last := len(requests) - 1
		if err := KeepTLS(requests[last], requests[:last]); errors.Is(err, ErrDowngrade) != downgrade || (err != nil) != downgrade {
			t.Errorf("%s: got %v, want a rejection: %v", chain, err, downgrade)
		}
	}
	if err := Limit(make([]*http.Request, maxRedirects)); err == nil {
		t.Error("a redirect loop is followed forever")
	}
}

func TestSameServer(t *testing.T) {
	for chain, same := range map[string]bool{
		"http://a http://A:80/x": true, "http://a:8080 https://a:8443": true, "http://a http://named/x": true, "http://a https://named": true,
		"http://a http://b": false, "http://a http://a:81": false, "http://a http://sub.a": false, "http://a https://b": false,
		"http://a http://b http://a": false, "https://a http://a": false,
	} {
		var requests []*http.Request
		for text := range strings.FieldsSeq(chain) {
			u, _ := url.Parse(text)
			requests = append(requests, &http.Request{URL: u, Host: "named"})
		}
		last := len(requests) - 1
		if err := SameServer(requests[last], requests[:last]); (err == nil) != same {
			t.Errorf("%s: got %v", chain, err)
		}
	}
}
