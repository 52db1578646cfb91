package supervisor

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	httpactor "github.com/actor-consul/consul/actors/http"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

// agentRoutes are the routes about the agent that is asked, or about all datacenters. They ignore ?dc.
var agentRoutes = []string{
	"/v1/agent/", "/v1/acl/bootstrap", "/v1/event/list", "/v1/catalog/datacenters", "/v1/coordinate/datacenters", "/v1/operator/keyring",
	"/v1/operator/raft/recovery", "/v1/acl/templated-polic", "/v1/peering/token", "/v1/peering/establish", "/robots.txt", "/debug/",
	"/v1/internal/ui/metrics-proxy/",
}

// ignoresDatacenter reports whether a route ignores ?dc.
func ignoresDatacenter(route string) bool {
	_, path, _ := strings.Cut(route, " ")
	if strings.HasPrefix(path, "/v1/agent/connect/ca/") && !strings.HasSuffix(path, "/leaves") {
		return false
	}
	return path == "/" || path == "/v1/openapi.json" || slices.ContainsFunc(agentRoutes, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
}

// withoutEnd are routes that are not tried with rights: they end the agent, or their answers never end.
var withoutEnd = []string{"PUT /v1/agent/leave", "GET /v1/agent/monitor", "GET /v1/agent/actors/trace", "GET /v1/agent/metrics/stream", "GET /debug/pprof/profile", "GET /debug/pprof/trace"}

// TestOtherDatacenterChecksTheCaller sends a request for another datacenter over each route, through a server and
// through a client agent. The rights of the client's token there must decide, whether it has any here or not, and
// nobody else's.
func TestOtherDatacenterChecksTheCaller(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	there, w, ids := farm(t)
	defer there.stop()
	agent := func(name string, number int) *site {
		s := newSite(t)
		s.cfg.Node.Name, s.cfg.Node.ID, s.cfg.Node.Datacenter = name, fmt.Sprintf("6f6c1ae0-52b0-4b5e-8c8e-5a4e1d0f0a%02d", number), "dc2"
		s.cfg.Connect.Enabled, s.cfg.ACL.Enabled = true, true
		s.cfg.Settings.Tokens = map[messages.TokenUse]string{messages.TokenForReplication: "replication", messages.TokenForAgent: "agent"}
		s.cfg.Rights = func(c acl.Caller) acl.Rights {
			if secret, _ := c.Secret(); strings.HasPrefix(secret, "nothing here") {
				return acl.OnlyOpen
			}
			return acl.Everything
		}
		return s
	}
	server, client := agent("server", 2), agent("client", 3)
	server.cfg.Settings.RetryJoin = map[messages.Pool]messages.RetryJoin{messages.WAN: {Addresses: []string{there.at("wan")}}}
	server.start()
	defer server.stop()
	client.cfg.Server, client.cfg.WAN = false, messages.PoolConfig{}
	client.cfg.Settings.RetryJoin = map[messages.Pool]messages.RetryJoin{messages.LAN: {Addresses: []string{server.at("lan")}}}
	client.start()
	defer client.stop()

	for _, s := range []*site{server, client} {
		s.await("the other datacenter", func() bool {
			status, _ := s.ask(t, http.MethodGet, "/v1/catalog/nodes?dc=dc1", "", "admin")
			return status == http.StatusOK
		})
		for i, route := range httpactor.Routes() {
			if route == "GET /v1/health/stream" {
				continue // its blocking queries can reach dc1 during the next route's request. The permission matrix covers it
			}
			for _, rights := range []string{"nothing here", "everything here"} {
				if rights == "everything here" && slices.Contains(withoutEnd, route) {
					continue
				}
				token := fmt.Sprint(rights, ", ", i)
				callers, answer := askElsewhere(t, s, w, route, routeRequests(ids)[route], token)
				switch {
				case strings.Contains(answer, "cross datacenter lock must be created at server agent"):
				case ignoresDatacenter(route) && len(callers) == 0:
				case !slices.Equal(callers, []string{token}):
					t.Errorf("at the %s, %s has dc1 check the rights of %q, want %q: %s", s.cfg.Node.Name, route, callers, token, answer)
				}
			}
		}
	}
}

// askElsewhere sends the request of a route to an agent, for the datacenter dc1. It returns the secrets of the
// tokens whose rights were checked there, and the answer.
func askElsewhere(t *testing.T, s *site, w *witness, route string, r routeRequest, token string) (callers []string, answer string) {
	t.Helper()
	method, path, _ := strings.Cut(route, " ")
	query := "?dc=dc1"
	if strings.Contains(r.rest, "?") {
		query = "&dc=dc1"
	}
	if strings.HasPrefix(path, "/v1/catalog/") && r.body != "" { // as in Consul, the body has the datacenter
		r.body = `{"Datacenter": "dc1", ` + r.body[1:]
	}
	w.forget()
	status, text := s.ask(t, method, path+r.rest+query, r.body, token)
	return w.tokens(), fmt.Sprint(status, " ", text)
}

// forget forgets who was asked for rights.
func (w *witness) forget() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.asked)
}

// tokens returns the secrets of the tokens whose rights were asked for. It leaves out the parts of the agent itself, and
// the replication, which runs all the time.
func (w *witness) tokens() (secrets []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for caller := range w.asked {
		if secret, ok := caller.Secret(); ok && secret != "replication" {
			secrets = append(secrets, secret)
		}
	}
	slices.Sort(secrets)
	return secrets
}
