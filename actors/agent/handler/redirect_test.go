package handler

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
)

func TestHeadersStayWithHandlersServer(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/echo", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = io.WriteString(w, "["+r.Header.Get("X-Api-Key")+string(body)+"]")
	})
	own, other := httptest.NewServer(mux), httptest.NewServer(mux)
	defer own.Close()
	defer other.Close()
	mux.Handle("/here", http.RedirectHandler("/echo", http.StatusTemporaryRedirect))
	mux.Handle("/away", http.RedirectHandler(other.URL+"/echo", http.StatusTemporaryRedirect))
	mux.Handle("/accepted", http.RedirectHandler(other.URL+"/echo", http.StatusFound))
	for path, want := range map[string]string{"/here": "[keyresult]", "/away": "configure that address", "/accepted": "[]"} {
		r := &messages.WatchRequest{Method: http.MethodPost, URL: own.URL + path, Header: map[string][]string{"X-Api-Key": {"key"}}, Timeout: time.Minute}
		var got strings.Builder
		if err := send(t.Context(), r, 1, strings.NewReader("result"), &got); err != nil {
			got.WriteString(err.Error())
		}
		if !strings.Contains(got.String(), want) {
			t.Errorf("%s: got %q, want %q", path, got.String(), want)
		}
	}
}
