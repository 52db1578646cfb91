package local

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// hiddenCatalog returns a catalog in which the leader has registered the node, and no token may write it.
func hiddenCatalog(t *testing.T) *catalog {
	c := newCatalog()
	c.registerOutside(t, &wire.RegisterRequest{Datacenter: "dc1", Node: nodeName, ID: nodeID, Address: "127.0.0.1"})
	c.rights = allButNodeWrite{}
	return c
}

// readsNothing is the option for an agent without a token, whose reads are filtered.
func readsNothing(cfg *Config) {
	cfg.Read = func(context.Context) (*wire.NodeServices, wire.HealthChecks, error) { return nil, nil, nil }
}

func TestHiddenNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStageOn(t, hiddenCatalog(t), readsNothing)
		must(t, s, web("a", ttlCheck("c", "a")))
		s.want(t, "after a registration", "a+c")
		must(t, s, web("b"))
		s.want(t, "a change does not rewrite the others", "b")

		time.Sleep(5 * syncInterval)
		s.takeWrites()
		time.Sleep(5 * syncInterval)
		if got := s.takeWrites(); len(got) == 0 || len(got) > 2*5 {
			t.Errorf("want one write for each service and interval, got %q", got)
		}

		s.setWriteError(func(string) error { return messages.ErrNoLeader })
		must(t, s, &messages.DeregisterService{ID: "a"})
		time.Sleep(syncInterval)
		s.setWriteError(nil)
		time.Sleep(syncInterval)
		if s.service("a") != nil || s.service("b") == nil {
			t.Errorf("after a deregistration during an outage, the catalog has %v and %v", s.service("a"), s.service("b"))
		}
	})
}

// TestHiddenNodeIsMissing checks that a service waits, with a reason, until the leader has registered the node.
func TestHiddenNodeIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatalog()
		c.rights = allButNodeWrite{}
		s := newStageOn(t, c, readsNothing)
		must(t, s, web("a"))
		must(t, s, web("gone"))
		must(t, s, &messages.DeregisterService{ID: "gone"})
		s.want(t, "without the node")
		if s.view.Load().RefusedServices["a"] == "" || s.logged("could not sync") {
			t.Errorf("refusals: %v; log: %v", s.view.Load().RefusedServices, s.logs.All())
		}
		c.registerOutside(t, &wire.RegisterRequest{Datacenter: "dc1", Node: nodeName, ID: nodeID, Address: "127.0.0.1"})
		time.Sleep(10 * time.Second)
		if s.service("a") == nil {
			t.Error("the service is not in the catalog")
		}
	})
}

func TestRestartWithHiddenNodeKeepsStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dir := hiddenCatalog(t), t.TempDir()
		persisted := func(cfg *Config) { cfg.DataDir = dir }
		s := newStageOn(t, c, readsNothing, persisted)
		probed := ttlCheck("c", "a")
		probed.Check.Type, probed.Run = "tcp", &wire.CheckType{TCP: "127.0.0.1:1", Interval: time.Minute}
		must(t, s, web("a", probed))
		must(t, s, result("c", wire.HealthPassing, ""))
		synctest.Wait()
		s.stop()

		s = newStageOn(t, c, readsNothing, persisted)
		if got := s.check("c").Status; got != wire.HealthPassing {
			t.Errorf("before its first result, the check is %s", got)
		}
		time.Sleep(2*holdTime + definition.ProbeTimeout(probed.Run))
		if got := s.check("c").Status; got != wire.HealthCritical {
			t.Errorf("without any result, the check is %s", got)
		}
	})
}
