package raft

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// newDurableCluster returns three servers that have stored their cluster ID.
func newDurableCluster(t *testing.T) (leader *testServer, followers []*testServer) {
	all := newCluster(t, func(c *Config) {
		overPipes(c)
		c.DataDir = t.TempDir()
	})
	await(t, "all servers have stored the same cluster ID", func() bool {
		id := StoredClusterID(all[0].cfg.DataDir)
		return id != "" && StoredClusterID(all[1].cfg.DataDir) == id && StoredClusterID(all[2].cfg.DataDir) == id
	})
	return leaderOf(t, all...)
}

// TestEmptyServerDoesNotVote loses one of the two disks that hold a write. The outdated server must not become the leader.
func TestEmptyServerDoesNotVote(t *testing.T) {
	for name, tt := range map[string]struct{ idSuffix, reason string }{
		"new_node_id":  {"2", "has the node ID"},
		"same_node_id": {"", errEmptyLog.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				leader, followers := newDurableCluster(t)
				outdated, empty := followers[0], followers[1]
				outdated.stop()
				leader.leads().mustPut("acknowledged")
				leader.stop()
				empty.stop()
				empty.cfg.DataDir, empty.cfg.BootstrapExpect = t.TempDir(), 0
				empty.cfg.NodeID += tt.idSuffix
				empty.start()
				outdated.start()
				await(t, "the candidate explains the missing vote", func() bool {
					return strings.Contains(outdated.status.Load().WhyNoLeader(), tt.reason) || outdated.status.Load().Leads()
				})
				if outdated.status.Load().Leads() {
					t.Fatal("the outdated server leads")
				}
				leader.start().leads()
				await(t, "the write has survived", func() bool { return slices.Equal(outdated.words.get(), []string{"acknowledged"}) })
			})
		})
	}
}

// TestOtherClusterWithTheSameNodeID starts a wiped server in bootstrap mode. Its log has entries with the same indexes and terms.
func TestOtherClusterWithTheSameNodeID(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := newDurableCluster(t)
		stray := followers[0]
		stray.stop()
		stray.cfg.DataDir, stray.cfg.BootstrapExpect = t.TempDir(), 1
		stray.cfg.Pool, stray.cfg.IsEmpty = nil, func() bool { return false }
		listening.Delete(stray.cfg.Advertise)
		stray.start().leads().mustPut("theirs")
		time.Sleep(youngCluster + time.Second)
		listening.Store(stray.cfg.Advertise, stray)
		time.Sleep(foreignExpiry)
		leader.leads().mustPut("ours")
		await(t, "the leader finds it silent", func() bool { return leader.status.Load().SilenceOf(stray.cfg.NodeID) > 3*time.Second })
		if !stray.status.Load().Leads() || !slices.Equal(stray.words.get(), []string{"theirs"}) || leader.status.Load().SilenceOf(followers[1].cfg.NodeID) > 0 {
			t.Errorf("the stray server is %s with %q", stray.status.Load().State, stray.words.get())
		}
		if err := CheckDataDir(stray.cfg.DataDir); err != nil {
			t.Errorf("a cluster with data has yielded: %v", err)
		}
	})
}

func TestYoungClusterYieldsDespiteWrites(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		_, followers := newDurableCluster(t)
		rebuilt := followers[0]
		rebuilt.stop()
		rebuilt.cfg.DataDir, rebuilt.cfg.BootstrapExpect = t.TempDir(), 1
		rebuilt.cfg.Pool, rebuilt.cfg.IsEmpty = nil, func() bool { return false }
		rebuilt.start()
		time.Sleep(foreignExpiry)
		if err := CheckDataDir(rebuilt.cfg.DataDir); err == nil || !strings.Contains(err.Error(), "has since accepted writes") {
			t.Errorf("its next start: %v", err)
		}
	})
}

// TestLeaderJoinsARebuiltServer replaces a follower while gossip still lists it as alive.
func TestLeaderJoinsARebuiltServer(t *testing.T) {
	for name, want := range map[string]int32{"same_name": 1, "other_name": 0, "has_a_log": 0} {
		inVirtualTime(t, func(t *testing.T) {
			var joins atomic.Int32
			var lost atomic.Pointer[testServer]
			sys := actortest.System(t)
			gossip := sys.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
				if _, ok := ctx.Message().(*messages.JoinPool); ok {
					joins.Add(1)
				}
			}))
			_, followers := leaderOf(t, newCluster(t, func(c *Config) {
				overPipes(c)
				c.Gossip = ask.At[messages.Gossip](sys, gossip)
				c.Probe = func(ctx context.Context, address string) (*wire.RaftStats, error) {
					stats, err := probeServer(ctx, address)
					if err == nil && stats.Self.ID == "new" && name != "other_name" {
						stats.Self.Name = "node-" + lost.Load().cfg.NodeID
					}
					return stats, err
				}
			})...)
			lost.Store(followers[0])
			followers[0].stop()
			newServer(t, "new", func(c *Config) { c.Advertise, c.Bootstrap = followers[0].cfg.Advertise, name == "has_a_log" }).start()
			time.Sleep(time.Minute)
			if got := joins.Load(); got != want {
				t.Errorf("%s: %d joins, want %d", name, got, want)
			}
		})
	}
}

func TestBootstrapIgnoresDeadServersInThePool(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := newDurableCluster(t)
		for _, s := range append(followers, leader) {
			s.stop()
		}
		leader.cfg.DataDir, leader.cfg.BootstrapExpect = t.TempDir(), 1
		leader.start().leads()
	})
}

// TestLeaderWithoutAClusterID sends the heartbeats of a plain library. A peer may have been rolled back to Consul or an earlier release.
func TestLeaderWithoutAClusterID(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		leader, followers := newDurableCluster(t)
		to := followers[0].cfg
		earlier := server("earlier-release")
		earlier.Tags[messages.OwnTag] = "1"
		to.Pool.Publish(&messages.PoolView{Members: append(slices.Clone(to.Pool.Load().Members), earlier, server("consul"))})
		sender := raft.NewNetworkTransportWithLogger(newStream(pipeHost+"0", to.Dial), 1, time.Minute, hclog.NewNullLogger())
		defer sender.Close()
		for id, accepted := range map[string]bool{leader.cfg.NodeID: true, earlier.Tags["id"]: true, "consul": false, "unknown": false} {
			heartbeat := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte(id), Addr: []byte(pipeHost + "0")}, Term: 1}
			err := sender.AppendEntries("", raft.ServerAddress(to.NodeID+routeSeparator+to.Advertise), heartbeat, new(raft.AppendEntriesResponse))
			if (err == nil) != accepted || !accepted && err.Error() != errStranger.Error() {
				t.Errorf("from %s: %v", id, err)
			}
		}
	})
}

func TestEmptyServerThatAwaitsARestoreRejectsConsul(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		for _, awaits := range []bool{true, false} {
			to := newServer(t, "a", func(c *Config) {
				overPipes(c)
				c.AwaitRestore = awaits
			}).start().cfg
			sender := raft.NewNetworkTransportWithLogger(newStream(pipeHost+"0", to.Dial), 1, time.Minute, hclog.NewNullLogger())
			heartbeat := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte("consul"), Addr: []byte(pipeHost + "0")}, Term: 1}
			err := sender.AppendEntries("", raft.ServerAddress(to.NodeID+routeSeparator+to.Advertise), heartbeat, new(raft.AppendEntriesResponse))
			_ = sender.Close()
			if counts := to.expecting(3).counts(server("consul", "ft_fs=1")); (err != nil && err.Error() == errStranger.Error()) != awaits || counts == awaits {
				t.Errorf("await_restore is %t: the heartbeat returns %v; Consul counts for bootstrap_expect: %t", awaits, err, counts)
			}
		}
	})
}

// TestEarlierRelease adds a server that runs the plain library, as Consul and earlier releases do.
func TestEarlierRelease(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		for id, counts := range map[string]bool{"b": true, "its_successor": false} {
			const address = pipeHost + "1"
			inbound := newStream(address, nil) // a follower does not dial
			leader := newServer(t, "a", func(c *Config) {
				overPipes(c)
				c.Bootstrap = true
				c.Dial = func(context.Context, string) (net.Conn, error) {
					ours, theirs := net.Pipe()
					inbound.deliver(theirs)
					return ours, nil
				}
			}).start().leads()
			conf, store := newServer(t, id, overPipes).cfg.withDefaults().raftConfig(), raft.NewInmemStore()
			transport := raft.NewNetworkTransportWithLogger(inbound, 1, time.Second, hclog.NewNullLogger())
			r, err := raft.NewRaft(conf, &words{}, store, store, raft.NewInmemSnapshotStore(), transport)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = r.Shutdown().Error() })
			_, err = do(leader, &messages.PutPeer{Server: messages.RaftServer{ID: "b", Address: address}})
			noError(t, err)
			_, err = do(leader, &messages.PutPeer{Server: messages.RaftServer{ID: "b", Address: address, Voter: true}})
			if err == nil {
				err = leader.put("x")
			}
			if (err == nil) != counts {
				t.Errorf("a write that needs the acknowledgement of b, with %s at its address: %v", id, err)
			}
			if got, _ := r.LeaderWithID(); counts && string(got) != leader.cfg.Advertise {
				t.Errorf("the earlier release has the leader's address %q", got)
			}
			leader.stop()
		}
	})
}

// TestClusterIDWaitsForEveryPeer runs servers that seem to be of an earlier release. One of them could have an ID from before a rollback.
func TestClusterIDWaitsForEveryPeer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var upgraded atomic.Bool
		var polls atomic.Int32
		all := newCluster(t, func(c *Config) {
			overPipes(c)
			c.Probe = func(ctx context.Context, address string) (*wire.RaftStats, error) {
				stats, err := probeServer(ctx, address)
				if err == nil && !upgraded.Load() {
					polls.Add(1)
					stats.Self = nil
				}
				return stats, err
			}
		})
		leader, followers := leaderOf(t, all...)
		await(t, "the leader has polled several times", func() bool { return polls.Load() > 12 })
		if id := leader.status.Load().ClusterID(); id != "" {
			t.Fatalf("the leader has created the ID %s", id)
		}
		upgraded.Store(true)
		await(t, "a follower has learned the ID", func() bool { return followers[0].status.Load().ClusterID() != "" })
	})
}

// TestTwoLeadersCreateOneClusterID transfers the leadership while the leader polls for an ID. Its Raft connections are then held up,
// so it still leads when both polls end.
func TestTwoLeadersCreateOneClusterID(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var first, second atomic.Pointer[testServer]
		polled, caughtUp := make(chan struct{}), make(chan struct{})
		all := newCluster(t, func(c *Config) {
			overPipes(c)
			own, dial, status := c.Advertise, c.Dial, c.Status
			c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				conn, err := dial(ctx, address)
				return heldConn{conn, func() {
					from, to := first.Load(), second.Load()
					if to == nil || own != from.cfg.Advertise && address != from.cfg.Advertise {
						return
					}
					if to.status.Load().Stats()["term"] != from.status.Load().Stats()["term"] {
						<-caughtUp
					}
				}}, err
			}
			var probes atomic.Int32
			c.Probe = func(ctx context.Context, address string) (*wire.RaftStats, error) {
				stats, err := probeServer(ctx, address)
				if status.Load().Leads() && probes.Add(1) <= 2 { // a new leader's first poll
					<-polled
				}
				return stats, err
			}
		})
		leader, followers := leaderOf(t, all...)
		next := followers[0]
		first.Store(leader)
		second.Store(next)
		go do(leader, &messages.TransferLeadership{ID: next.cfg.NodeID, Address: next.cfg.Advertise}) //nolint:errcheck // see the next line
		await(t, "two servers lead", func() bool { return next.status.Load().Leads() && leader.status.Load().Leads() })
		synctest.Wait()
		close(polled)
		synctest.Wait()
		close(caughtUp)
		time.Sleep(time.Minute)
		for _, s := range followers {
			if got, want := s.status.Load().ClusterID(), leader.status.Load().ClusterID(); got != want || got == "" {
				t.Errorf("%s has the cluster ID %q, and %s has %q", s.cfg.NodeID, got, leader.cfg.NodeID, want)
			}
		}
	})
}

// heldConn calls hold before each write.
type heldConn struct {
	net.Conn
	hold func()
}

func (c heldConn) Write(b []byte) (int, error) {
	c.hold()
	return c.Conn.Write(b)
}

func TestCheckCertificate(t *testing.T) {
	pair, err := agentca.New(agentca.Options{}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	ca, err := agentca.Read(pair)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(ca.Cert)
	for named, accepted := range map[string]bool{"b": true, "": true, "c": false} {
		issued, err := ca.Issue(agentca.Template{Role: agentca.Server, Datacenter: "dc1", NodeID: named}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		cert, err := tls.X509KeyPair(issued.Cert, issued.Key)
		if err != nil {
			t.Fatal(err)
		}
		s := newStream("a:1", func(ctx context.Context, _ string) (net.Conn, error) {
			near, far := net.Pipe()
			go func() {
				_, _ = io.Copy(io.Discard, tls.Server(far, &tls.Config{Certificates: []tls.Certificate{cert}}))
			}()
			conn := tls.Client(near, &tls.Config{RootCAs: roots, ServerName: "server.dc1.consul"})
			return conn, conn.HandshakeContext(ctx)
		})
		if _, err := s.Dial("b"+routeSeparator+"b:1", time.Minute); (err == nil) != accepted {
			t.Errorf("a certificate that names %q: %v", named, err)
		}
		_ = s.Close()
	}
}

func TestContacts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := &contacts{timeout: time.Second, suggest: func(string) string { return "claimed" }, byID: map[string]contact{}}
		// send makes requests for two seconds, which succeed at only one address. It returns the last address.
		send := func(works string) (address string) {
			for range 20 {
				time.Sleep(100 * time.Millisecond)
				err := errSilent
				if address = all.begin("b", "stored", 2); address == works {
					err = nil
				}
				all.finish("b", address, err)
			}
			return address
		}
		for _, works := range []string{"stored", "claimed", "stored"} {
			address := send(works)
			if silence, _ := all.silence("b", 2); address != works || silence > 0 {
				t.Errorf("only %s works: the last request went to %s, and the silence is %v", works, address, silence)
			}
		}
		send("")
		if silence, err := all.silence("b", 2); silence < time.Second || err == nil {
			t.Errorf("no address works: silence %v, %v", silence, err)
		}
		if silence, _ := all.silence("b", 3); silence > 0 {
			t.Errorf("the silence of an earlier term counts: %v", silence)
		}
	})
}
