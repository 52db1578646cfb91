package ui

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// agentWith returns the interface of an agent with a secret for its cookies.
func agentWith(api http.Handler, secret string) http.Handler {
	return New(Config{API: api, Datacenter: "dc1", ACLs: true, Secret: func() []byte { return []byte(secret) }})
}

// loginWith returns the cookie of a user who has logged in to handler's interface with a token.
func loginWith(token string) string {
	s := newSealer([]byte("key"), "dc1")
	name := s.name(loginCookie, "")
	return name + "=" + s.seal(name, token, time.Now().Add(loginTime))
}

// cookies returns the cookies of an answer as a browser sends them.
func cookies(got *httptest.ResponseRecorder) string {
	var all []string
	for _, c := range got.Result().Cookies() {
		if c.MaxAge >= 0 {
			all = append(all, c.Name+"="+c.Value)
		}
	}
	return strings.Join(all, "; ")
}

func logIn(t *testing.T, h http.Handler, at string) *httptest.ResponseRecorder {
	t.Helper()
	got := post(h, at+"/ui/~/login", url.Values{"token": {" s3cret "}, "to": {"/ui/dc1/nodes"}})
	if got.Code != http.StatusSeeOther || got.Header().Get("Location") != "/ui/dc1/nodes" {
		t.Fatalf("%d %s", got.Code, got.Body)
	}
	return got
}

func TestLogin(t *testing.T) {
	api := cluster("web")
	h := agentWith(api, "key")
	got := logIn(t, h, "https://agent.example:8501")
	c := got.Result().Cookies()[0]
	if !strings.HasPrefix(c.Name, "consul-login-8501-") || !c.HttpOnly || !c.Secure || c.SameSite != http.SameSiteStrictMode || c.Path != "/ui/" || c.MaxAge != 0 {
		t.Errorf("the cookie is %s", c)
	}
	if strings.Contains(got.Header().Get("Set-Cookie"), "s3cret") {
		t.Error("the cookie has the secret")
	}
	if c := logIn(t, h, "http://agent.example").Result().Cookies()[0]; c.Secure {
		t.Error("without TLS, the browser would not send the cookie back")
	}
	page := get(h, "https://agent.example:8501/ui/dc1/services", "Cookie", cookies(got)).Body.String()
	if !strings.Contains(page, `title="Logged in as web"`) || !strings.Contains(page, `>Logged in as web</p>`) {
		t.Errorf("the page does not say who is logged in:\n%s", page)
	}

	api.answers["/v1/acl/token/self"] = "403 ACL not found"
	got = post(h, "/ui/~/login", url.Values{"token": {"s3cret"}})
	if got.Code != http.StatusForbidden || len(got.Result().Cookies()) > 0 || !strings.Contains(got.Body.String(), "Invalid token") || strings.Contains(got.Body.String(), "s3cret") {
		t.Errorf("a wrong token: %d %s", got.Code, got.Body)
	}
	got = post(h, "/ui/~/login", url.Values{"token": {"consul-join-1.s3cret"}})
	if !strings.Contains(got.Body.String(), "This is a join token") || strings.Contains(got.Body.String(), "s3cret") {
		t.Errorf("a join token: %d %s", got.Code, got.Body)
	}
	if c := post(h, "https://agent.example:8501/ui/~/logout", nil).Result().Cookies()[0]; !strings.HasPrefix(c.Name, "consul-login-8501-") || c.MaxAge >= 0 {
		t.Errorf("logging out sets %s", c)
	}
}

// tokenAt returns the token with which the interface asks the API for a page, if the browser has some cookies.
func tokenAt(api *fakeAPI, h http.Handler, at, cookies string) string {
	api.asked = nil
	get(h, at+"/ui/dc1/services", "Cookie", cookies)
	return api.asked[len(api.asked)-1].Header.Get("X-Consul-Token")
}

// TestLoginElsewhere checks who can read a login, and that a browser keeps several.
func TestLoginElsewhere(t *testing.T) {
	api := cluster("web")
	h := agentWith(api, "key")
	login := logIn(t, h, "http://localhost:8500")
	for name, tt := range map[string]struct {
		agent http.Handler
		at    string
		want  string
	}{
		"the same agent after a restart":    {agentWith(api, "key"), "http://localhost:8500", "s3cret"},
		"the same cluster through a tunnel": {agentWith(api, "key"), "http://localhost:8700", ""},
		"another cluster":                   {agentWith(api, "other"), "http://localhost:8500", ""},
		"another datacenter":                {New(Config{API: api, Datacenter: "dc2", ACLs: true, Secret: func() []byte { return []byte("key") }}), "http://localhost:8500", ""},
		"an agent without a secret to keep": {agentWith(api, ""), "http://localhost:8500", ""},
	} {
		if got := tokenAt(api, tt.agent, tt.at, cookies(login)); got != tt.want {
			t.Errorf("%s reads the token %q, want %q", name, got, tt.want)
		}
	}
	other := logIn(t, agentWith(api, "other"), "http://localhost:8500")
	if a, b := login.Result().Cookies()[0].Name, other.Result().Cookies()[0].Name; a == b {
		t.Errorf("both clusters have the cookie %s", a)
	}
}

func TestCopyOfACookieEndsWithItsLogin(t *testing.T) {
	const at = "http://localhost:8500"
	api := cluster("web")
	h := agentWith(api, "key")
	first, second := cookies(logIn(t, h, at)), cookies(logIn(t, h, at))
	send(h, httptest.NewRequest(http.MethodPost, at+"/ui/~/logout", nil), "Cookie", first)
	if got := tokenAt(api, h, at, first); got != "" {
		t.Errorf("after logging out, a copy of the cookie has the token %q", got)
	}
	if got := tokenAt(api, h, at, second); got != "s3cret" {
		t.Errorf("another login with the same token has the token %q", got)
	}
}

// TestLogoutAndTheServers uses an agent that has not handled the logout, and so depends on the servers' response.
func TestLogoutAndTheServers(t *testing.T) {
	for response, tt := range map[any]struct {
		accepted, warns bool
	}{
		true: {false, false}, false: {true, false},
		"500 rpc error making call: rpc: can't find method ACL.WebLogout": {true, true},
		"500 No known Consul servers":                                     {true, true},
		"403 Endpoint is blocked by agent configuration":                  {true, true},
		"429 too many requests":                                           {true, true}, // see TestRateLimitedLogoutCheck
		"403 ACL not found":                                               {true, false},
	} {
		api, login := cluster("web"), loginWith("s3cret")
		_, value, _ := strings.Cut(login, "=")
		api.answers[logoutPath+value[len(sealedVersion):sealedNonceEnd]] = response
		h := handler(api)
		if got := tokenAt(api, h, "", login); (got == "s3cret") != tt.accepted {
			t.Errorf("%v: the page uses the token %q", response, got)
		}
		page := get(h, "/ui/dc1/services", "Cookie", cookies(post(h, "/ui/~/logout", nil, "Cookie", login))).Body.String()
		if !strings.Contains(page, "Logged out") || strings.Contains(page, "the servers did not record it") != tt.warns {
			t.Errorf("%v: after the logout: %s", response, page)
		}
		if got := tokenAt(api, h, "", login); got != "" {
			t.Errorf("%v: the agent that handled the logout still uses the token %q", response, got)
		}
	}
}

// withLogoutCheck returns an API that gives a response to the logout check after a delay, and records the changes with their tokens.
func withLogoutCheck(api http.Handler, delay time.Duration, response any) (_ http.Handler, changes *[]string) {
	changes = new([]string)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			*changes = append(*changes, r.URL.Path+" as "+r.Header.Get("X-Consul-Token"))
		}
		if r.Method != http.MethodGet || !strings.HasPrefix(r.URL.Path, logoutPath) {
			api.ServeHTTP(w, r)
			return
		}
		select {
		case <-time.After(delay):
			(&fakeAPI{answers: map[string]any{r.URL.Path: response}}).ServeHTTP(w, r)
		case <-r.Context().Done():
		}
	}), changes
}

func TestChangesNeedTheLogoutCheck(t *testing.T) {
	const policy, leave = "/v1/acl/policy as ", "/v1/agent/leave as "
	for name, tt := range map[string]struct {
		delay    time.Duration
		response any
		want     string
	}{
		"logged in":        {0, false, policy + "s3cret, " + leave + "s3cret"},
		"logged in, slow":  {3 * time.Second, false, policy + "s3cret, " + leave + "s3cret"},
		"logged out, slow": {3 * time.Second, true, policy + ", " + leave},
		"no response":      {time.Hour, true, leave + "s3cret"},
		"no servers":       {0, "500 No known Consul servers", leave + "s3cret"},
		"rate limit":       {0, "429 too many requests", ""},
		"blocked":          {0, "403 Endpoint is blocked by agent configuration", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			api, changes := withLogoutCheck(cluster("web"), tt.delay, tt.response)
			h, login := handler(api), loginWith("s3cret")
			page := post(h, "/ui/dc1/acls/policies/create", url.Values{"name": {"p"}, "rules": {"typed"}}, "Cookie", login).Body.String()
			shows(t, page, name, "typed</textarea>")
			post(h, "/ui/dc1/agent/leave", nil, "Cookie", login)
			if got := strings.Join(*changes, ", "); got != tt.want {
				t.Errorf("%s: the changes are %q, want %q", name, got, tt.want)
			}
			if got := post(h, "/ui/~/login", url.Values{"token": {"other"}}, "Cookie", login); got.Code != http.StatusSeeOther {
				t.Errorf("%s: logging in: %d %s", name, got.Code, got.Body)
			}
			*changes = nil
			if got := post(h, "/ui/~/logout", nil, "Cookie", login); got.Code != http.StatusSeeOther || len(*changes) != 1 {
				t.Errorf("%s: logging out: status %d, changes %q", name, got.Code, *changes)
			}
		})
	}
}

func TestOwnMaintenanceWithoutLogoutCheck(t *testing.T) {
	for _, page := range []string{"agent", "nodes/web/maintenance"} {
		synctest.Test(t, func(t *testing.T) {
			fake := at("web", cluster("web"))
			fake.answers["/v1/agent/checks"], fake.answers["/v1/agent/maintenance"] = map[string]any{}, true
			api, changes := withLogoutCheck(held(fake), 0, "500 No known Consul servers")
			got := post(handler(api), "/ui/dc1/"+page, url.Values{"index": {"none"}, "enable": {"true"}}, "Cookie", loginWith("s3cret"))
			if got.Code != http.StatusSeeOther || strings.Join(*changes, ", ") != "/v1/agent/maintenance as s3cret" {
				t.Errorf("%s: status %d, changes %q", page, got.Code, *changes)
			}
		})
	}
}

func TestRateLimitedLogoutCheck(t *testing.T) {
	fake := cluster("web")
	api, _ := withLogoutCheck(fake, 0, "429 too many requests")
	got := get(handler(api), "/ui/dc1/services", "Cookie", loginWith("s3cret"))
	if got.Code != http.StatusTooManyRequests || strings.Contains(got.Body.String(), "/services/web/instances") {
		t.Errorf("%d %s", got.Code, got.Body)
	}
	for _, r := range fake.asked {
		if r.Header.Get("X-Consul-Token") != "s3cret" {
			t.Errorf("%s lacks the user's token", r.URL)
		}
	}
}

func TestLoginEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := cluster("web")
		h := agentWith(api, "key")
		login := cookies(logIn(t, h, "http://localhost:8500"))
		time.Sleep(loginTime - time.Second)
		if got := tokenAt(api, h, "http://localhost:8500", login); got != "s3cret" {
			t.Errorf("before the end, the token is %q", got)
		}
		time.Sleep(time.Second)
		if got := get(h, "http://localhost:8500/ui/dc1/services", "Cookie", login).Body.String(); !strings.Contains(got, "Your login has expired: log in again") {
			t.Errorf("after the end: %s", got)
		}
	})
}

func TestSealer(t *testing.T) {
	s, now := newSealer([]byte("key"), "dc1"), time.Unix(1000, 0)
	value := s.seal("a", "text", now.Add(time.Second))
	if got, err := s.open("a", value, now); got != "text" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	changed := []byte(value)
	changed[len(changed)-3] ^= 1
	for _, bad := range []string{"", "1.", "x", "1.x", "1.!", "2" + value[1:], string(changed), value[:len(value)-4], "text"} {
		if got, err := s.open("a", bad, now); !errors.Is(err, errNotSealed) {
			t.Errorf("%q is %q, %v", bad, got, err)
		}
	}
	if got, err := s.open("b", value, now); !errors.Is(err, errNotSealed) {
		t.Errorf("as another cookie: %q, %v", got, err)
	}
	if got, err := s.open("a", value, now.Add(time.Second)); !errors.Is(err, errTooOld) {
		t.Errorf("too late: %q, %v", got, err)
	}
	for host, want := range map[string]string{"localhost:8500": "a-8500-", "localhost": "a-", "[::1]:8501": "a-8501-", "x:8;5": "a-", "x:": "a-"} {
		if got := s.name("a", host); got != want+s.id {
			t.Errorf("the cookie of %s is %s", host, got)
		}
	}
}
