package e2e

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/network"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

const (
	outageClients = 24
	// An instance has left DNS when it has been absent for outageQuiet. It counts as never leaving after outagePatience.
	outageQuiet, outagePatience = 10 * time.Second, 90 * time.Second
)

// TestGrayOutages silences many machines at once, and prints how long a surviving client agent's DNS returns their instances. No
// healthy instance may be missing meanwhile. The cases run one at a time, because each has 27 agents.
func TestGrayOutages(t *testing.T) {
	if !*chaosAll {
		t.Skip("takes minutes: make gray RUN=Outages")
	}
	table := "| Outage | Until the last dead instance leaves DNS |\n|---|---|\n"
	for _, tt := range []struct {
		name             string
		servers, clients int
		later            func(*agenttest.Agent) // breaks one instance once the servers are gone
	}{
		{name: "one-machine", clients: 1},
		{name: "zone-with-the-leader", servers: 1, clients: 8},
		{name: "most-clients", clients: 20},
		{name: "two-zones", servers: 2, clients: 16},
		{name: "all-servers-and-some-clients", servers: 3, clients: 4},
		{name: "check-fails-without-servers", servers: 3, later: failWebCheck},
		{name: "agent-leaves-without-servers", servers: 3, later: (*agenttest.Agent).Interrupt},
	} {
		t.Run(tt.name, func(t *testing.T) {
			o := startOutage(t)
			leader, broken := o.Leader(), o.Clients[:tt.clients]
			o.silence(slices.Concat(append([]*agenttest.Agent{leader}, o.Others(leader)[:2]...)[:tt.servers], broken))
			if tt.later != nil {
				realtime.Sleep(outageQuiet) // the outage begins earlier
				broken = o.Clients[:1]
				go tt.later(broken[0])
			}
			table += fmt.Sprintf("| %s | %s |\n", tt.name, o.measure(broken))
		})
	}
	t.Log("\n" + table)
}

func failWebCheck(a *agenttest.Agent) {
	_ = a.Client().Agent().UpdateTTL("service:web", "", "critical") // DNS shows the result
}

// largeOutage is a cluster in which each client agent has an instance of "web". The last one is queried.
type largeOutage struct {
	*agenttest.Cluster
	t       *testing.T
	network *network.Network
}

func startOutage(t *testing.T) *largeOutage {
	hosts, err := network.New(t, grayServers+outageClients)
	requireRoot(t, err)
	o := &largeOutage{t: t, network: hosts, Cluster: agenttest.LaunchCluster(t, agenttest.Spec{
		Servers: grayServers, Clients: outageClients, Hosts: hosts.Hosts,
		Options: agenttest.Options{Binary: *agenttest.ConsulBinary, LogDir: t.ArtifactDir(), Ports: agenttest.Ports{RPC: agenttest.Default}},
		Customize: func(i int, o *agenttest.Options) {
			if i >= grayServers {
				o.Args = append(o.Args, "-hcl", `service { name = "web", port = 80, check { ttl = "1h", status = "passing" } }`)
			}
		},
	})}
	o.Clients[outageClients-1].Await("return all instances", func() bool { return len(o.lookUp()) == outageClients })
	realtime.Sleep(outageQuiet) // until the gossip about the joins has ended
	return o
}

// silence drops the packets of machines, and pauses their agents.
func (o *largeOutage) silence(dead []*agenttest.Agent) {
	all := o.Agents()
	o.network.Filter(func(p network.Packet) bool {
		return slices.Contains(dead, all[p.From]) || slices.Contains(dead, all[p.To])
	})
	for _, a := range dead {
		a.Pause()
		o.t.Cleanup(a.Kill)
	}
}

// lookUp returns the addresses of "web", or nil if the lookup fails.
func (o *largeOutage) lookUp() map[string]bool {
	observer := o.Clients[outageClients-1]
	conn, err := observer.Dial(o.t.Context(), "tcp", observer.DNSAddr)
	if err != nil {
		return nil
	}
	defer conn.Close()
	reply, _, err := (&dns.Client{Timeout: grayTimeout}).ExchangeWithConn(new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA), &dns.Conn{Conn: conn})
	if err != nil || reply.Rcode == dns.RcodeServerFailure {
		return nil
	}
	addresses := map[string]bool{}
	for _, rr := range reply.Answer {
		addresses[dns.Field(rr, 1)] = true
	}
	return addresses
}

// measure returns for how long the instances of the broken agents were returned.
func (o *largeOutage) measure(broken []*agenttest.Agent) string {
	began, last, dropped := time.Now(), time.Duration(0), map[string]bool{}
	for time.Since(began) < min(last+outageQuiet, outagePatience) {
		addresses := o.lookUp()
		for _, a := range o.Clients {
			switch isBroken := slices.Contains(broken, a); {
			case addresses == nil, isBroken && addresses[a.Addr]:
				last = time.Since(began)
			case !isBroken && !addresses[a.Addr]:
				dropped[a.Name] = true
			}
		}
		realtime.Sleep(200 * time.Millisecond) // the resolution of the measurement
	}
	if len(dropped) > 0 {
		o.t.Errorf("healthy instances were missing: %v", slices.Sorted(maps.Keys(dropped)))
	}
	if last+outageQuiet > outagePatience {
		o.t.Error("DNS keeps returning dead instances, or fails")
		return "never"
	}
	return fmt.Sprintf("%.1f s", last.Seconds())
}
