package operations

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
)

// TestSignedRequests sends the signed request of a client to a server that answers in all ways.
func TestSignedRequests(t *testing.T) {
	xml := func(w http.ResponseWriter, status int, text string) {
		w.Header().Set("Content-Type", "text/xml; charset=utf-8")
		w.WriteHeader(status)
		fmt.Fprint(w, text)
	}
	for _, c := range []struct {
		name    string
		answer  func(w http.ResponseWriter, r *http.Request, n int64) // to the request number n
		retries int
		want    string // the answer, or a part of the error
		asked   int64
	}{
		{"answer", func(w http.ResponseWriter, r *http.Request, _ int64) {
			xml(w, 200, r.Host+" "+r.Header.Get("X-Amz-Date")+" "+r.Header.Get("Authorization"))
		}, 3, "sts.amazonaws.com now me", 1},
		{"failure, then answer", func(w http.ResponseWriter, _ *http.Request, n int64) {
			xml(w, map[bool]int{true: 500, false: 200}[n == 1], "ok")
		}, 1, "ok", 2},
		{"throttled, then answer", func(w http.ResponseWriter, _ *http.Request, n int64) {
			if n < 3 {
				xml(w, 400, "<ErrorResponse><Error><Type>Sender</Type><Code>Throttling</Code><Message>Rate exceeded</Message></Error></ErrorResponse>")
				return
			}
			xml(w, 200, "ok")
		}, 3, "ok", 3},
		{"invalid request", func(w http.ResponseWriter, _ *http.Request, _ int64) {
			xml(w, 400, "<ErrorResponse><Error><Code>InvalidAction</Code></Error></ErrorResponse>")
		}, 3, "InvalidAction", 1},
		{"too many requests", func(w http.ResponseWriter, _ *http.Request, _ int64) { xml(w, 429, "slow down") }, 2, "error code 429", 3},
		{"closed connection", func(http.ResponseWriter, *http.Request, int64) { panic(http.ErrAbortHandler) }, 2, "error making request", 3},
		{"failure without retries", func(w http.ResponseWriter, _ *http.Request, _ int64) { xml(w, 503, "busy") }, 0, "received error code 503: busy", 1},
		{"refusal", func(w http.ResponseWriter, _ *http.Request, _ int64) { xml(w, 403, "SignatureDoesNotMatch") }, 3, "received error code 403: SignatureDoesNotMatch", 1},
		{"redirect", func(w http.ResponseWriter, r *http.Request, _ int64) {
			http.Redirect(w, r, "/other", http.StatusTemporaryRedirect)
		}, 3, "received error code 307", 1},
		{"JSON", func(w http.ResponseWriter, _ *http.Request, _ int64) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, "{}")
		}, 3, `is not XML: got "application/json"`, 1},
		{"too much", func(w http.ResponseWriter, _ *http.Request, _ int64) { xml(w, 200, strings.Repeat(" ", maxAnswer+1)) }, 3, "is too large: the limit is 1048576 bytes", 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			var asked atomic.Int64
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { c.answer(w, r, asked.Add(1)) }))
			defer s.Close()
			synctest.Test(t, func(t *testing.T) {
				text, err := sendSigned(t.Context(), &authmethod.AWSRequest{
					URL:  strings.Replace(s.URL, "//", "//user:hunter2@", 1) + "/",
					Host: "sts.amazonaws.com", Headers: map[string][]string{"x-amz-date": {"now"}, "Authorization": {"me"}}, Body: "Action=GetCallerIdentity",
				}, c.retries)
				if err != nil && (!strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2")) || err == nil && string(text) != c.want {
					t.Errorf("got %.100q, %v, want %s", text, err, c.want)
				}
			})
			if asked.Load() != c.asked {
				t.Errorf("asked %d times, want %d", asked.Load(), c.asked)
			}
		})
	}
}
