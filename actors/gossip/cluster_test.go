package gossip

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

// serverOn returns the configuration of a server with a cluster ID, which may be empty.
func serverOn(on network, name, cluster string, retryJoin ...*memTransport) Config {
	cfg := configOn(on, name, "consul", retryJoin...)
	cfg.Tags[messages.OwnTag] = "1"
	if cluster != "" {
		cfg.Tags[messages.ClusterTag] = cluster
	}
	return cfg
}

// wantPool checks an agent's cluster and live members.
func wantPool(t *testing.T, a *agent, cluster, alive string) {
	t.Helper()
	synctest.Wait()
	var names []string
	view := a.view.Load()
	for _, m := range othersAlive(view.Members, "") {
		names = append(names, m.Name)
	}
	if got := strings.Join(names, " "); got != alive || view.Cluster != cluster {
		t.Errorf("%s is in cluster %q with %q, want %q with %q", view.Local, view.Cluster, got, cluster, alive)
	}
	if len(a.parent.Messages()) > 0 {
		t.Errorf("the parent of %s received %v", view.Local, a.parent.Messages())
	}
}

func setCluster(a *agent, id string) {
	a.actor.Tell(&messages.SetTags{Set: map[string]string{messages.ClusterTag: id}})
}

// parseServers reads "NAME:CLUSTER ...". A name's first letter determines its address, and the prefix "-" marks a client agent.
func parseServers(text string) (all []messages.Member) {
	for field := range strings.FieldsSeq(text) {
		name, id, _ := strings.Cut(field, ":")
		name, isClient := strings.CutPrefix(name, "-")
		all = append(all, messages.Member{Name: name, Addr: netip.AddrFrom4([4]byte{10, 0, 0, name[0]}), Port: 8301,
			Status: messages.MemberAlive, Tags: map[string]string{"role": map[bool]string{false: "consul", true: "node"}[isClient], messages.ClusterTag: id}})
	}
	return all
}

func TestCheckCluster(t *testing.T) {
	for name, tt := range map[string]struct {
		one, other string
		rejected   bool
	}{
		"two clusters":                {"a:A b:A", "c:B d:B", true},
		"two clusters, mid-upgrade":   {"a:A b:", "c: d:B", true},
		"a reused address":            {"a1:A", "a2:B", true},
		"restore or recovery":         {"a:A", "b:A", false},
		"a new server":                {"a:A", "b:", false},
		"Consul or earlier releases":  {"a: b:", "c: d:", false},
		"no live server":              {"", "a:A", false},
		"a wiped server, still known": {"a:A", "a:B", false},
		"a client without servers":    {"-a:A", "b:B -c:B", true},
		"only clients":                {"-a:A", "-b:B", true},
		"a client and its servers":    {"-a:A", "b:A", false},
		"a client that has moved":     {"-a:A", "-a:B", true},
		"a client and new servers":    {"-a:A", "b: -c:", false},
		"a merged pool":               {"a:A b:B", "c:B", false},
	} {
		one, other := parseServers(tt.one), parseServers(tt.other)
		_, there := checkCluster(one, other)
		_, back := checkCluster(other, one)
		if isForeign(there) != tt.rejected || isForeign(back) != tt.rejected {
			t.Errorf("%s: the two sides return %v and %v", name, there, back)
		}
	}
	if _, err := checkCluster(parseServers("a:A"), parseServers("b:B -c:B -d:A")); !isForeign(err) {
		t.Errorf("a moved client agent that still lists a former peer: err = %v", err)
	}
	_, err := checkCluster(parseServers("a:A"), parseServers("d:B c:B"))
	if want := `server "c" at 10.0.0.99:8301 belongs to another cluster: its cluster ID is B, and this agent's is A`; err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
}

func TestLargestCluster(t *testing.T) {
	for live, want := range map[string]string{"": "", "a: b:": "", "a:A b:B c:B d:": "B", "a: b: c:A stray:B": ""} {
		if got := largestCluster(parseServers(live)); got != want {
			t.Errorf("%s: got %q, want %q", live, got, want)
		}
	}
}

func TestConcurrentJoinsAdmitOneCluster(t *testing.T) {
	for range 200 {
		d := newJoinDelegate(config("lone"), messages.Member{Name: "lone"}, func(rejection) {})
		var all sync.WaitGroup
		var admitted atomic.Int32
		for _, id := range []string{"A", "B", "C"} {
			all.Go(func() {
				meta := encode(tagsMagic, serverOn(nil, id, id).Tags)
				if d.NotifyMerge([]*memberlist.Node{{Name: id, Addr: net.IP{10, 0, 0, id[0]}, Meta: meta}}) == nil {
					admitted.Add(1)
				}
			})
		}
		if all.Wait(); admitted.Load() != 1 {
			t.Fatalf("%d clusters were admitted", admitted.Load())
		}
	}
}

func TestAutomaticJoinsKeepClustersApart(t *testing.T) {
	for _, how := range []string{"retry_join", "join", "router"} {
		t.Run(how, func(t *testing.T) {
			inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
				b, ofB := startReporting(t, serverOn(at[1], "b", "B"), "")
				cfg, there := serverOn(at[0], "a", "A"), []string{b.address()}
				cfg.RetryMax = 2
				switch how {
				case "retry_join":
					cfg.RetryJoin.Addresses = there
				case "join":
					cfg.Join = there
				}
				a, ofA := startReporting(t, cfg, "")
				if how == "router" {
					if _, err := do(t, a, &messages.JoinPool{Addresses: there, Automatic: true}); !isForeign(err) {
						t.Errorf("err = %v", err)
					}
				}
				time.Sleep(5 * time.Second)
				if want := "foreign-cluster 127.0.0.1"; ofA() != want || ofB() != want {
					t.Errorf("the servers report %q and %q", ofA(), ofB())
				}
				time.Sleep(5 * time.Minute)
				wantPool(t, a, "A", "a")
				wantPool(t, b, "B", "b")
				a.actor.Tell(&messages.Reconfigure{})
				if time.Sleep(2 * time.Minute); ofA()+ofB() != "" {
					t.Errorf("without attempts, the servers report %q and %q", ofA(), ofB())
				}
			})
		})
	}
}

func TestListWithTwoClustersIsNoBridge(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
		a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b", "B"))
		c := start(t, configOn(at[2], "c", "node", at[0], at[1]))
		time.Sleep(5 * time.Minute)
		wantPool(t, a, "A", "a c")
		wantPool(t, b, "B", "b")
		wantPool(t, c, "A", "a c")
	})
}

func TestRestartedClientStaysInItsCluster(t *testing.T) {
	for _, oldWorks := range []bool{true, false} {
		inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
			a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b", "B"))
			cfg := configOn(at[2], "c", "node", at[0])
			cfg.DataDir = t.TempDir()
			c := start(t, cfg)
			time.Sleep(time.Minute)
			c.kill(t)
			time.Sleep(time.Minute)
			at[0].down.Store(!oldWorks)
			at[2].down.Store(false)
			moved := configOn(&slowDials{at[2], a.address()}, "c", "node", at[1])
			moved.DataDir = cfg.DataDir
			c = start(t, moved)
			if time.Sleep(5 * time.Minute); oldWorks {
				wantPool(t, c, "A", "a c")
				wantPool(t, b, "B", "b")
			} else {
				wantPool(t, c, "B", "b c")
			}
		})
	}
}

func TestJoinFirst(t *testing.T) {
	for _, first := range []bool{true, false} {
		inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
			a := start(t, serverOn(at[0], "a", "A"))
			cfg := serverOn(&slowDials{at[1], a.address()}, "b", "", at[0])
			cfg.JoinFirst = first
			if _, known := start(t, cfg).view.Load().Member("a"); known != first {
				t.Errorf("JoinFirst is %t, and the started agent knows the pool: %t", first, known)
			}
		})
	}
}

// slowDials delays the connections to one address.
type slowDials struct {
	*memTransport
	to string
}

func (s *slowDials) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if a.Addr == s.to {
		time.Sleep(500 * time.Millisecond)
	}
	return s.memTransport.DialAddressTimeout(a, timeout)
}

// A paused server still regards the client as a member, so it returns without a join.
func TestClientMovesAndOldServerStaysOut(t *testing.T) {
	for _, paused := range []bool{false, true} {
		inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
			old := newPausableNetwork(at[0])
			a, b := start(t, serverOn(old, "a", "A")), start(t, serverOn(at[1], "b", "B"))
			c := start(t, configOn(at[2], "c", "node", at[0]))
			c.awaitChange(t, messages.Joined, "a")
			reloadRetryJoin(c, messages.RetryJoin{Addresses: []string{b.address()}})
			time.Sleep(time.Minute)
			wantPool(t, c, "A", "a c")
			if at[0].down.Store(true); paused {
				old.pause()
			}
			time.Sleep(2 * time.Minute)
			wantPool(t, c, "B", "b c")
			if at[0].down.Store(false); paused {
				old.resume()
			}
			time.Sleep(tier.Size(2*time.Minute, 5*time.Minute))
			wantPool(t, c, "B", "b c")
			wantPool(t, b, "B", "b c")
			if _, known := a.view.Load().Member("b"); known {
				t.Errorf("the old server has the new one as %s", a.status("b"))
			}
		})
	}
}

func TestServerReturnsAtTheSameAddress(t *testing.T) {
	for name, tt := range map[string]struct{ before, after, want string }{
		"restored_or_recovered": {"A", "A", "A"},
		"wiped":                 {"A", "B", "B"},
		"upgraded":              {"", "A", "A"},
		"rolled_back":           {"A", "", "A"},
	} {
		for _, down := range []time.Duration{0, 2 * time.Minute} {
			t.Run(fmt.Sprint(name, "_", down), func(t *testing.T) {
				inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
					s := start(t, serverOn(at[0], "s", tt.before))
					c, ofClient := startReporting(t, configOn(at[1], "c", "node", at[0]), "")
					time.Sleep(time.Minute)
					s.kill(t)
					time.Sleep(down)
					at[0].down.Store(false)
					s = start(t, serverOn(at[0], "s", tt.after))
					for range 120 {
						if time.Sleep(time.Second); ofClient() != "" {
							t.Fatalf("the client reports %s", ofClient())
						}
					}
					wantPool(t, c, tt.want, "c s")
					wantPool(t, s, tt.after, "c s")
				})
			})
		}
	}
}

func TestServersLearnAndChangeTheirID(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
		a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b", "", at[0]))
		c := start(t, configOn(at[2], "c", "node", at[1]))
		for _, id := range []string{"A", "B"} {
			time.Sleep(time.Minute)
			setCluster(b, id)
			time.Sleep(time.Minute)
			wantPool(t, c, "A", map[string]string{"A": "a b c", "B": "a c"}[id])
			wantPool(t, a, "A", "a b c")
		}
		setCluster(a, "B")
		time.Sleep(time.Minute)
		wantPool(t, c, "B", "a b c")
	})
}

// Gossip still lists the old server as alive when the operator joins the new one.
func TestOperatorJoinsAnotherCluster(t *testing.T) {
	for name, tt := range map[string]struct{ stopped, atClient bool }{
		"running": {false, false}, "running_at_client": {false, true}, "stopped": {true, false}, "stopped_at_client": {true, true},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
				a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b", "B"))
				c := start(t, configOn(at[2], "c", "node", at[0]))
				time.Sleep(time.Minute)
				if tt.stopped {
					a.kill(t)
				}
				from, to := b, c
				if tt.atClient {
					from, to = c, b
				}
				if _, err := do(t, from, &messages.JoinPool{Addresses: []string{to.address()}}); isForeign(err) == tt.stopped {
					t.Errorf("err = %v", err)
				}
				time.Sleep(2 * time.Minute)
				if tt.stopped {
					wantPool(t, c, "B", "b c")
				} else {
					wantPool(t, c, "A", "a c")
					wantPool(t, b, "B", "b")
				}
			})
		})
	}
}

// The server looks stopped to the join's TCP pings, but gossip still reaches it.
func TestClientStaysWithServerWhoseTCPIsBlocked(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
		start(t, serverOn(at[0], "a", "A"))
		b, c := start(t, serverOn(at[1], "b", "B")), start(t, configOn(at[2], "c", "node", at[0]))
		time.Sleep(time.Minute)
		at[0].noTCP.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 2*failureWait)
		defer cancel()
		if _, err := ask.Do(ctx, c.actor, &messages.JoinPool{Addresses: []string{b.address()}}); !isForeign(err) {
			t.Errorf("err = %v", err)
		}
		time.Sleep(time.Minute)
		wantPool(t, c, "A", "a c")
		wantPool(t, b, "B", "b")
	})
}

// Both servers still have their client's join to broadcast, which any UDP packet between them would carry.
func TestRejectedJoinSpreadsNoMembers(t *testing.T) {
	inVirtualTime(t, 4, func(t *testing.T, at []*memTransport) {
		a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b", "B"))
		c, d := start(t, configOn(at[2], "c", "node")), start(t, configOn(at[3], "d", "node"))
		c.join(t, a)
		d.join(t, b)
		synctest.Wait()
		if _, err := do(t, a, &messages.JoinPool{Addresses: []string{b.address()}}); !isForeign(err) {
			t.Errorf("err = %v", err)
		}
		time.Sleep(time.Minute)
		wantPool(t, a, "A", "a c")
		wantPool(t, b, "B", "b d")
	})
}

// Memberlist adds a pool's members one by one, so the actor may see the smaller cluster first.
func TestClientChoosesAmongAllServersOfAJoin(t *testing.T) {
	joined := &adoption{parseServers("a:A b:B c:B"), time.Now().Add(time.Hour)}
	if got := largestCluster(joined.extend(parseServers("a:A"))); got != "B" {
		t.Errorf("the client has adopted %q", got)
	}
}

func TestRestartedClientKeepsTheSmallerClusterOfAMergedPool(t *testing.T) {
	inVirtualTime(t, 4, func(t *testing.T, at []*memTransport) {
		a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b1", ""))
		b2 := start(t, serverOn(at[2], "b2", "", at[1]))
		cfg := configOn(at[3], "c", "node", at[0])
		cfg.DataDir = t.TempDir()
		c := start(t, cfg)
		time.Sleep(time.Minute)
		a.join(t, b)
		time.Sleep(time.Minute)
		setCluster(b, "B")
		setCluster(b2, "B")
		time.Sleep(5 * time.Minute)
		c.kill(t)
		time.Sleep(time.Minute)
		at[3].down.Store(false)
		c = start(t, cfg)
		time.Sleep(time.Minute)
		wantPool(t, c, "A", "a c")
	})
}

// The new cluster gets its ID while gossip still lists the old server as alive.
func TestClientAdoptsRebuiltServers(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
		a, c := start(t, serverOn(at[0], "a", "A")), start(t, configOn(at[2], "c", "node", at[0]))
		time.Sleep(time.Second)
		b := start(t, serverOn(at[1], "b", "", at[2]))
		time.Sleep(time.Minute)
		a.kill(t)
		setCluster(b, "B")
		time.Sleep(2 * time.Minute)
		wantPool(t, c, "B", "b c")
	})
}
