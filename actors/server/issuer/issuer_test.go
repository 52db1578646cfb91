package issuer

import (
	"context"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

var theCA, theGossipKey = credentialrpc.Keys{CA: true}, credentialrpc.Keys{GossipKey: true}

func TestEntryInFlightCounts(t *testing.T) {
	for _, restart := range []bool{false, true} {
		inWorld(t, func(w *world) {
			token := w.token(false)
			w.locked(func() { w.fault = func() fault { return lateCommit } })
			if w.tryJoin(w.newMachine("a", false), token) == nil {
				w.Fatal("the join was not interrupted")
			}
			w.locked(func() { w.fault = func() fault { return noFault } })
			if restart {
				w.first.stop()
				w.sys.Root.Stop(w.issuer.PID())
				w.wait(0)
				w.issuer = actortest.Spawn[messages.Issuer](w.T, w.sys, New(w.cfg), Name)
			}
			if err := w.tryJoin(w.newMachine("b", false), token); !credentialrpc.IsRejected(err) {
				w.Errorf("restart %v: the token's second use returned %v", restart, err)
			}
		})
	}
}

func TestWaitingJoinsDoNotDelayEnrolledAgents(t *testing.T) {
	inWorld(t, func(w *world) {
		const joins = 100
		enrolled, token := w.join("enrolled", false), w.createToken(credentialrpc.CreateTokenRequest{MaxUses: joins})
		w.slowDisk.Store(true)
		joined := make(chan error, joins)
		for i := range joins {
			m := w.newMachine(fmt.Sprint("new", i), false)
			go func() {
				_, err := m.agent.Join(w.Context(), m.saved, token, time.Minute)
				joined <- err
			}()
		}
		w.wait(time.Second)
		poll := func(ctx context.Context, r *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) error {
			return w.call(ctx, enrolled, r, reply)
		}
		must(enrolled.agent.Sync(w.Context(), enrolled.current.Load(), true, poll))
		w.ok(w.rotate(theGossipKey))
		if len(joined) > joins/2 {
			w.Errorf("a poll and an operator's request waited for %d of %d joins", len(joined), joins)
		}
		w.slowDisk.Store(false)
		for range joins {
			w.ok(<-joined)
		}
	})
}

func TestPanicFailsOnlyItsRequest(t *testing.T) {
	inWorld(t, func(w *world) {
		w.panics.Store(true)
		if _, err := ask.Do(w.Context(), w.issuer, &credentialrpc.GetStatus{}); err == nil {
			w.Error("no error")
		}
		w.wait(idleInterval)
		w.panics.Store(false)
		w.join("a", false)
	})
}

func TestCARotationWaitsForRaftPeers(t *testing.T) {
	inWorld(t, func(w *world) {
		server := w.join("s", true)
		server.turnOff()
		if w.rotate(theCA, "s") == nil {
			w.Fatal("a peer may be skipped")
		}
		w.ok(w.rotate(theGossipKey, "s"))
		w.ok(w.rotate(theCA))
		if w.settles() {
			w.Fatal("the skip has carried over to the CA rotation")
		}
		if server.peer.Store(false); !w.settles() {
			w.Fatal("the rotation waits for a former peer")
		}
	})
}

func TestSkipEndsWhenTheNodeCatchesUp(t *testing.T) {
	inWorld(t, func(w *world) {
		w.join("skipped", false)
		w.join("off", false).turnOff()
		w.ok(w.rotate(theGossipKey, "SKIPPED"))
		w.wait(10 * time.Second)
		if r := w.cluster().Rotation; r.Step != credentialrpc.Distribute || len(r.Skip) != 0 {
			w.Errorf("got %+v", r)
		}
	})
}

func TestRevocationOutlastsAClockJump(t *testing.T) {
	inWorld(t, func(w *world) {
		w.remove(w.join("a", false))
		record := must(enroll.Removed.All(w.fsm.View()))[0]
		record.Removed = record.Removed.AddDate(-5, 0, 0)
		w.write(wire.SystemMetadataRequestType, enroll.Removed.Put(record.Identity, record))
		if w.wait(3 * idleInterval); !enroll.Removed.Has(w.fsm.View(), record.Identity) {
			w.Fatal("the record is gone while its CA is trusted")
		}
		w.ok(w.rotate(theCA))
		if w.wait(3 * idleInterval); enroll.Removed.Has(w.fsm.View(), record.Identity) {
			w.Fatal("the record outlasts its CA")
		}
	})
}

func TestUnchangedBundleIsOmitted(t *testing.T) {
	inWorld(t, func(w *world) {
		m := w.join("a", false)
		w.wait(10 * time.Second)
		c := m.current.Load()
		for _, oldRelease := range []bool{false, true} {
			call := func(ctx context.Context, r *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) error {
				if oldRelease {
					r.BundleDigest = ""
				}
				err := w.call(ctx, m, r, reply)
				if sent := len(reply.Bundle.Roots) > 0; sent != oldRelease {
					w.Errorf("old release: %v; the bundle was sent: %v", oldRelease, sent)
				}
				return err
			}
			if next := must(m.agent.Sync(w.Context(), c, true, call)); !reflect.DeepEqual(next, c) {
				w.Errorf("old release: %v; the credentials have changed", oldRelease)
			}
		}
	})
}

func TestDeletedTokensAreReplaced(t *testing.T) {
	inWorld(t, func(w *world) {
		m := w.join("a", false)
		old := m.current.Load()
		agent, dns := must(enroll.Nodes.Get(w.fsm.View(), "a")).Accessors()
		w.write(wire.ACLTokenDeleteRequestType, &wire.ACLTokenBatchDelete{TokenIDs: []string{agent, dns}})
		w.wait(5 * time.Second)
		for _, token := range []string{m.current.Load().AgentToken, m.current.Load().DNSToken} {
			if token == old.AgentToken || token == old.DNSToken || w.fsm.View().ACLTokenBySecret(nil, token) == nil {
				w.Error("a token was not replaced")
			}
		}
	})
}

func TestRenewalSurvivesHungServersAndAFullDisk(t *testing.T) {
	inWorld(t, func(w *world) {
		for i := range 3 {
			w.join(fmt.Sprint("hung", i), true).turnOff()
		}
		server, client := w.join("server", true), w.join("client", false)
		for _, m := range []*machine{server, client} {
			m.turnOff()
			m.agent.CertTTL = 15 * time.Second
			w.locked(func() { m.diskErr = syscall.ENOSPC })
			w.turnOn(m)
		}
		w.first.hung.Store(true)
		for range 120 {
			if w.wait(time.Second); client.current.Load().Leaf(time.Now()) == nil || server.current.Load().Leaf(time.Now()) == nil {
				w.Fatal("a certificate has expired")
			}
		}
	})
}

func TestNoLeaderAlarmsOnlyOverdueAgents(t *testing.T) {
	inWorld(t, func(w *world) {
		server, client := w.join("s", true), w.join("c", false)
		w.leaderless.Store(true)
		for _, want := range []string{"", "credentials-outdated", "credentials-expired"} {
			if w.wait(20 * time.Second); client.causes() != want || server.causes() != "" {
				w.Errorf("the client reports %q, want %q; the server reports %q", client.causes(), want, server.causes())
			}
			w.wait(15 * time.Second)
		}
		w.leaderless.Store(false)
		if w.wait(20 * time.Second); client.causes() != "" || client.current.Load().Leaf(time.Now()) == nil {
			w.Error("the client has not recovered")
		}
	})
}

func TestTokenOfADifferentCluster(t *testing.T) {
	for _, server := range []bool{false, true} {
		inWorld(t, func(w *world) {
			w.other = newWorld(w.T)
			m := w.newMachine("a", server)
			m.agent.TokenFile = filepath.Join(w.TempDir(), "token")
			w.ok(w.tryJoin(m, w.token(server)))
			w.wait(time.Second)
			moved := func() bool {
				w.wait(time.Minute)
				return enroll.Nodes.Has(w.other.fsm.View(), "a") || m.current.Load().Cluster != w.cluster().ID
			}
			w.leaderless.Store(true)
			w.ok(os.WriteFile(m.agent.TokenFile, []byte(w.other.token(server).Encode()), 0o600))
			if moved() {
				w.Fatalf("server %v: moved during an election", server)
			}
			if w.down.Store(true); moved() == server {
				w.Fatalf("server %v: only a client must move once its servers are gone", server)
			}
		})
	}
}

func TestServersOutlastAnIncompletePool(t *testing.T) {
	inWorld(t, func(w *world) {
		m := w.join("s", true)
		w.wait(5 * time.Second)
		before := m.current.Load().Servers
		w.cfg.LAN.Publish(&messages.PoolView{})
		if w.wait(5 * time.Second); len(before) != 2 || !slices.Equal(before, m.current.Load().Servers) {
			w.Errorf("the servers %v became %v", before, m.current.Load().Servers)
		}
	})
}

func TestMovedLeaderGivesItsNewAddress(t *testing.T) {
	inWorld(t, func(w *world) {
		const moved = "127.2.0.1:8300" // the peer set still has the old address
		client := w.join("c", false)
		w.cfg.LAN.Publish(&messages.PoolView{Local: w.first.name, Members: []messages.Member{{
			Name: w.first.name, Addr: netip.MustParseAddrPort(moved).Addr(),
			Tags: map[string]string{"role": "consul", "port": "8300", "id": w.first.agent.NodeID},
		}}})
		w.wait(10 * time.Second)
		if got := w.token(false).Servers; !slices.Equal(got, []string{moved}) {
			w.Errorf("the join token has the servers %v", got)
		}
		if got := client.current.Load().Servers; len(got) != 1 || got[0].RPC != moved {
			w.Errorf("the client agent has the servers %v", got)
		}
	})
}

var nodes = flag.Int("nodes", 500, "the size of the larger cluster in TestWorkIsLinear")

// TestWorkIsLinear removes a tenth of the nodes of a cluster with twice as many earlier removals, and starts the rotation.
func TestWorkIsLinear(t *testing.T) {
	work := func(size int) (allocated uint64) {
		inWorld(t, func(w *world) {
			for i := range 3 * size {
				table, name := enroll.Removed, fmt.Sprint("n", i)
				if i < size {
					table = enroll.Nodes
				}
				w.write(wire.SystemMetadataRequestType, table.Put(name, &enroll.Node{Name: name, Identity: name, LastCA: "ca", Removed: time.Now()}))
			}
			allocated = actortest.Allocated(func() {
				for i := range size / 10 {
					w.remove(&machine{name: fmt.Sprint("n", i)})
				}
				w.wait(idleInterval)
			})
		})
		return allocated
	}
	if small, large := work(*nodes/10), work(*nodes); large > 10*small {
		t.Errorf("ten times the nodes allocate %d bytes instead of %d", large, small)
	}
}

func TestTwoMachinesWithOneNodeID(t *testing.T) {
	inWorld(t, func(w *world) {
		token, first, second := w.createToken(credentialrpc.CreateTokenRequest{}), w.newMachine("original", false), w.newMachine("second", false)
		second.agent.NodeID = first.agent.NodeID
		join := func(m *machine) error {
			_, err := m.agent.Join(w.Context(), m.saved, token, time.Second)
			return err
		}
		credentials, err := first.agent.Join(w.Context(), first.saved, token, time.Second)
		w.ok(err)
		if err := join(second); err == nil || enroll.IsFinal(err) || enroll.Nodes.Has(w.fsm.View(), "second") {
			t.Errorf("before the first machine is in the catalog: %v", err)
		}
		w.register(first, credentials)
		if err := join(second); !enroll.IsFinal(err) {
			t.Errorf("once the first machine is in the catalog: %v", err)
		}
		w.setMember(first, messages.MemberLeft)
		w.wait(time.Minute)
		w.ok(join(second)) // as after a rename
	})
}
