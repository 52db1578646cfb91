package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// peerSide is a cluster that has a peer. Its mesh has the agent to which the test speaks.
type peerSide struct {
	*mesh
	*agenttest.Cluster
	name, peer string
	toPeer     int // the port of the upstream that leads to the peer
}

// newPeerSide starts the servers of a cluster and, if there are several, a client agent. An empty binary means ours.
func newPeerSide(t *testing.T, name, peer string, first, servers int, binary string) *peerSide {
	c := agenttest.StartCluster(t, agenttest.Spec{Servers: servers, Options: agenttest.Options{
		Name: name + "-", Addr: loopback(first), Binary: binary, GRPC: true, Peering: true, Args: []string{"-hcl", "performance { raft_multiplier = 2 }"},
	}})
	s := &peerSide{mesh: newMesh(t, c.Servers[0]), Cluster: c, name: name, peer: peer}
	if servers > 1 {
		s.agent = c.AddClient(binary)
	}
	s.agent.AwaitRegistered(servers)
	awaitRoots(s.agent)
	s.write(&api.ExportedServicesConfigEntry{Name: "default", Services: []api.ExportedService{{Name: "*", Consumers: []api.ServiceConsumer{{Peer: peer}}}}})
	return s
}

// consul runs a command, and returns what it prints.
func (s *peerSide) consul(args ...string) string {
	s.t.Helper()
	out, errs, status := s.agent.Consul(args...)
	if status != 0 {
		s.t.Fatalf("consul %s: %s", args[:2], errs)
	}
	return out
}

// dial makes the two sides peers.
func (s *peerSide) dial(acceptor *peerSide) {
	s.t.Helper()
	s.consul("peering", "establish", "-name", s.peer, "-peering-token", strings.TrimSpace(acceptor.consul("peering", "generate-token", "-name", s.name)))
	s.agent.AwaitPeering(s.peer, api.PeeringStateActive)
	acceptor.agent.AwaitPeering(acceptor.peer, api.PeeringStateActive)
}

// imported returns the instances of a service of the peer. ok is false if the agent cannot say it.
func (s *peerSide) imported(service string) (all []*api.ServiceEntry, ok bool) {
	all, _, err := s.agent.Client().Health().Service(service, "", true, &api.QueryOptions{Peer: s.peer, AllowStale: true})
	return all, err == nil
}

// reaches changes the port of a service, and waits until the other side has imported that.
func (s *peerSide) reaches(other *peerSide) {
	s.t.Helper()
	port := int(lastPort.Add(1))
	s.agent.Await("register a service", func() bool {
		_, err := s.agent.Client().Catalog().Register(&api.CatalogRegistration{
			Node: "far", Address: "192.0.2.1", Service: &api.AgentService{Service: "probe", Port: port},
			Check: &api.AgentCheck{CheckID: "c", ServiceID: "probe", Status: api.HealthPassing},
		}, nil)
		return err == nil
	})
	other.agent.Await("import the change from "+s.name, func() bool {
		found, _ := other.imported("probe")
		return len(found) == 1 && found[0].Service.Port == port
	})
}

var lastPort atomic.Int64

// meshService runs a mesh gateway, and a service with a sidecar whose upstream is the same service at the peer.
func (s *peerSide) meshService(plane string) {
	s.write(&api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, Config: map[string]any{"protocol": "http"}})
	s.write(&api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: "web", Sources: []*api.SourceIntention{
		{Name: "web", Peer: s.peer, Action: api.IntentionActionAllow}, {Name: "*", Peer: s.peer, Action: api.IntentionActionDeny},
	}})
	s.must(s.agent.Client().Agent().ServiceRegister(&api.AgentServiceRegistration{Kind: api.ServiceKindMeshGateway, Name: "gateway", Address: "127.0.0.1", Port: s.port()}))
	s.start(plane, "-gateway", "mesh", "-proxy-id", "gateway")
	s.toPeer = s.startWeb(plane, s.name, api.Upstream{DestinationPeer: s.peer})
}

// keepAsking asks again and again, until end is called. That reports each problem, and returns how often it has asked.
func keepAsking(t *testing.T, ask func() (problem string)) (end func() (asked int)) {
	ctx, stop := context.WithCancel(t.Context())
	var asking sync.WaitGroup
	asked, problems := 0, map[string]int{}
	asking.Go(func() {
		pace := time.NewTicker(20 * time.Millisecond)
		defer pace.Stop()
		for ; ctx.Err() == nil; <-pace.C {
			asked++
			problems[ask()]++
		}
	})
	return func() int {
		t.Helper()
		stop()
		asking.Wait()
		if delete(problems, ""); len(problems) > 0 {
			t.Errorf("of %d times, these went wrong: %v", asked, problems)
		}
		return asked
	}
}

// keepsImports checks that neither side ever lacks the service of the other one.
func keepsImports(t *testing.T, sides ...*peerSide) (end func() int) {
	return keepAsking(t, func() string {
		for _, s := range sides {
			if found, ok := s.imported("probe"); !ok || len(found) > 0 {
				continue
			}
			// A server that is behind may never have had it.
			found, meta, err := s.agent.Client().Health().Service("probe", "", false, &api.QueryOptions{Peer: s.peer, RequireConsistent: true})
			if err == nil && len(found) == 0 {
				return fmt.Sprint("the imported service has vanished in ", s.name, " at index ", meta.LastIndex)
			}
			t.Logf("a server in %s is behind", s.name)
		}
		return ""
	})
}

// TestPeering goes through the life of a peering between two servers.
func TestPeering(t *testing.T) {
	t.Parallel()
	east, west := newPeerSide(t, "east", "west", 221, 1, ""), newPeerSide(t, "west", "east", 222, 1, "")
	east.dial(west)
	east.reaches(west)
	west.reaches(east)
	answer, _, err := (&dns.Client{Timeout: agenttest.Patience}).Exchange(new(dns.Msg).SetQuestion("probe.service.west.peer.consul.", dns.TypeSRV), east.agent.DNSAddr)
	if err != nil || len(answer.Answer) != 1 || answer.Answer[0].(*dns.SRV).Target != "far.node.west.peer.consul." {
		t.Errorf("DNS answers %v, %v", answer, err)
	}

	_, err = west.agent.Client().Connect().CASetConfig(&api.CAConfig{Provider: "consul", Config: map[string]any{"PrivateKeyType": "ec", "PrivateKeyBits": 384}}, nil)
	west.must(err)
	east.agent.Await("know the new authority of its peer", func() bool {
		p, _, err := east.agent.Client().Peerings().Read(t.Context(), "west", nil)
		return err == nil && len(p.PeerCAPems) == 2
	})
	end := keepsImports(t, east)
	west.agent.Kill()
	east.agent.Await("say why the peering fails", func() bool {
		out := east.consul("peering", "read", "-name", "west")
		return strings.Contains(out, "FAILING\nReason:       The peer cannot be reached at "+west.agent.Addr) && strings.Contains(out, "What to do:")
	})
	west.agent.Restart()
	west.reaches(east)
	end()

	west.consul("peering", "delete", "-name", "east")
	east.agent.AwaitPeering(east.peer, api.PeeringStateTerminated)
	east.agent.Await("remove what it has imported", func() bool { found, ok := east.imported("probe"); return ok && len(found) == 0 })
}

// TestClusterPeering kills, stops and restores the leaders of two peers. It logs how long each takes to import a change afterwards.
func TestClusterPeering(t *testing.T) {
	if !*clusters {
		t.Skip("takes minutes: make cluster")
	}
	east, west := newPeerSide(t, "east", "west", 224, 3, ""), newPeerSide(t, "west", "east", 228, 3, "")
	east.dial(west)
	both := func(after string) {
		began := time.Now()
		east.reaches(west)
		west.reaches(east)
		t.Logf("%s: changes are imported both ways after %v", after, time.Since(began).Round(time.Millisecond))
	}
	both("at first")
	end := keepsImports(t, east, west)
	for _, s := range []*peerSide{east, west} {
		leader := s.Leader()
		leader.Kill()
		agenttest.AwaitLeader(s.Others(leader)...)
		both("a new leader in " + s.name + " after a kill")
		leader.Restart()
		s.agent.AwaitHealthy(3)

		leader = s.Leader()
		leader.Pause()
		agenttest.AwaitLeader(s.Others(leader)...)
		both("a new leader in " + s.name + " while the old one stands still")
		leader.Resume()
		s.agent.AwaitHealthy(3)

		archive, _, err := s.Leader().Client().Snapshot().Save(nil)
		s.must(err)
		s.must(s.Leader().Client().Snapshot().Restore(nil, archive))
		s.must(archive.Close())
		both("a restore in " + s.name)
	}
	t.Logf("the imported services were looked for %d times", end())
}

// TestInteropPeering peers with a cluster of Consul, and replaces its servers one by one, the leader last. Requests go both
// ways through the mesh all the time; at Consul's side, its client agent configures the proxies.
func TestInteropPeering(t *testing.T) {
	if *agenttest.ConsulBinary == "" || *agenttest.Envoy == "" {
		t.Skip("needs HashiCorp Consul and Envoy: make interop ARGS='-consul-binary PATH'")
	}
	for _, role := range []string{"dials", "accepts"} {
		t.Run("Consul_"+role, func(t *testing.T) {
			ours, theirs := newPeerSide(t, "ours", "theirs", 233, 1, ""), newPeerSide(t, "theirs", "ours", 234, 3, *agenttest.ConsulBinary)
			if role == "dials" {
				theirs.dial(ours)
			} else {
				ours.dial(theirs)
			}
			both := func() { ours.reaches(theirs); theirs.reaches(ours) }
			both()
			kept, requests := keepsImports(t, ours, theirs), keepRequesting(ours, theirs)
			old := slices.Clone(theirs.Servers)
			first := slices.Index(old, theirs.Leader())
			for i := range old {
				theirs.AddServer("")
				theirs.agent.AwaitHealthy(4)
				leaving := old[(first+1+i)%len(old)]
				theirs.must(leaving.Client().Agent().Leave())
				theirs.agent.AwaitHealthy(3)
				both()
			}
			theirs.agent.AwaitPeering(theirs.peer, api.PeeringStateActive)
			t.Logf("%d requests through the mesh; the imported services were looked for %d times", requests(), kept())

			theirs.consul("peering", "delete", "-name", "ours") // their client agent asks our servers
			ours.agent.AwaitPeering(ours.peer, api.PeeringStateTerminated)
		})
	}
}

// keepRequesting sends requests through the mesh both ways.
func keepRequesting(ours, theirs *peerSide) (end func() (requests int)) {
	ours.meshService(builtIn)
	theirs.meshService(envoyPlane)
	ask := func() string {
		for _, s := range []*peerSide{ours, theirs} {
			if got := s.get(s.toPeer, "/"); got != s.peer+"/" {
				return "from " + s.name + ": " + got
			}
		}
		return ""
	}
	ours.agent.Await("pass on requests both ways", func() bool { return ask() == "" })
	asking := keepAsking(ours.t, ask)
	return func() int { return 2 * asking() }
}
