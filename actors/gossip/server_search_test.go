package gossip

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

// inVirtualTime runs a test on an in-memory network with n addresses.
func inVirtualTime(t *testing.T, n int, test func(*testing.T, []*memTransport)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(5 * time.Minute) }) // until the last probe has given up
		test(t, memTransports(n))
	})
}

// configOn returns the configuration of an agent with the default timings.
func configOn(on network, name, role string, retryJoin ...*memTransport) Config {
	cfg := config(name)
	cfg.Profile, cfg.Gossip, cfg.Tags["role"] = ProfileLAN, messages.GossipConfig{}, role
	cfg.network = func(*memberlist.NetTransportConfig) (network, error) { return on, nil }
	for _, to := range retryJoin {
		cfg.RetryJoin.Addresses = append(cfg.RetryJoin.Addresses, to.addr().String())
	}
	return cfg
}

func TestRebuiltServersAreFound(t *testing.T) {
	for _, tt := range []struct {
		pool     messages.Pool
		role, dc string
	}{{messages.LAN, "node", "dc1"}, {messages.LAN, "consul", "dc1"}, {messages.WAN, "consul", "dc2"}} {
		t.Run(fmt.Sprint(tt.pool, "_", tt.role), func(t *testing.T) {
			inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
				var current atomic.Pointer[memTransport]
				var lookups atomic.Int64
				server := func(on *memTransport, name string) *agent {
					cfg := configOn(on, name, "consul")
					cfg.Pool, cfg.Datacenter, cfg.Tags["dc"] = tt.pool, tt.dc, tt.dc
					current.Store(on)
					return start(t, cfg)
				}
				old := server(at[1], "old")
				cfg := configOn(at[0], "a", tt.role)
				cfg.Pool, cfg.RetryMax = tt.pool, 1
				cfg.Raft = withLeader(func() []messages.RaftServer {
					return []messages.RaftServer{{ID: map[*memTransport]string{at[1]: "id-old", at[2]: "id-new"}[current.Load()]}}
				})
				cfg.RetryJoin.Sources = []messages.AgentSource{{Find: func(context.Context) ([]string, error) {
					lookups.Add(1)
					return []string{current.Load().addr().String()}, nil
				}}}
				a := start(t, cfg)
				a.awaitChange(t, messages.Joined, "old")
				old.kill(t)
				time.Sleep(tier.Size(2*time.Minute, 5*time.Minute))
				server(at[2], "new")
				time.Sleep(time.Minute)
				if a.status("new") != messages.MemberAlive || len(a.parent.Messages()) > 0 {
					t.Fatalf("the new server is %q, and the parent received %v", a.status("new"), a.parent.Messages())
				}
				lookups.Store(0)
				time.Sleep(tier.Size(2*time.Minute, 5*time.Minute))
				if n := lookups.Load(); n > 0 {
					t.Errorf("%d lookups although no server is missing", n)
				}
			})
		})
	}
}

func TestSearchRespectsLeaves(t *testing.T) {
	for _, leaver := range []string{"the_server", "the_agent"} {
		t.Run(leaver, func(t *testing.T) {
			inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
				server, a := start(t, configOn(at[0], "server", "consul")), start(t, configOn(at[1], "a", "node", at[0]))
				time.Sleep(time.Minute)
				map[string]*agent{"the_server": server, "the_agent": a}[leaver].leave(t)
				server.kill(t)
				time.Sleep(2 * time.Minute)
				at[0].down.Store(false)
				standalone := start(t, configOn(at[0], "standalone", "consul"))
				time.Sleep(5 * time.Minute)
				if standalone.status("a") == messages.MemberAlive {
					t.Error("the agent has joined")
				}
			})
		})
	}
}

// The only voter has left, and returns with a join list that does not lead to this server.
func TestVoterThatLeftIsFound(t *testing.T) {
	for name, tt := range map[string]struct {
		leader      string
		peer        messages.RaftServer
		id, cluster string // of the server that then runs at its address
		before      string // the cluster ID until then
		joins       bool
	}{
		"needed for a leader":  {"", messages.RaftServer{ID: "id-voter", Voter: true}, "id-voter", "old", "old", true},
		"already the leader":   {"leader", messages.RaftServer{ID: "id-voter", Voter: true}, "id-voter", "old", "old", true},
		"address is reused":    {"", messages.RaftServer{ID: "id-voter", Voter: true}, "id-new", "", "old", false},
		"wiped, with node_id":  {"", messages.RaftServer{ID: "id-voter", Voter: true}, "id-voter", "", "old", false},
		"wiped, beside Consul": {"", messages.RaftServer{ID: "id-voter", Voter: true}, "id-voter", "", "", false},
		"has no vote":          {"", messages.RaftServer{ID: "id-voter"}, "id-voter", "old", "old", false},
		"was removed":          {"", messages.RaftServer{ID: "id-other", Voter: true}, "id-voter", "old", "old", false},
	} {
		inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
			cfg, first := configOn(at[0], "a", "consul", at[1]), configOn(at[2], "voter", "consul", at[1])
			cfg.Tags[messages.ClusterTag], first.Tags[messages.ClusterTag] = tt.before, tt.before
			hub, voter := start(t, configOn(at[1], "hub", "consul")), start(t, first)
			cfg.Raft = new(messages.Published[messages.RaftStatus])
			cfg.Raft.Publish(&messages.RaftStatus{LeaderAddr: tt.leader, Peers: func() []messages.RaftServer { return []messages.RaftServer{tt.peer} }})
			a := start(t, cfg)
			time.Sleep(time.Minute)
			for _, server := range []*agent{hub, voter} {
				server.leave(t)
				server.kill(t)
			}
			time.Sleep(2 * time.Minute)
			at[2].down.Store(false)
			returned := configOn(at[2], "voter", "consul")
			returned.NodeID, returned.Tags[messages.ClusterTag] = tt.id, tt.cluster
			start(t, returned)
			time.Sleep(2 * time.Minute)
			if joined := a.status("voter") == messages.MemberAlive; joined != tt.joins {
				t.Errorf("%s: joined is %t", name, joined)
			}
		})
	}
}

func TestRetryMaxAfterReload(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
		cfg := configOn(at[0], "a", "node")
		cfg.RetryMax = 1
		a := start(t, cfg)
		at[1].down.Store(true)
		a.actor.Tell(&messages.Reconfigure{RetryJoin: map[messages.Pool]messages.RetryJoin{messages.LAN: {Addresses: []string{at[1].addr().String()}}}})
		time.Sleep(5 * time.Minute)
		at[1].down.Store(false)
		start(t, configOn(at[1], "server", "consul"))
		time.Sleep(time.Minute)
		if a.status("server") != messages.MemberAlive || len(a.parent.Messages()) > 0 {
			t.Errorf("the server is %q, and the parent received %v", a.status("server"), a.parent.Messages())
		}
	})
}

func TestRepeatedJoinsShareOneAttempt(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
		a, silent := start(t, configOn(at[0], "a", "node")), []string{at[1].addr().String()}
		a.actor.Tell(&messages.JoinPool{Addresses: silent})
		if n, err := do(t, a, &messages.JoinPool{Addresses: silent}); n != 0 || err == nil || len(at[1].streams) != 1 {
			t.Errorf("joined %d, %v, with %d connections; want one failed connection", n, err, len(at[1].streams))
		}
	})
}

func TestLacksServers(t *testing.T) {
	for _, tt := range []struct {
		pool         messages.Pool
		tag, servers string // this agent's extra tag; the other servers
		peers        int    // how many of the servers, starting with this agent, are in the peer set; 0: no leader
		want         bool
	}{
		{messages.LAN, "role=node", "dc1:failed dc1:left", 0, true},
		{messages.LAN, "role=node", "dc1:failed dc1:alive", 0, false},
		{messages.LAN, "", "", 0, true},
		{messages.LAN, "expect=3", "dc1:alive dc1:alive", 0, true},
		{messages.LAN, "bootstrap=1", "dc1:failed", 1, false},
		{messages.LAN, "expect=3", "dc1:alive dc1:failed", 3, true},
		{messages.LAN, "expect=3", "dc1:alive", 3, true},
		{messages.LAN, "expect=5", "dc1:alive dc1:alive", 3, false},
		{messages.WAN, "", "dc1:alive", 2, true},
		{messages.WAN, "", "dc2:alive dc3:failed", 1, true},
		{messages.WAN, "", "dc2:alive dc2:failed dc3:left", 0, false},
	} {
		var members []messages.Member
		for i, server := range strings.Fields("dc1:alive " + tt.servers) {
			dc, status, _ := strings.Cut(server, ":")
			tags := map[string]string{"role": "consul", "dc": dc, "port": "8300", "id": fmt.Sprint(i)}
			members = append(members, messages.Member{Name: fmt.Sprint(i), Addr: netip.IPv6Loopback(), Status: messages.MemberStatus(status), Tags: tags})
		}
		var peers []messages.RaftServer
		for i := range tt.peers {
			peers = append(peers, messages.RaftServer{ID: fmt.Sprint(i)})
		}
		key, value, _ := strings.Cut(tt.tag, "=")
		members[0].Tags[key] = value
		if got := lacksServers(tt.pool, members[0], members, peers); got != tt.want {
			t.Errorf("%+v: got %t", tt, got)
		}
	}
}

// The server is down while a peer leaves, so both retry_join and its snapshot still list that peer.
func TestServerThatLeftIsNotDialled(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
		cfg := configOn(at[0], "a", "consul", at[1], at[2])
		cfg.DataDir, cfg.Tags["port"], cfg.Tags["expect"] = t.TempDir(), "8300", "3"
		cfg.Raft = withLeader(func() []messages.RaftServer { return []messages.RaftServer{{ID: "id-a"}, {ID: "id-b"}} })
		start(t, configOn(at[1], "b", "consul"))
		gone, a := start(t, configOn(at[2], "gone", "consul")), start(t, cfg)
		time.Sleep(time.Minute)
		a.kill(t)
		gone.leave(t)
		gone.kill(t)
		time.Sleep(2 * time.Minute)
		at[0].down.Store(false)
		start(t, cfg)
		time.Sleep(2 * time.Minute)
		at[2].down.Store(false)
		if time.Sleep(5 * time.Minute); len(at[2].streams) > 0 {
			t.Errorf("%d connections to the server that left", len(at[2].streams))
		}
	})
}

func TestResolve(t *testing.T) {
	for addr, want := range map[string]string{
		"localhost": "127.0.0.1:8301", "n/localhost:9": "n/127.0.0.1:9", "::1": "[::1]:8301", "[::1]": "[::1]:8301", "[0::1]:9": "[::1]:9",
	} {
		if got, err := resolve(t.Context(), addr, 8301); !slices.Contains(got, want) {
			t.Errorf("%s resolves to %v, %v; want %s", addr, got, err, want)
		}
	}
}

// withLeader returns the Raft status of a server that knows a leader.
func withLeader(peers func() []messages.RaftServer) *messages.Published[messages.RaftStatus] {
	status := new(messages.Published[messages.RaftStatus])
	status.Publish(&messages.RaftStatus{LeaderAddr: "leader", Peers: peers})
	return status
}

func TestHasTwoOtherVoters(t *testing.T) {
	peers := []messages.RaftServer{{ID: "a", Voter: true}, {ID: "b", Voter: true}, {ID: "c"}}
	for self, want := range map[string]bool{"a": false, "c": true} {
		if got := hasTwoOtherVoters(peers, self); got != want {
			t.Errorf("%s: got %t", self, got)
		}
	}
}
