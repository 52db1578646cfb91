package proxy

import (
	"fmt"
	"slices"
	"testing"
)

func TestForwarding(t *testing.T) {
	for _, c := range []struct {
		mode    string
		proxies []string
		want    string
		invalid bool
	}{
		{"", nil, "&{[] true}", false},
		{"keep", []string{}, "<nil>", false},
		{"replace", nil, "&{[] false}", false},
		{"replce", nil, "&{[] false}", true},
		{"", []string{"10.0.0.9/24", "10.0.0.0/24", "::ffff:10.1.0.1", "fd00::/8"}, "&{[10.0.0.0/24 10.1.0.1/32 fd00::/8] false}", false},
		{"keep", []string{"0.0.0.0/0", "lb.example.com"}, "&{[] false}", true},
	} {
		f, err := (&Gateway{ForwardedHeaders: c.mode, TrustedProxies: c.proxies}).Forwarding()
		if got := fmt.Sprint(f); got != c.want || (err != nil) != c.invalid {
			t.Errorf("%q %q: %s, %v, want %s", c.mode, c.proxies, got, err, c.want)
		}
	}
}

func TestEmptyTrustedProxiesTrustsNoClient(t *testing.T) {
	g, _ := GatewayOf(map[string]any{"trusted_proxies": []any{}})
	if f, err := g.Forwarding(); f == nil || f.AppendOnly || len(f.Trusted) > 0 || err != nil {
		t.Errorf("got %v, %v", f, err)
	}
}

func TestEnvoysClientAddressIsAForwardedHeader(t *testing.T) {
	if !slices.Contains(ForwardedHeaders, "X-Envoy-External-Address") {
		t.Errorf("a client can set it: only %v are removed", ForwardedHeaders)
	}
}

func TestAliasesOfForwardedHeadersAreRemoved(t *testing.T) {
	for name, want := range map[string][2]bool{ // for an untrusted and a trusted client
		"x_forwarded_for": {true, true}, "x-forwarded_for": {true, true}, "X-Forwarded-For": {true, false}, "x_real_ip": {true, false}, "x_user": {},
	} {
		if got := [2]bool{slices.Contains(RemovedHeaders(false), name), slices.Contains(RemovedHeaders(true), name)}; got != want {
			t.Errorf("%s is removed: %v, want %v", name, got, want)
		}
	}
}
