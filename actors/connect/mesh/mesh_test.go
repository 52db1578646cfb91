package mesh

import (
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// inMesh returns a mesh-enabled instance of db.
func inMesh(id string) *wire.NodeService {
	return &wire.NodeService{ID: id, Service: "db", Port: 5432, Connect: wire.ServiceConnect{Native: true}}
}

func TestRegisteredLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, true)
		w := f.watch("", "")
		w.want("before the registration", time.Minute, "no description, partial, unknown: the registration: this agent has no such service")
		f.publish("web", sidecar("db"))
		w.want("registered", time.Second, "port 21000 db=0")
		f.register("n1", inMesh("db-1"))
		w.want("with an instance", time.Second, "port 21000 db=1")
		f.publish("web")
		w.want("deregistered", time.Minute, "nothing")
		changed := sidecar()
		changed.Port = 21001
		f.publish("web", changed)
		w.want("registered again", time.Second, "port 21001")
	})
}

func TestCatalogProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, false)
		w := f.watch("n1", "web")
		w.want("before the registration", time.Minute, "no description, partial, unknown: registration of n1 web-proxy: node not found")
		f.register("n1", sidecar("db"))
		w.want("registered", time.Second, "port 21000 db=0")
		f.register("n1", inMesh("db-1"))
		w.want("with an instance", time.Second, "port 21000 db=1")
		f.deleteToken("web")
		w.want("without its token", time.Second, "error: ACL not found")

		f.register("n1", &wire.NodeService{ID: "web-proxy", Service: "web"})
		f.token("web")
		f.watch("n1", "web").want("a service that is no proxy", time.Minute, "error: service must be a sidecar proxy or gateway")
	})
}

// TestToken replaces a registration's token with a bad one, and then restores it.
func TestToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, true)
		f.publish("web", sidecar("db"))
		w := f.watch("", "")
		w.want("at first", time.Second, "port 21000 db=0")
		f.token("other")
		f.publish("other", sidecar("db"))
		w.want("with a token that may not write web", time.Minute, "port 21000 db=0") // the last certificate stays in effect
		f.deleteToken("other")
		w.want("with a token that is gone", time.Minute, "error: ACL not found")
		f.publish("web", sidecar())
		w.want("with a good token again", time.Second, "port 21000")
	})
}

// TestTokenRotation deletes the token that both registered and ran a proxy. The proxy reconnects with a new one.
func TestTokenRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, true)
		f.token("other")
		f.update(func(tx *state.Tx) error {
			next := &wire.ACLToken{AccessorID: "accessor-of-next", SecretID: "next"}
			next.ServiceIdentities = []*wire.ACLServiceIdentity{{ServiceName: "web"}}
			return tx.ACLTokenSet(&wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{next}})
		})
		f.publish("web", sidecar("db"))
		old, early := f.watch("", "web"), f.watch("", "next")
		old.want("at first", time.Second, "port 21000 db=0")
		unused := f.watch("", "other")
		unused.want("while the registration's token exists", time.Second, "port 21000 db=0")
		unused.end()
		f.deleteToken("web")
		old.want("with the deleted token", time.Minute, "error: ACL not found")
		f.register("n1", inMesh("db-1"))
		early.want("a stream that already had the new token", time.Second, "port 21000 db=1")
		f.watch("", "next").want("a new stream", time.Second, "port 21000 db=1")

		stranger := f.watch("", "other")
		time.Sleep(time.Minute)
		for len(stranger.updates) > 0 {
			if u := <-stranger.updates; u.Snapshot != nil {
				t.Errorf("another service's token gets a snapshot: %s", textOfUpdate(u))
			}
		}
	})
}

// TestDefaultToken checks that the agent's current default token applies to a proxy that was registered without a token, and only then.
func TestDefaultToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, true)
		setDefault := func(secret string) {
			messages.PublishAgentTokens(&f.tokens, messages.NewAgentTokens(map[messages.TokenUse]string{messages.TokenForRequests: secret}))
		}
		setDefault("web")
		f.publish("", sidecar("db"))
		w := f.watch("", "")
		w.want("with the default token", time.Second, "port 21000 db=0")
		setDefault("unknown")
		w.want("after the default token has changed", time.Minute, "error: ACL not found")
		f.publish("web", sidecar())
		w.want("with its own token", time.Second, "port 21000")
	})
}

// TestServersAway checks that a proxy keeps its snapshot while no server is reachable, except for a removed upstream. A proxy
// that reconnects meanwhile gets the same snapshot.
func TestServersAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, true)
		f.register("n1", inMesh("db-1"))
		f.publish("web", sidecar("db"))
		w := f.watch("", "")
		w.want("at first", time.Second, "port 21000 db=1")
		f.disconnect()
		w.want("without servers", time.Hour, "nothing")
		f.watch("", "").want("after a reconnect", time.Second, "port 21000 db=1")
		f.publish("web", sidecar())
		w.want("with another registration", time.Minute, "port 21000, partial, unknown: settings: Cannot reach the servers: a (invalid AddrPort): context canceled")
		f.register("n2", inMesh("db-2"))
		f.publish("web", sidecar("db"))
		f.connect()
		w.want("with servers again", time.Minute, "port 21000 db=2")
	})
}

// TestUnknownDatacenter checks that an upstream in an unresponsive datacenter delays nothing else.
func TestUnknownDatacenter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, true)
		f.publish("web", sidecar("db", "far@dc2"))
		w := f.watch("", "")
		w.want("at first", watchTimeout+time.Second, "port 21000 db=0 far?dc=dc2 (last resort), unknown: instances of far dc2: No path to datacenter")
		f.register("n1", inMesh("db-1"))
		w.want("with an instance", time.Second, "port 21000 db=1 far?dc=dc2 (last resort), unknown: instances of far dc2: No path to datacenter")
	})
}

// TestFailures crashes a child, and then the actor itself. Subscribers must be notified and be able to subscribe again.
func TestFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, true)
		f.publish("web", sidecar())
		for _, tt := range []struct{ on, want string }{
			{"update", "error: " + messages.ErrCrashed.Error()},
			{"localChanged", "error: " + messages.ErrUnavailable.Error()},
		} {
			w := f.watch("", "")
			w.want("at first", time.Second, "port 21000")
			f.break_(tt.on)
			f.publish("web", sidecar())
			w.want("after a failure on "+tt.on, time.Second, tt.want)
		}
		f.watch("", "").want("afterwards", time.Second, "port 21000")
	})
}

// TestEnds closes the streams one by one. The proxy's state must be gone after the last.
func TestEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, true)
		f.publish("web", sidecar("db"))
		a, b := f.watch("", ""), f.watch("", "")
		a.want("a", time.Second, "port 21000 db=0")
		b.want("b", time.Second, "port 21000 db=0")
		if all, err := ask.Do(t.Context(), f.mesh, &messages.ListProxies{}); err != nil || len(all) != 2 || all[0].ID != "web-proxy" || all[0].EnvoyVersion != "1.40.0" {
			t.Errorf("the proxies are %+v, %v", all, err)
		}
		a.end()
		synctest.Wait()
		f.register("n1", inMesh("db-1"))
		a.want("a has ended", time.Second, "nothing")
		b.want("b goes on", time.Second, "port 21000 db=1")
		b.end()
		synctest.Wait()
		if len(f.actor.children)+len(f.actor.byPID) > 0 {
			t.Errorf("children are left: %v, %v", f.actor.children, f.actor.byPID)
		}
	})
}
