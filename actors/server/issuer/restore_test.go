package issuer

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

var allKeys = credentialrpc.Keys{CA: true, GossipKey: true}

// fleet is a cluster from `consul credentials init`.
type fleet struct {
	*world
	forServers, forClients *enroll.Token
}

func newFleet(t *testing.T) fleet {
	server, client, err := enroll.Init("dc1", "consul", 0, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return fleet{forServers: server, forClients: client}.rebuilt(t)
}

// rebuilt returns a new cluster with the same initial secrets.
func (f fleet) rebuilt(t *testing.T) fleet {
	f.world, f.forClients = newWorldWith(t, f.forServers), new(*f.forClients)
	f.forClients.Servers = []string{f.first.address}
	return f
}

// takeOver restarts a client agent of a lost cluster, so that it reaches this one.
func (w *world) takeOver(m *machine) {
	m.turnOff()
	w.locked(func() { m.received, w.machines = nil, append(w.machines, m) })
	m.agent.Dial = w.newMachine("", false).agent.Dial
	saved := *m.saved
	saved.Servers = nil
	m.saved = &saved
	w.turnOn(m)
}

func (w *world) save() []byte {
	store := hraft.NewInmemSnapshotStore()
	sink := must(store.Create(1, 1, 1, hraft.Configuration{}, 1, nil))
	w.locked(func() {
		snapshot := must(w.fsm.Snapshot())
		defer snapshot.Release()
		w.ok(snapshot.Persist(sink))
	})
	_, content, err := store.Open(sink.ID())
	w.ok(err)
	return must(io.ReadAll(content))
}

func (w *world) restore(snapshot []byte) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, missing, err := w.fsm.CheckSnapshot(bytes.NewReader(snapshot))
	w.ok(err)
	records, err := missing()
	if err == nil {
		w.ok(w.fsm.Restore(io.NopCloser(bytes.NewReader(slices.Concat(snapshot, records)))))
		w.index = max(w.index, w.fsm.View().LastIndex())
	}
	return err
}

func (w *world) finishRotations() {
	w.Helper()
	settled := w.settles()
	if !settled {
		w.Fatalf("the rotation is stalled: %+v", w.cluster().Rotation)
	}
}

func (w *world) retire(joinTokens ...*enroll.Token) {
	w.write(wire.ACLTokenDeleteRequestType, &wire.ACLTokenBatchDelete{TokenIDs: []string{w.cluster().ManagementAccessor()}})
	for _, t := range joinTokens {
		w.write(wire.SystemMetadataRequestType, enroll.Tokens.Delete(t.ID))
	}
}

// expectValid checks the initial management token, and that exactly these join tokens exist.
func (f fleet) expectValid(management bool, joinTokens ...*enroll.Token) {
	f.Helper()
	view := f.fsm.View()
	token := view.ACLTokenBySecret(nil, f.forServers.Initial.ManagementToken)
	if valid := token != nil && !token.Expired(time.Now()); valid != management {
		f.Errorf("the management token is valid: %t", valid)
	}
	missing := slices.IndexFunc(joinTokens, func(t *enroll.Token) bool { return !enroll.Tokens.Has(view, t.ID) })
	if count := len(must(enroll.Tokens.All(view))); missing >= 0 || count != len(joinTokens) {
		f.Errorf("%d join tokens exist, want %d; the first missing one is %d", count, len(joinTokens), missing)
	}
}

func hasKeys(b credentialrpc.Bundle, c *enroll.Cluster) bool {
	return slices.Equal(b.Roots, c.Roots) && slices.Equal(b.Chain, c.Chain) && slices.Equal(b.GossipKeys, c.GossipKeys)
}

func TestRebuiltServersTakeTheSavedKeys(t *testing.T) {
	for _, rotations := range []int{0, 1, 6} {
		t.Run(fmt.Sprint(rotations, " rotations"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				old := newFleet(t)
				older, off := old.joinWith("older", old.forClients), old.joinWith("off", old.forClients)
				for range rotations {
					old.ok(old.rotate(allKeys))
					old.finishRotations()
				}
				old.kill(off)
				permanent, group := old.createToken(credentialrpc.CreateTokenRequest{}), old.ephemeralToken()
				backup := old.save()
				clients := []*machine{older, old.joinWith("newer", permanent), old.joinWith("ephemeral", group)}

				f := old.rebuilt(t)
				own := f.token(true)
				second := f.newMachine("second", true)
				f.ok(f.tryJoin(second, own))
				f.wait(time.Second)
				f.locked(func() {
					f.changed = func() {
						a, b := f.first.used, second.used
						if verify(a, rootsOf(b)) != nil || verify(b, rootsOf(a)) != nil || !slices.Contains(a.GossipKeys, b.GossipKeys[0]) {
							t.Error("the servers reject each other")
						}
					}
				})
				f.ok(f.restore(backup))
				f.ok(f.restore(backup))
				for _, m := range clients {
					f.takeOver(m)
				}
				f.finishRotations()
				f.wait(idleInterval)
				f.expectValid(true, f.forServers, f.forClients, permanent, group, own)
				for _, m := range append(clients, f.first, second) {
					if c := m.current.Load(); !f.accepts(m) || c.Cluster != f.cluster().ID || !hasKeys(c.Bundle, old.cluster()) {
						t.Errorf("%s has not returned with the saved keys: %s", m.name, m.causes())
					}
				}
				f.locked(func() {
					if slices.ContainsFunc(older.received, func(b credentialrpc.Bundle) bool { return b.Roots != nil && !hasKeys(b, old.cluster()) }) {
						t.Error("a client agent received a retired key")
					}
				})
			})
		})
	}
}

// The operator first restores an outdated snapshot, then the latest one, and later both again.
func TestRebuiltServersKeepEveryRevocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := newFleet(t)
		early, late := old.ephemeralToken(), old.ephemeralToken()
		removed, kept := old.joinWith("removed", old.forClients), old.joinWith("kept", old.forClients)
		outdated := old.save()
		old.setMember(removed, messages.MemberLeft)
		old.remove(removed)
		old.retire(old.forServers, early)
		old.finishRotations()
		latest := old.save()

		f := old.rebuilt(t)
		stranger := f.joinWith("stranger", f.forClients)
		f.ok(f.restore(outdated))
		f.expectValid(true, f.forServers, f.forClients, early, late)
		if !f.accepts(stranger) {
			t.Error("a client agent with a valid join token was removed")
		}
		f.ok(f.restore(latest))
		f.expectValid(false, late)
		f.retire(late)
		f.takeOver(kept)
		f.finishRotations()
		keys := f.cluster()
		for _, snapshot := range [][]byte{outdated, latest} {
			f.ok(f.restore(snapshot))
			f.expectValid(false)
			if f.accepts(stranger) || f.accepts(removed) || !f.accepts(kept) || !f.accepts(f.first) || !hasKeys(f.cluster().Bundle(false), keys) {
				t.Error("the enrolled nodes or the keys are wrong")
			}
		}
	})
}

func TestRebuiltServersKeepTheirOwnChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := newFleet(t)
		old.ok(old.rotate(allKeys))
		old.wait(time.Second)
		backup := old.save() // during the rotation
		old.finishRotations()

		f := old.rebuilt(t)
		f.retire(f.forClients)
		f.ok(f.rotate(credentialrpc.Keys{GossipKey: true}))
		f.wait(time.Second)
		err := f.restore(backup)
		if !strings.Contains(fmt.Sprint(err), "a rotation is running") {
			t.Errorf("a restore during a rotation: %v", err)
		}
		f.finishRotations()
		want := old.cluster()
		want.GossipKeys = f.cluster().GossipKeys
		f.ok(f.restore(backup))
		f.expectValid(false, f.forServers)
		if !hasKeys(f.cluster().Settled().Bundle(false), want) {
			t.Error("want the saved CA, and the running gossip key")
		}
		f.ok(f.rotate(credentialrpc.Keys{CA: true}))
		f.finishRotations()
		if f.cluster().CAKey == want.CAKey {
			t.Error("the return to the saved CA counted as the requested rotation")
		}
	})
}

func TestOtherInitialSecretsTakeNoSavedKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, f := newFleet(t), newFleet(t)
		old.retire()
		keys := f.cluster()
		f.ok(f.restore(old.save()))
		f.expectValid(true, f.forServers, f.forClients)
		if !hasKeys(f.cluster().Bundle(false), keys) {
			t.Error("the keys have changed")
		}
	})
}
