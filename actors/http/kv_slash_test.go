package http

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestBlockingReadWithSlash writes while a read with an extra slash blocks. It must wake immediately for a key that it returns.
func TestBlockingReadWithSlash(t *testing.T) {
	for name, tt := range map[string]struct{ before, read, write, want string }{
		"first key of a prefix": {read: "/cfg?recurse", write: "PUT cfg/x", want: "307 /v1/kv/cfg?recurse"},
		"first key name":        {read: "/cfg?keys", write: "PUT cfg/x", want: "307 /v1/kv/cfg?keys"},
		"first key of all":      {read: "/?keys", write: "PUT cfg/x", want: "307 /v1/kv/?keys"},
		"single key":            {read: "/cfg?raw", write: "PUT cfg", want: "307 /v1/kv/cfg?raw"},
		"key with the slash":    {read: "/cfg?raw", write: "PUT /cfg", want: "200 v"},
		"prefix with the slash": {read: "/cfg?keys", write: "PUT /cfg/x", want: `200 ["/cfg/x"]`},
		"unrelated key":         {read: "/cfg?recurse", write: "PUT other", want: "404 "},
		"deleted keys":          {before: "PUT /cfg/x,DELETE /cfg/x,PUT cfg/x,DELETE cfg/x", read: "/cfg?recurse", write: "PUT other", want: "404 "},
		"store with slashes":    {before: "PUT /a", read: "/cfg?recurse", write: "PUT cfg/x", want: "404 "},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newTestAgent(t).api(t)
				write := func(request string) {
					if method, key, ok := strings.Cut(request, " "); ok {
						call(a, method, "/v1/kv/"+key, "v")
					}
				}
				for request := range strings.SplitSeq(tt.before, ",") {
					write(request)
				}
				index := call(a, "GET", "/v1/kv/"+tt.read, "").Header().Get("X-Consul-Index")
				done, began := make(chan *httptest.ResponseRecorder, 1), time.Now()
				go func() { done <- call(a, "GET", "/v1/kv/"+tt.read+"&wait=1m&index="+index, "") }()
				time.Sleep(time.Second)
				if len(done) > 0 {
					t.Fatal("the read does not block")
				}
				write(tt.write)
				response := <-done
				location, _, _ := strings.Cut(response.Header().Get("Location"), "&")
				if got := statusAndBody(response) + location; got != tt.want || tt.want != "404 " && time.Since(began) >= 2*time.Second {
					t.Errorf("got %q after %v, want %q", got, time.Since(began), tt.want)
				}
			})
		})
	}
}

// TestDeletionBetweenReadsWithSlash deletes the last key before the client repeats its read.
func TestDeletionBetweenReadsWithSlash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTestAgent(t).api(t)
		call(a, "PUT", "/v1/kv/cfg/x", "v")
		index := call(a, "GET", "/v1/kv/cfg?recurse", "").Header().Get("X-Consul-Index")
		call(a, "DELETE", "/v1/kv/cfg/x", "")
		began := time.Now()
		response := call(a, "GET", "/v1/kv//cfg?recurse&wait=1m&index="+index, "")
		if statusAndBody(response) != "404 " || response.Header().Get("X-Consul-Index") == index || time.Since(began) >= time.Minute {
			t.Errorf("got %d with %v after %v", response.Code, response.Header(), time.Since(began))
		}
	})
}

// TestSlashWithLimitedToken reads a missing key with a token that may read only one of its two names.
func TestSlashWithLimitedToken(t *testing.T) {
	c := newStreamCluster(t)
	for prefix, want := range map[string]int{"app": http.StatusTemporaryRedirect, "/app": http.StatusNotFound, "other": http.StatusForbidden} {
		c.setRules(`key_prefix "` + prefix + `" { policy = "read" }`)
		if got := call(c.server, "GET", "/v1/kv//app/x", "", "X-Consul-Token", watcherToken); got.Code != want {
			t.Errorf("with access to %s: got %d %s, want %d", prefix, got.Code, got.Body, want)
		}
	}
}
