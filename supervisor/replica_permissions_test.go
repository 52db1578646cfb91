package supervisor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/messages"
)

// TestDNSWithDenyRules narrows and widens the DNS token of a client agent while it follows the catalog. Its answers must stay
// current, and a token that may read more must still get everything from the agent.
func TestDNSWithDenyRules(t *testing.T) {
	t.Parallel()
	const all = `service_prefix "" { policy = "read" } node_prefix "" { policy = "read" } `
	c := newMatrixServer(t)
	token := c.newToken(t, all)
	c.client = newACLSite(t, "client", 2, c.server, false)
	c.client.cfg.Settings.Tokens = map[messages.TokenUse]string{
		messages.TokenForDNS: token.secret, messages.TokenForAgent: c.newToken(t, `node "client" { policy = "write" }`).secret,
	}
	c.client.cfg.Settings.DNS.AllowStale, c.client.cfg.Settings.DNS.MaxStale = true, time.Hour
	c.startAgent(c.client)
	nodes := 0
	addAndExpect := func(hidden bool) {
		t.Helper()
		nodes++
		for _, service := range []string{"victim", "web"} {
			c.must(t, c.server, "PUT /v1/catalog/register", fmt.Sprintf(`{"Node":"n%d","Address":"127.0.1.%d","Service":{"Service":%q}}`, nodes, nodes, service))
		}
		want := map[string]int{"web": nodes, "victim": nodes}
		if hidden {
			want["victim"] = 0
		}
		for service, instances := range want {
			c.client.await(fmt.Sprint(instances, " instances of ", service), func() bool {
				m, _, err := (&dns.Client{Net: "tcp", Timeout: patience}).Exchange(new(dns.Msg).SetQuestion(service+".service.consul.", dns.TypeA), c.client.at("dns"))
				return err == nil && len(m.Answer) == instances
			})
		}
		c.client.await("all instances for the management token", func() bool {
			return strings.Count(c.must(t, c.client, "GET /v1/catalog/service/victim?stale", ""), `"ServiceID"`) == nodes
		})
	}
	loads := func() int { return strings.Count(c.client.log.String(), "loaded the catalog") }
	c.client.await("a replica", func() bool { return loads() > 0 })
	addAndExpect(false)
	c.setRules(t, token, all+`service "victim" { policy = "deny" }`)
	addAndExpect(true)
	addAndExpect(true)
	before := loads()
	c.setRules(t, token, all)
	addAndExpect(false)
	c.client.await("a new replica", func() bool { return loads() > before })
}

// TestHiddenServiceInOutage stops the server of a client agent whose DNS token may read only some services.
func TestHiddenServiceInOutage(t *testing.T) {
	t.Parallel()
	c := newMatrixServer(t)
	for _, service := range []string{"vault", "web"} {
		c.must(t, c.server, "PUT /v1/catalog/register", fmt.Sprintf(`{"Node":"n","Address":"127.0.1.1","Service":{"Service":%q}}`, service))
	}
	c.client = newACLSite(t, "client", 2, c.server, false)
	c.client.cfg.Settings.Tokens = map[messages.TokenUse]string{
		messages.TokenForDNS:   c.newToken(t, `node_prefix "" { policy = "read" } service_prefix "w" { policy = "read" }`).secret,
		messages.TokenForAgent: c.newToken(t, `node "client" { policy = "write" }`).secret,
	}
	c.client.cfg.Settings.DNS.AllowStale, c.client.cfg.Settings.DNS.MaxStale = true, time.Hour
	c.client.cfg.Queries.Hold = 100 * time.Millisecond
	c.startAgent(c.client)
	lookUp := func(service string) string {
		m, _, err := (&dns.Client{Net: "tcp", Timeout: patience}).Exchange(new(dns.Msg).SetQuestion(service+".service.consul.", dns.TypeA), c.client.at("dns"))
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(dns.RcodeToString[m.Rcode], " ", len(m.Answer))
	}
	c.client.await("a replica", func() bool { return strings.Contains(c.client.log.String(), "loaded the catalog") })
	for i := range 3 { // each is a change that the replica has to apply
		c.must(t, c.server, "PUT /v1/catalog/register", fmt.Sprintf(`{"Node":"n%d","Address":"127.0.2.%[1]d","Service":{"Service":"www"}}`, i+1))
		c.client.await("a new instance", func() bool { return lookUp("www") == fmt.Sprint("NOERROR ", i+1) })
	}
	const read = "GET /v1/catalog/service/vault?stale"
	if got := c.must(t, c.client, read, ""); !strings.Contains(got, `"ServiceID"`) {
		t.Errorf("the management token reads %s", got)
	}
	c.server.stop()
	for service, want := range map[string]string{"web": "NOERROR 1", "vault": "NXDOMAIN 0"} {
		if got := lookUp(service); got != want {
			t.Errorf("%s without a server: %s, want %s", service, got, want)
		}
	}
	if got := c.sendHTTP(t.Context(), c.client, read, "", matrixManager); !got.failed {
		t.Errorf("without a server, the management token reads %s", got.text)
	}
}
