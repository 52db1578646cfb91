package secure

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
)

// TestDNSWithoutLeader runs under default deny. A client agent first loses only RPC, and then the servers lose their quorum.
func TestDNSWithoutLeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, 0, "-hcl", fastGossip)
	service := fmt.Sprintf(`service { name = "web", port = 80, token = %q, check { ttl = "1h", status = "passing" } }`, c.token)
	for i := range 4 {
		c.clients = append(c.clients, c.join(fmt.Sprint("c", i+1), c.joinToken(), "-hcl", service))
	}
	server, observer, failing, dead, first := c.servers[0], c.clients[0], c.clients[1], c.clients[2], c.clients[3]
	for name, ignored := range map[string][]string{"any": nil, "without-agent": {"serfHealth"}} {
		query := &api.PreparedQueryDefinition{Name: name, Service: api.ServiceQuery{Service: "web", IgnoreCheckIDs: ignored}}
		_, _, err := server.Manager().PreparedQuery().Create(query, nil)
		agenttest.Check(t, err)
	}
	for _, name := range []string{"web.service", "any.query"} {
		observer.awaitAddresses(name, c.clients...)
	}

	host := slices.Index(c.network.Hosts, observer.host)
	c.network.Filter(func(p network.Packet) bool { // in both directions, or an open stream could still update the replica
		return p.From == host && p.Port == 8300 || p.To == host && p.Port != 0 && sourcePort(p) == 8300
	})
	first.Kill()
	observer.awaitAddresses("web.service", observer, failing, dead)
	observer.awaitAddresses("any.query", observer, failing, dead) // the remembered result
	observer.AwaitOutput("no leader is reachable, so DNS omits")
	c.network.Heal()
	observer.AwaitOutput("DNS no longer omits instances")

	c.servers[1].Kill()
	dead.Kill()
	agenttest.Check(t, failing.Manager().Agent().UpdateTTL("service:web", "", api.HealthCritical))
	for _, m := range []*machine{observer, server} {
		m.awaitAddresses("web.service", observer)
		m.awaitAddresses("any.query", observer)
		m.awaitAddresses("without-agent.query", observer, dead, first)
		m.awaitStatus("dns-omits-instances", m.Name+": omitted instances: 3") // with the service "consul" of the second server
	}
	observer.Await("report the metric", func() bool {
		metrics, _ := observer.Manager().Agent().Metrics()
		return metrics != nil && slices.ContainsFunc(metrics.Gauges, func(g api.GaugeValue) bool { return strings.HasSuffix(g.Name, "dns.omitted_instances") && g.Value == 3 })
	})
	if found, _, err := observer.Manager().Health().Service("web", "", true, &api.QueryOptions{AllowStale: true}); err != nil || len(found) != 3 {
		t.Errorf("a stale HTTP read returns %d passing instances, %v; want the catalog's 3", len(found), err)
	}

	dead.Restart()
	server.awaitAddresses("web.service", observer, dead)
	c.servers[1].Restart()
	first.Restart()
	agenttest.Check(t, failing.Manager().Agent().UpdateTTL("service:web", "", api.HealthPassing))
	observer.awaitAddresses("web.service", c.clients...)
	server.Await("clear the condition", func() bool {
		status, _ := server.consul("status") // two servers are a warning
		return strings.Contains(status, "Leader:") && !strings.Contains(status, "dns-omits-instances")
	})
}

func sourcePort(p network.Packet) uint16 {
	headerSize := int(p.Data[0]&0x0f) * 4
	return binary.BigEndian.Uint16(p.Data[headerSize:])
}

// awaitAddresses waits until the agent's DNS server returns exactly the addresses of some machines.
func (m *machine) awaitAddresses(name string, machines ...*machine) {
	m.c.Helper()
	var want []string
	for _, other := range machines {
		want = append(want, other.Addr)
	}
	slices.Sort(want)
	agenttest.Retry(m.c, name+" at "+m.Name, func() error {
		got, err := m.addresses(name + ".consul.")
		if slices.Sort(got); err == nil && !slices.Equal(got, want) {
			return fmt.Errorf("the addresses are %v, want %v", got, want)
		}
		return err
	})
}
