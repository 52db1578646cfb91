package discover

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAPIFailures(t *testing.T) {
	for _, provider := range []struct {
		name, query, path, addrs string
		list                     http.HandlerFunc
	}{
		{"gce", "provider=gce tag_value=consul", gceList, "10.0.0.1 10.0.0.4", gceInstances},
		{"azure", azureQuery, azureList, azureTagged, azureInterfaces},
	} {
		// The second page fails the given number of times. Any further request would succeed.
		for name, tt := range map[string]struct {
			status           int
			body, retryAfter string
			times, logins    int32
			err              string
		}{
			"token_expires":  {status: 401, times: 1, logins: 2},
			"token_rejected": {status: 401, body: `{"error":{"message":"bad hush-2"}}`, times: 2, logins: 2, err: "401 Unauthorized: bad hidden"},
			"denied":         {status: 403, body: `{"error":{"code":403,"message":"no"}}`, times: 1, logins: 1, err: "no (required permission: "},
			"throttled":      {status: 429, retryAfter: "1", times: 2, logins: 1},
			"throttled_long": {status: 429, retryAfter: "600000", times: 1, logins: 1, err: "429 Too Many Requests"},
			"outage":         {status: 503, body: "<html>hush", retryAfter: "1", times: 3, logins: 1, err: "503 Service Unavailable"},
			"truncated":      {status: 200, body: `{"value":[`, times: 1, logins: 1, err: "invalid response"},
		} {
			t.Run(provider.name+"/"+name, func(t *testing.T) {
				c := newCloud(t)
				c.onGCE()
				c.onAzure()
				var requests atomic.Int32
				c.protect(provider.path, func(w http.ResponseWriter, r *http.Request) {
					if n := requests.Add(1); n == 1 || n > 1+tt.times {
						provider.list(w, r)
						return
					}
					w.Header().Set("Retry-After-Ms", tt.retryAfter)
					respond(w, tt.status, "%s", tt.body)
				})
				want := provider.addrs
				if tt.err != "" {
					want = ""
				}
				expect(t, provider.query, want, tt.err)
				if got := c.logins.Load(); got != tt.logins {
					t.Errorf("%d logins, want %d", got, tt.logins)
				}
			})
		}
	}
}

func TestResponseLimits(t *testing.T) {
	endless := func(w http.ResponseWriter, _ *http.Request) {
		for chunk := make([]byte, 1<<20); ; {
			if _, err := w.Write(chunk); err != nil {
				return
			}
		}
	}
	c := newCloud(t)
	c.onGCE()
	c.protect(gceList, endless)
	expect(t, "provider=gce tag_value=consul", "", fmt.Sprint("larger than ", maxAnswer))
	c.metadata.HandleFunc(imdsRoute, endless)
	expect(t, azureQuery, "", "too large")
	c.api.HandleFunc(entraRoute, endless)
	expect(t, azureQuery+" tenant_id=t client_id=c secret_access_key=hush", "", "cannot log in")
	c.protect("/compute/v1/projects/loop/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"nextPageToken":"again"}`) })
	expect(t, "provider=gce tag_value=consul project_name=loop", "", "more than 1000 pages")
}

func TestCredentialsStayWithTheirHost(t *testing.T) {
	other := allow(t, httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the other server received %s %s", r.Method, r.URL)
	}))).URL
	redirect := http.RedirectHandler(other, http.StatusTemporaryRedirect)
	c := newCloud(t)
	c.onGCE()
	c.api.Handle("/", redirect)
	c.metadata.Handle("/", redirect)
	for _, query := range []string{
		azureQuery, azureQuery + " tenant_id=t client_id=c secret_access_key=hush", "provider=gce tag_value=consul",
		"provider=gce tag_value=consul credentials_file=" + writeFile(t, t.TempDir()+"/key.json", c.serviceAccountKey("agent@p")),
	} {
		expect(t, query, "", "redirects are not followed")
	}
	c.onAzure()
	for i, link := range []string{other, strings.Replace(c.url, "https", "http", 1), c.url + "@" + strings.TrimPrefix(other, "https://"), "%"} {
		c.protect(fmt.Sprintf("/subscriptions/%d/", i), func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, `{"nextLink":%q}`, link) })
		expect(t, fmt.Sprint("provider=azure tag_name=a tag_value=b subscription_id=", i), "", "would expose the access token")
	}
	if origin("https://api.test:443/next") != origin("https://api.test/first") {
		t.Error("an explicit default port changes the origin")
	}
}

// inMemory is a transport that calls a handler, for tests in virtual time.
type inMemory http.HandlerFunc

func (h inMemory) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), nil
}

func TestRetryDelays(t *testing.T) {
	for retryAfter, want := range map[string]struct{ least, most time.Duration }{
		"7": {14 * time.Second, 14 * time.Second}, "600": {}, "": {3 * time.Second, 6 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), lookupTimeout)
			defer cancel()
			start := time.Now()
			_, err := lookupTransport{ctx, inMemory(func(w http.ResponseWriter, r *http.Request) {
				if body, _ := io.ReadAll(r.Body); string(body) != "a=b" {
					t.Errorf("a request has the body %q", body)
				}
				w.Header().Set("Retry-After", retryAfter)
				w.WriteHeader(http.StatusTooManyRequests)
			})}.RoundTrip(httptest.NewRequest(http.MethodPost, "/", strings.NewReader("a=b")))
			if waited := time.Since(start); !hasStatus(err, http.StatusTooManyRequests) || waited < want.least || waited > want.most {
				t.Errorf("Retry-After %q: %v after %v", retryAfter, err, waited)
			}
		})
	}
}
