package gossip

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/actor-consul/consul/messages"
)

// restartOn starts an agent on a transport whose previous agent was killed.
func restartOn(t *testing.T, on *memTransport, cfg Config) *agent {
	t.Helper()
	for len(on.packets) > 0 { // a new process would not get them
		<-on.packets
	}
	on.down.Store(false)
	return start(t, cfg)
}

// A dead machine of the cluster A is rebuilt for B with its name and address, and then A's server is away.
func TestReusedAddressMovesNoClient(t *testing.T) {
	for _, how := range []string{"reconnect", "rejoin", "saved_peer", "inbound", "no_server_at_all", "before_the_failure", "as_a_server", "as_an_empty_server"} {
		t.Run(how, func(t *testing.T) {
			inVirtualTime(t, 5, func(t *testing.T, at []*memTransport) {
				a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b", "B"))
				cfg := configOn(at[3], "c", "node", at[0])
				cfg.DataDir = t.TempDir()
				x, c, d := start(t, configOn(at[2], "x", "node", at[0])), start(t, cfg), start(t, configOn(at[4], "d", "node", at[0]))
				time.Sleep(10 * time.Second)
				if how == "saved_peer" {
					c.kill(t)
				}
				if x.kill(t); how != "before_the_failure" {
					time.Sleep(time.Minute)
				}
				rebuilt := configOn(at[2], "x", "node", at[1])
				if how == "as_a_server" {
					rebuilt = serverOn(at[2], "x", "B", at[1])
				}
				rebuilt.NodeID = "id-rebuilt"
				at[2].down.Store(false)
				at[2].net.drop(func(from, to int) bool { return (from == 3 || to == 3) && from != 2 && to != 2 }) // it reaches B first
				x = start(t, rebuilt)
				time.Sleep(time.Second)
				at[2].net.drop(nil)
				if a.kill(t); how == "no_server_at_all" {
					b.kill(t)
				}
				time.Sleep(time.Minute)
				switch how {
				case "saved_peer":
					c = restartOn(t, at[3], cfg)
				case "rejoin":
					c.actor.Tell(&messages.JoinPool{Addresses: []string{x.address()}, Automatic: true})
				case "as_an_empty_server":
					x.kill(t)
					time.Sleep(time.Minute)
					x = restartOn(t, at[2], serverOn(at[2], "x", ""))
					c.actor.Tell(&messages.JoinPool{Addresses: []string{x.address()}, Automatic: true})
					time.Sleep(time.Minute)
					wantPool(t, c, "A", "c d")
					x.join(t, b)
					setCluster(x, "B")
				case "inbound":
					x.actor.Tell(&messages.JoinPool{Addresses: []string{c.address()}, Automatic: true})
				}
				time.Sleep(2 * time.Minute)
				wantPool(t, c, "A", "c d")
				a = restartOn(t, at[0], serverOn(at[0], "a", "A"))
				if how == "no_server_at_all" {
					b = restartOn(t, at[1], serverOn(at[1], "b", "B"))
				}
				time.Sleep(time.Minute)
				wantPool(t, a, "A", "a c d")
				wantPool(t, d, "A", "a c d")
				wantPool(t, b, "B", "b x")
			})
		})
	}
}

// The server is rebuilt at its address. The client agent d is never told to move, unless the server invites its whole pool.
func TestOnlyToldClientsMove(t *testing.T) {
	for how, want := range map[string]string{
		"untold": "b", "retry_join": "b c", "join": "b c", "command": "b c", "command_at_server": "b c d",
	} {
		for _, variant := range []string{"failed", "left", "ID_comes_later"} {
			t.Run(how+"_"+variant, func(t *testing.T) {
				inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
					a, cfg := start(t, serverOn(at[0], "a", "A")), configOn(at[1], "c", "node")
					switch how {
					case "retry_join":
						cfg.RetryJoin.Addresses = []string{a.address()}
					case "join":
						cfg.Join = []string{a.address()}
					}
					c, d := start(t, cfg), start(t, configOn(at[2], "d", "node"))
					c.join(t, a)
					d.join(t, a)
					if time.Sleep(5 * time.Second); variant == "left" {
						a.leave(t)
					}
					a.kill(t)
					time.Sleep(2 * time.Minute)
					b := restartOn(t, at[0], serverOn(at[0], "b", map[bool]string{false: "B"}[variant == "ID_comes_later"]))
					switch how {
					case "command":
						c.join(t, b)
					case "command_at_server":
						b.join(t, c)
					}
					if variant == "ID_comes_later" {
						time.Sleep(3 * failureWait)
						setCluster(b, "B")
					}
					time.Sleep(3 * time.Minute)
					wantPool(t, b, "B", want)
					for name, client := range map[string]*agent{"c": c, "d": d} {
						if got := client.view.Load().Cluster; (got == "B") != (b.status(name) == messages.MemberAlive) {
							t.Errorf("%s is in the cluster %s, and the new server lists it as %q\nits pool: %v\nthe server's: %v",
								name, got, b.status(name), client.view.Load().Members, b.view.Load().Members)
						}
					}
					if want == "b c" && (c.status("d") == messages.MemberAlive || d.status("c") == messages.MemberAlive) {
						t.Errorf("the client agents of two clusters list each other as %s and %s", c.status("d"), d.status("c"))
					}
				})
			})
		}
	}
}

// In A's outage, its pool has reconnected a new agent at a failed member's address. That agent is meant for B, whose operator joins it.
func TestJoinOfANewAgentMovesOnlyThatAgent(t *testing.T) {
	for how, want := range map[string]string{"new": "b x", "restarted": "b x", "empty_server": "b x", "has_met_a_server": "b c x"} {
		t.Run(how, func(t *testing.T) {
			inVirtualTime(t, 4, func(t *testing.T, at []*memTransport) {
				a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b", map[bool]string{false: "B"}[how == "empty_server"]))
				c, cfg := start(t, configOn(at[2], "c", "node", at[0])), configOn(at[3], "x", "node")
				time.Sleep(5 * time.Second)
				a.kill(t)
				time.Sleep(time.Minute)
				cfg.DataDir = t.TempDir()
				x := start(t, cfg)
				c.actor.Tell(&messages.JoinPool{Addresses: []string{x.address()}, Automatic: true})
				time.Sleep(5 * time.Second)
				if how == "has_met_a_server" {
					a = restartOn(t, at[0], serverOn(at[0], "a", "A", at[2]))
					time.Sleep(time.Minute)
					a.kill(t)
					time.Sleep(time.Minute)
				}
				if how != "new" {
					x.kill(t)
					x = restartOn(t, at[3], cfg)
					time.Sleep(time.Minute)
				}
				wantPool(t, x, "A", "c x")
				b.join(t, x)
				time.Sleep(2 * time.Minute)
				setCluster(b, "B")
				time.Sleep(2 * time.Minute)
				wantPool(t, b, "B", want)
			})
		})
	}
}

// The operator uses an address that the agent does not advertise, while the pool has an unconfirmed member.
func TestJoinThroughASecondAddress(t *testing.T) {
	for joined, want := range map[int]string{2: "b c x", 3: "b x"} {
		inVirtualTime(t, 4, func(t *testing.T, at []*memTransport) {
			at[joined].alias = "127.0.0.1:99"
			a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b", "B"))
			c := start(t, configOn(at[2], "c", "node", at[0]))
			time.Sleep(5 * time.Second)
			a.kill(t)
			time.Sleep(time.Minute)
			start(t, configOn(at[3], "x", "node")).join(t, c)
			time.Sleep(5 * time.Second)
			if _, err := do(t, b, &messages.JoinPool{Addresses: []string{at[joined].alias}}); err != nil {
				t.Error(err)
			}
			time.Sleep(2 * time.Minute)
			wantPool(t, b, "B", want)
		})
	}
}

// A's pool has reconnected an empty server at a failed member's address. Its operator joins it to a second empty server.
func TestJoinOfAServerMovesNoClient(t *testing.T) {
	inVirtualTime(t, 4, func(t *testing.T, at []*memTransport) {
		a, c := start(t, serverOn(at[0], "a", "A")), start(t, configOn(at[1], "c", "node", at[0]))
		time.Sleep(5 * time.Second)
		a.kill(t)
		time.Sleep(time.Minute)
		b1, b2 := start(t, serverOn(at[2], "b1", "")), start(t, serverOn(at[3], "b2", ""))
		c.actor.Tell(&messages.JoinPool{Addresses: []string{b1.address()}, Automatic: true})
		time.Sleep(time.Second)
		b1.join(t, b2)
		time.Sleep(30 * time.Second)
		setCluster(b1, "B")
		setCluster(b2, "B")
		time.Sleep(2 * time.Minute)
		wantPool(t, c, "A", "c")
	})
}

// A join between two running clusters fails, and must not take effect in the next outage either.
func TestRejectedJoinInvitesNoClient(t *testing.T) {
	inVirtualTime(t, 4, func(t *testing.T, at []*memTransport) {
		a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b", "B"))
		c := start(t, configOn(at[2], "c", "node", at[0]))
		time.Sleep(5 * time.Second)
		for from, to := range map[*agent]*agent{b: c, c: b} {
			if _, err := do(t, from, &messages.JoinPool{Addresses: []string{to.address()}}); !isForeign(err) {
				t.Errorf("err = %v", err)
			}
		}
		a.kill(t)
		time.Sleep(2 * time.Minute)
		wantPool(t, c, "A", "c")

		d := start(t, configOn(at[3], "d", "node", at[1]))
		time.Sleep(5 * time.Second)
		if _, err := do(t, d, &messages.JoinPool{Addresses: []string{c.address()}}); !isForeign(err) {
			t.Errorf("a client agent's join: err = %v", err)
		}
		time.Sleep(time.Minute)
		wantPool(t, c, "A", "c")
	})
}

// The agent was started with the address of another client agent, which the cluster B has reused since.
func TestStartJoinOfAPeerMovesNoClient(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
		a, peer := start(t, serverOn(at[0], "a", "A")), start(t, configOn(at[1], "peer", "node", at[0]))
		time.Sleep(time.Second)
		cfg := configOn(at[2], "c", "node")
		cfg.Join = []string{peer.address()}
		c := start(t, cfg)
		time.Sleep(5 * time.Second)
		peer.kill(t)
		time.Sleep(time.Minute)
		restartOn(t, at[1], serverOn(at[1], "b", "B"))
		a.kill(t)
		time.Sleep(2 * time.Minute)
		wantPool(t, c, "A", "c")
	})
}

// A saved peer's join reaches a new agent before its own first join has ended. If that leads nowhere, the inbound join must succeed.
func TestNewClientPrefersItsJoinList(t *testing.T) {
	for _, listWorks := range []bool{true, false} {
		inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
			a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b", "B"))
			at[1].down.Store(!listWorks)
			c := start(t, configOn(&slowDials{at[2], b.address()}, "c", "node", at[1]))
			a.actor.Tell(&messages.JoinPool{Addresses: []string{c.address()}, Automatic: true})
			if time.Sleep(2 * time.Second); listWorks {
				wantPool(t, c, "B", "b c")
				wantPool(t, a, "A", "a")
			} else {
				wantPool(t, c, "A", "a c")
			}
		})
	}
}

// The leader spares a failed member that responds to pings. That must hold for the member itself, and not for another cluster's agent.
func TestNeighbourDoesNotRespondForAFailedMember(t *testing.T) {
	for cluster, want := range map[string]bool{"A": true, "": true, "B": false} {
		inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
			a, cfg := start(t, serverOn(at[0], "a", "A")), configOn(at[1], "x", "node")
			cfg.Tags[messages.ClusterTag] = cluster
			x, _ := start(t, cfg).view.Load().Member("x")
			x.Status = messages.MemberFailed
			view := a.view.Load()
			view.Ping(x)
			if time.Sleep(time.Second); view.Ping(x) != want {
				t.Errorf("an agent of the cluster %q counts as the member: %t", cluster, !want)
			}
		})
	}
}

// A new client agent meets the pool A during its outage, and then another cluster.
func TestNewClientTakesItsPeersCluster(t *testing.T) {
	inVirtualTime(t, 4, func(t *testing.T, at []*memTransport) {
		a, b := start(t, serverOn(at[0], "a", "A")), start(t, serverOn(at[1], "b", "B"))
		c := start(t, configOn(at[2], "c", "node", at[0]))
		time.Sleep(5 * time.Second)
		a.kill(t)
		time.Sleep(time.Minute)
		d := start(t, configOn(at[3], "d", "node"))
		d.join(t, c)
		if _, err := do(t, d, &messages.JoinPool{Addresses: []string{b.address()}, Automatic: true}); !isForeign(err) {
			t.Errorf("err = %v", err)
		}
		time.Sleep(time.Minute)
		wantPool(t, d, "A", "c d")
	})
}

// The cluster goes back to Consul, and migrates again. It never stops, but ends up with a new ID.
func TestClientFollowsItsServersNewID(t *testing.T) {
	inVirtualTime(t, 4, func(t *testing.T, at []*memTransport) {
		server, c := start(t, serverOn(at[0], "first", "A")), start(t, configOn(at[3], "c", "node"))
		c.join(t, server)
		for i, name := range []string{"consul", "second"} {
			next := start(t, serverOn(at[i+1], name, "", at[i]))
			time.Sleep(5 * time.Second)
			server.leave(t)
			server.kill(t)
			server = next
			time.Sleep(time.Minute)
		}
		setCluster(server, "B")
		time.Sleep(time.Second)
		wantPool(t, c, "B", "c second")
		time.Sleep(2 * time.Minute)
		wantPool(t, server, "B", "c second")
	})
}

func TestJoinListOfOtherDatacenterMovesNoClient(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
		other := serverOn(at[0], "b", "B")
		other.Datacenter, other.Tags["dc"] = "dc2", "dc2"
		start(t, other)
		c := start(t, clientOfA(t, at[1], at[0]))
		time.Sleep(time.Minute)
		wantPool(t, c, "A", "c")
	})
}

func TestDamagedClusterFileIsIgnored(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
		cfg := clientOfA(t, at[1])
		if err := os.WriteFile(cfg.file("cluster"), make([]byte, 4096), 0o644); err != nil {
			t.Fatal(err)
		}
		c := start(t, cfg)
		start(t, serverOn(at[0], "b", "B", at[1]))
		time.Sleep(time.Second)
		wantPool(t, c, "B", "b c")
	})
}

func TestLeaveDuringRestartOfTheActor(t *testing.T) {
	for range 10 {
		synctest.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(5 * time.Minute) })
			at := memTransports(2)
			a, cfg := start(t, serverOn(at[0], "a", "A")), configOn(at[1], "c", "node", at[0])
			cfg.network = func(*memberlist.NetTransportConfig) (network, error) {
				at[1].down.Store(false)
				return at[1], nil
			}
			c := start(t, cfg)
			time.Sleep(5 * time.Second)
			c.actor.Unchecked[any]().Tell(&result[int]{}) // it panics
			if note := c.leave(t); note != "told 1 peer" {
				t.Errorf("the note is %q", note)
			}
			c.kill(t)
			if time.Sleep(time.Minute); a.status("c") != messages.MemberLeft {
				t.Errorf("the server lists the agent as %s", a.status("c"))
			}
		})
	}
}

func TestPingAll(t *testing.T) {
	inVirtualTime(t, 4, func(t *testing.T, at []*memTransport) {
		var agents []*agent
		var addrs []netip.AddrPort
		for i, key := range []string{sharedKey, sharedKey, ""} {
			cfg := configOn(at[i], fmt.Sprint("m", i), "node")
			cfg.EncryptKey = key
			agents, addrs = append(agents, start(t, cfg)), append(addrs, netip.MustParseAddrPort(at[i+1].address))
		}
		at[3].down.Store(true)
		view := agents[0].view.Load()
		if got := view.PingAll(addrs); !slices.Equal(got, []bool{true, false, false}) {
			t.Errorf("the agent with the key, the one without it and the dead one respond: %v", got)
		}
		if members, err := view.ReadPool(addrs[0]); err != nil || len(members) != 1 || address(members[0]) != agents[1].address() {
			t.Errorf("the pool is %v, %v", members, err)
		}
		time.Sleep(time.Minute)
		wantPool(t, agents[0], "", "m0")
		wantPool(t, agents[1], "", "m1")
	})
}

// The agent that pings must not learn of the other one from a response that arrives after the ping has timed out.
func TestLateResponseToPingAll(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
		at[0].net.maxDelay = 20 * time.Second
		a, b := start(t, configOn(at[0], "a", "node")), start(t, configOn(at[1], "b", "node"))
		a.view.Load().PingAll([]netip.AddrPort{netip.MustParseAddrPort(at[1].address)})
		for range 60 {
			time.Sleep(time.Second)
			wantPool(t, a, "", "a")
			wantPool(t, b, "", "b")
		}
	})
}

// A client agent's machine becomes a server before the pool notices a failure. It responds to the probes for the client agent.
func TestClientIsReplacedByAServer(t *testing.T) {
	for cluster, want := range map[string]string{"A": "a c x", "B": "a c"} {
		inVirtualTime(t, 3, func(t *testing.T, at []*memTransport) {
			a := start(t, serverOn(at[0], "a", "A"))
			c, x := start(t, configOn(at[1], "c", "node", at[0])), start(t, configOn(at[2], "x", "node", at[0]))
			time.Sleep(time.Minute)
			x.kill(t)
			restartOn(t, at[2], serverOn(at[2], "x", cluster))
			time.Sleep(3 * time.Minute)
			wantPool(t, a, "A", want)
			wantPool(t, c, "A", want)
		})
	}
}
