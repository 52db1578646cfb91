package secure

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// browse sends a request to the machine's web interface, as through a load balancer.
func (m *machine) browse(method, path, form string, cookies []*http.Cookie) (page string, set []*http.Cookie) {
	m.c.Helper()
	r, err := http.NewRequestWithContext(m.c.Context(), method, "http://"+m.HTTPAddr+"/ui/"+path, strings.NewReader(form))
	agenttest.Check(m.c, err)
	r.Host = "consul.example"
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for _, c := range cookies {
		r.AddCookie(c)
	}
	response, err := (&http.Transport{DialContext: m.Dial, DisableKeepAlives: true}).RoundTrip(r)
	agenttest.Check(m.c, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	agenttest.Check(m.c, err)
	return string(text), response.Cookies()
}

func (m *machine) logIn() (cookies []*http.Cookie) {
	m.c.Helper()
	m.Await("accept a login", func() bool {
		_, cookies = m.browse(http.MethodPost, "~/login", "token="+m.c.token, nil)
		return len(cookies) > 0
	})
	return cookies[:1] // without the notice
}

func (m *machine) acceptsLogin(login []*http.Cookie) bool {
	page, _ := m.browse(http.MethodGet, "~/login", "", login)
	return strings.Contains(page, `title="Logged in as`)
}

func TestWebLogin(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, 2, "-ui")
	s1, s2, c1, c2 := c.servers[0], c.servers[1], c.clients[0], c.clients[1]
	atServer, atClient := s1.logIn(), c1.logIn()
	if !s2.acceptsLogin(atServer) || !c1.acceptsLogin(atClient) {
		t.Fatal("a login is not accepted by the other server, or by its own client agent")
	}
	if c1.acceptsLogin(atServer) || c2.acceptsLogin(atClient) {
		t.Error("a client agent can read the cookie of another agent")
	}
	if page, _ := s1.browse(http.MethodGet, "dc1/acls/tokens", "", atServer); !strings.Contains(page, "Not listed: 8 tokens") {
		t.Errorf("the list does not recognize the two tokens of each agent:\n%s", page)
	}
	c.consul("credentials", "rotate-gossip-key")
	if !s2.acceptsLogin(atServer) {
		t.Error("the rotation of the gossip key has ended a login")
	}
	c.consul("credentials", "rotate-ca")
	if s1.acceptsLogin(atServer) || s2.acceptsLogin(atServer) {
		t.Error("a server still accepts cookies from a key that a removed server would know")
	}
	if !s1.acceptsLogin(s2.logIn()) {
		t.Error("after the CA rotation, the servers do not share a login")
	}
}

func TestWebLogout(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, 1, "-ui")
	s1, s2, client := c.servers[0], c.servers[1], c.clients[0]
	ended, kept, endedAtClient, keptAtClient := s1.logIn(), s1.logIn(), client.logIn(), client.logIn()
	if !s2.acceptsLogin(ended) {
		t.Fatal("the other server does not accept the login")
	}
	s1.browse(http.MethodPost, "~/logout", "", ended)
	client.browse(http.MethodPost, "~/logout", "", endedAtClient)
	s2.Await("reject the cookie", func() bool { return !s2.acceptsLogin(ended) })
	anonymous, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://"+s1.HTTPAddr+"/v1/internal/ui/logout/0123456789abcdef", nil)
	agenttest.Check(t, err)
	response, err := s1.HTTPClient().Do(anonymous)
	agenttest.Check(t, err)
	if response.Body.Close(); response.StatusCode != http.StatusForbidden {
		t.Errorf("a logout without a token has status %d", response.StatusCode)
	}

	for _, m := range []*machine{s1, client} {
		m.Kill()
		m.Restart()
	}
	c.awaitWorking()
	s1.Await("accept the other login", func() bool { return s1.acceptsLogin(kept) })
	if s1.acceptsLogin(ended) || client.acceptsLogin(endedAtClient) || !client.acceptsLogin(keptAtClient) {
		t.Error("after a restart, an agent accepts an ended login, or rejects another one with the same token")
	}

	s1.Kill()
	if s2.acceptsLogin(ended) || !s2.acceptsLogin(kept) {
		t.Error("without a quorum, a server accepts the ended login, or rejects the other one")
	}
}
