package catalog

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cli/clitest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestDeregisterAtOwner deregisters services of other nodes.
func TestDeregisterAtOwner(t *testing.T) {
	const (
		members  = `[{"Name":"here","Addr":"127.0.0.1","Status":1},{"Name":"other","Addr":"127.0.0.2","Status":1},{"Name":"silent","Addr":"127.0.0.3","Status":1},{"Name":"consul","Addr":"127.0.0.3","Status":1},{"Name":"failed","Addr":"127.0.0.4","Status":4}]`
		services = `{"Node":{"Node":"%"},"Services":{"web-1":{"ID":"web-1","Service":"web"}}}`
		done     = "PUT /v1/agent/service/deregister/web-1"
	)
	asked := &clitest.Agent{Answers: map[string]string{
		"GET /v1/agent/members":       members,
		"GET /v1/agent/self":          `{"Config":{"NodeName":"here"}}`,
		"GET /v1/catalog/node/failed": strings.ReplaceAll(services, "%", "failed"), "GET /v1/catalog/node/external": strings.ReplaceAll(services, "%", "external"),
		"GET /v1/catalog/node/silent": strings.ReplaceAll(services, "%", "silent"), "GET /v1/catalog/node/consul": strings.ReplaceAll(services, "%", "consul"),
		"GET /v1/catalog/node/none":              `null`,
		"PUT /v1/catalog/register":               `true`,
		"PUT /v1/catalog/deregister":             `true`,
		"GET /v1/catalog/services":               `{"web":[]}`,
		"GET /v1/catalog/service/web":            `[{"Node":"other","ServiceID":"web-2"}]`,
		done:                                     ``,
		"PUT /v1/agent/service/deregister/web-2": `!404 Unknown service ID "web-2"`,
	}}
	owner := &clitest.Agent{Answers: map[string]string{"GET /v1/agent/self": `{"Config":{"NodeName":"other"}}`, done: ``}}
	// The agent of silent deregisters what is marked.
	address := listenAlike(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/catalog/node/silent" && len(asked.Requests) > 0 && strings.HasPrefix(asked.Requests[len(asked.Requests)-1], "PUT /v1/catalog/register") {
			_, _ = io.WriteString(w, `{"Node":{"Node":"silent"},"Services":{}}`)
			return
		}
		asked.ServeHTTP(w, r)
	}), owner)

	for name, c := range map[string]struct {
		flags, err string
		asked      string // a request to the agent that is asked; for the owner it is done
	}{
		"here":      {"-node=HERE -id=web-1", "", done},
		"other":     {"-node=other -id=web-1", "", ""},
		"silent":    {"-node=silent -id=web-1", "", `PUT /v1/catalog/register {"ID":"","Node":"silent","Address":"","TaggedAddresses":null,"NodeMeta":null,"Datacenter":"","Service":{"ID":"web-1","Service":"web"`},
		"consul":    {"-node=consul -id=web-1", "registered the service again", "PUT /v1/catalog/register"},
		"failed":    {"-node=failed -id=web-1", "", `PUT /v1/catalog/deregister {"Node":"failed","Datacenter":"","ServiceID":"web-1"`},
		"external":  {"-node=external -id=web-1", "", `PUT /v1/catalog/deregister {"Node":"external"`},
		"no_id":     {"-node=external -id=db", "has no such service; it has web-1", ""},
		"no_node":   {"-node=none -id=web-1", "no node none in the catalog", ""},
		"elsewhere": {"-id=web-2", "another agent has it: add -node=other", ""},
		"far":       {"-node=other -id=web-1 -datacenter=dc2", "-node cannot be combined with -datacenter", ""},
	} {
		t.Run(name, func(t *testing.T) {
			asked.Requests, owner.Requests = nil, nil
			var stdout, stderr bytes.Buffer
			args := append([]string{"services", "deregister", "-http-addr=" + address}, strings.Fields(c.flags)...)
			if status := Commands.Run(args, &stdout, &stderr); (status == 0) != (c.err == "") || !strings.Contains(stderr.String(), c.err) {
				t.Errorf("exit status %d, stderr %q, want %q", status, &stderr, c.err)
			}
			if c.asked != "" && !slices.ContainsFunc(asked.Requests, func(r string) bool { return strings.HasPrefix(r, c.asked) }) {
				t.Errorf("requests %q, want %q", asked.Requests, c.asked)
			}
			if got := slices.Contains(owner.Requests, done); got != (name == "other") {
				t.Errorf("requests to the owner: %q", owner.Requests)
			}
		})
	}
}

// listenAlike serves two agents at 127.0.0.1 and 127.0.0.2, at one port. It returns the address of the first.
func listenAlike(t *testing.T, first, second http.Handler) string {
	t.Helper()
	agenttest.RequireLoopback(t, "127.0.0.2")
	for range 100 {
		one, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		_, port, _ := net.SplitHostPort(one.Addr().String())
		two, err := net.Listen("tcp", net.JoinHostPort("127.0.0.2", port))
		if err != nil { // taken
			_ = one.Close()
			continue
		}
		for l, h := range map[net.Listener]http.Handler{one: first, two: second} {
			s := httptest.NewUnstartedServer(h)
			_ = s.Listener.Close()
			s.Listener = l
			s.Start()
			t.Cleanup(s.Close)
		}
		return one.Addr().String()
	}
	t.Fatal("no port is free at both addresses")
	return ""
}

func TestAtHost(t *testing.T) {
	for address, want := range map[string]string{
		"127.0.0.1:8500":         "10.0.0.2:8500",
		"https://localhost:8501": "https://10.0.0.2:8501",
		"unix:///run/consul":     "10.0.0.2:8500",
		"http://localhost":       "http://10.0.0.2:8500",
		"[::1]:80":               "10.0.0.2:80",
	} {
		if got := atHost(address, "10.0.0.2"); got != want {
			t.Errorf("%s: %s, want %s", address, got, want)
		}
	}
}
