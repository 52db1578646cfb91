package leader

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// fakeCatalog is a catalog in memory that records its writes.
type fakeCatalog struct {
	mu        sync.Mutex
	entries   map[string]catalogNode
	writes    []string
	fail      int // number of writes that will fail
	tombstone uint64
}

func (c *fakeCatalog) NodeEntry(name string) (*wire.Node, *wire.HealthCheck, *wire.NodeService) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[strings.ToLower(name)]
	return e.node, e.serf, e.consul
}

func (c *fakeCatalog) NodeName(id string) (string, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, e := range c.entries {
		if e.node.ID == id {
			return name, true
		}
	}
	return "", false
}

func (c *fakeCatalog) MonitoredNodes() (names []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name := range c.entries {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

func (*fakeCatalog) Instances(string) []string { return nil }

func (*fakeCatalog) ReportedChecks() map[string]wire.HealthChecks { return nil }

func (c *fakeCatalog) NewestTombstone() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tombstone
}

func (c *fakeCatalog) delete(index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tombstone = index
}

func (c *fakeCatalog) register(_ context.Context, r *wire.RegisterRequest) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.fail > 0 {
		c.fail--
		return errors.New("not now")
	}
	c.writes = append(c.writes, r.Node+" "+r.Check.Status)
	maps.DeleteFunc(c.entries, func(_ string, e catalogNode) bool { return r.ID != "" && e.node.ID == r.ID })
	c.entries[r.Node] = catalogNode{node: &wire.Node{ID: r.ID, Node: r.Node, Address: r.Address}, serf: r.Check, consul: r.Service}
	return nil
}

func (c *fakeCatalog) setCheck(ctx context.Context, check *wire.HealthCheck) error {
	node, _, service := c.NodeEntry(check.Node)
	if node == nil {
		return nil
	}
	return c.register(ctx, &wire.RegisterRequest{ID: node.ID, Node: node.Node, Address: node.Address, Service: service, Check: check})
}

func (c *fakeCatalog) deregister(_ context.Context, r *wire.DeregisterRequest) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writes = append(c.writes, r.Node+" gone")
	delete(c.entries, r.Node)
	return nil
}

func (c *fakeCatalog) takeWrites() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.writes
	c.writes = nil
	return w
}

// fixture is a leader actor with a fake catalog and a fake raft actor.
type fixture struct {
	catalog      *fakeCatalog
	leader       ask.Address[messages.LeaderActor]
	lan          messages.Published[messages.PoolView]
	status       messages.Published[messages.RaftStatus]
	raft         *actortest.Probe
	barrier      error               // the answer to a barrier
	holdBarriers bool                // raft does not answer barriers
	held         []*messages.Barrier // the unanswered barriers
	overloaded   atomic.Int64        // the number of barriers that raft still rejects
	reports      atomic.Int64
	waitEnded    time.Time
}

func newFixture(t *testing.T) *fixture {
	s := &fixture{catalog: &fakeCatalog{entries: map[string]catalogNode{}}}
	sys := actortest.System(t)
	s.raft = actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
		switch msg := ctx.Message().(type) {
		case *messages.Barrier:
			if s.overloaded.Load() > 0 {
				s.overloaded.Add(-1)
				msg.Refuse(errors.New("the queue is full"))
				break
			}
			if s.holdBarriers {
				s.held = append(s.held, msg)
				break
			}
			msg.Settle(messages.Unit{}, s.barrier)
		case *messages.ApplyEntry:
			s.reap(msg)
		default:
			return false
		}
		return true
	})
	s.leader = actortest.Spawn[messages.LeaderActor](t, sys, New(Config{
		Logger: zap.NewNop(), NodeName: "s1", Datacenter: "dc1",
		Raft: s.raft.Address[messages.Raft](sys), Status: &s.status, LAN: &s.lan, ReconnectTimeout: 72 * time.Hour,
		Catalog:   func() Catalog { return s.catalog },
		WaitEnded: func() time.Time { return s.waitEnded },
		Register:  s.catalog.register, Deregister: s.catalog.deregister, SetCheck: s.catalog.setCheck,
		Report: func() { s.reports.Add(1) },
	}), Name)
	synctest.Wait()
	return s
}

// reap applies a tombstone entry that the actor proposed.
func (s *fixture) reap(msg *messages.ApplyEntry) {
	s.catalog.mu.Lock()
	defer s.catalog.mu.Unlock()
	if s.catalog.fail > 0 {
		s.catalog.fail--
		msg.Refuse(errors.New("not now"))
		return
	}
	kind, body, err := wire.Split(msg.Entry)
	var req wire.TombstoneRequest
	if err == nil {
		err = wire.Decode(body, 1<<10, &req)
	}
	s.catalog.writes = append(s.catalog.writes, fmt.Sprintln(kind, req.Op, req.ReapIndex, req.Datacenter, err))
	if req.ReapIndex >= s.catalog.tombstone {
		s.catalog.tombstone = 0
	}
	msg.Answer(messages.Applied{})
}

func (s *fixture) members(all ...messages.Member) { s.lan.Publish(&messages.PoolView{Members: all}) }

func (s *fixture) lead() {
	s.status.Publish(&messages.RaftStatus{State: messages.Leader, Term: 2})
	s.leader.Tell(&messages.LeadershipChanged{Leading: true, Term: 2})
	synctest.Wait()
}

func (s *fixture) membersChanged(c messages.MembershipChange, m ...messages.Member) {
	s.leader.Tell(&messages.MembersChanged{Pool: messages.LAN, Change: c, Members: m})
	synctest.Wait()
}

func (s *fixture) want(t *testing.T, when string, want ...string) {
	t.Helper()
	if got := s.catalog.takeWrites(); !slices.Equal(got, want) {
		t.Errorf("%s: written %v, want %v", when, got, want)
	}
}

func TestLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		one, two := server("s1", messages.MemberAlive), client("n", messages.MemberAlive)
		s.members(one, two)
		s.membersChanged(messages.Joined, one, two)
		s.want(t, "a follower writes nothing")

		s.lead()
		s.want(t, "a new leader reconciles all members", "s1 passing", "n passing")
		if got := s.raft.Got(); !slices.Contains(got, "LeaderReady{Term:2}") {
			t.Errorf("raft received %v, want LeaderReady", got)
		}

		failed := client("n", messages.MemberFailed)
		s.members(one, failed)
		s.membersChanged(messages.Failed, failed)
		s.want(t, "a failed member becomes critical", "n critical")

		s.members(one)
		s.membersChanged(messages.Reaped, failed)
		s.want(t, "a reaped member is deregistered", "n gone")

		s.members(one, two)
		time.Sleep(reconcileInterval)
		synctest.Wait()
		s.want(t, "a missed change is found within a minute", "n passing")

		s.leader.Tell(&messages.LeadershipChanged{Leading: false})
		s.members(one, failed)
		s.membersChanged(messages.Failed, failed)
		time.Sleep(2 * reconcileInterval)
		synctest.Wait()
		s.want(t, "a deposed leader writes nothing")

		s.members(one)
		s.lead()
		s.want(t, "a node without a member becomes critical under a new leader", "n critical")
		time.Sleep(72*time.Hour + reconcileInterval)
		synctest.Wait()
		s.want(t, "and is deregistered after ReconnectTimeout", "n gone")
	})
}

// TestReports: every server reports at once and then every nine seconds, as follower and
// as leader.
func TestReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		time.Sleep(2*reportInterval + time.Second)
		synctest.Wait()
		s.lead()
		time.Sleep(reportInterval)
		synctest.Wait()
		if n := s.reports.Load(); n != 4 {
			t.Errorf("%d reports, want 4", n)
		}
	})
}

// TestRejoining has a server lead before it has learned of the members. Only the node that stays missing becomes critical.
func TestRejoining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		self, well := server("s1", messages.MemberAlive), client("well", messages.MemberAlive)
		for _, name := range []string{"well", "dead"} {
			s.catalog.entries[name] = catalogNode{node: &wire.Node{Node: name}, serf: serfHealth(name, wire.HealthPassing, wire.SerfCheckAliveOutput)}
		}
		until := time.Now().Add(10 * time.Second)
		s.lan.Publish(&messages.PoolView{Members: []messages.Member{self}, Rejoining: until})
		s.lead()
		s.want(t, "while the server is rejoining", "s1 passing")
		s.lan.Publish(&messages.PoolView{Members: []messages.Member{self, well}, Rejoining: until})
		time.Sleep(time.Until(until))
		synctest.Wait()
		s.want(t, "afterwards", "dead critical")
	})
}

// In TestRejoinAfterRestore, a server becomes leader 20 s after the restore that ended its cluster's wait.
func TestRejoinAfterRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		s.waitEnded = time.Now().Add(-20 * time.Second)
		s.catalog.entries["dead"] = stored(client("dead", messages.MemberAlive), wire.HealthPassing)
		s.members(server("s1", messages.MemberAlive))
		s.lead()
		time.Sleep(rejoinAfterRestore - 21*time.Second)
		synctest.Wait()
		s.want(t, "while client agents may rejoin", "s1 passing")
		time.Sleep(time.Second)
		synctest.Wait()
		s.want(t, "afterwards", "dead critical")
	})
}

func TestFailedRejoinAfterRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		s.waitEnded = time.Now()
		s.catalog.entries["early"] = stored(client("early", messages.MemberAlive), wire.HealthPassing)
		s.catalog.entries["s2"] = stored(server("s2", messages.MemberAlive), wire.HealthPassing)
		s.members(client("early", messages.MemberFailed), server("s1", messages.MemberAlive), server("s2", messages.MemberFailed))
		s.lead()
		time.Sleep(rejoinAfterRestore - time.Second)
		synctest.Wait()
		s.want(t, "while client agents may rejoin", "s1 passing", "s2 critical")
		time.Sleep(time.Second)
		synctest.Wait()
		s.want(t, "afterwards", "early critical")
	})
}

func TestFailedWriteIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		s.catalog.fail = 1
		s.members(server("s1", messages.MemberAlive), client("n", messages.MemberAlive))
		s.lead()
		s.want(t, "a failed write does not stop the others", "n passing")
		time.Sleep(retryInterval)
		synctest.Wait()
		s.want(t, "the failed write is retried after a second", "s1 passing")
	})
}

func TestRestartedActorResumesLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		s.members(server("s1", messages.MemberAlive))
		s.lead()
		s.want(t, "at first", "s1 passing")
		s.members(server("s1", messages.MemberAlive), client("n", messages.MemberAlive))
		s.leader.Tell((*messages.MembersChanged)(nil)) // a broken invariant: the actor panics
		synctest.Wait()
		s.want(t, "after the restart", "n passing")
	})
}

// restore replaces the content of the catalog, as a restored snapshot does.
func (s *fixture) restore(entries map[string]catalogNode) {
	s.catalog.mu.Lock()
	s.catalog.entries = entries
	s.catalog.mu.Unlock()
	s.leader.Tell(&messages.StateRestored{})
	synctest.Wait()
}

func TestRestoredState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		one, two := server("s1", messages.MemberAlive), client("n", messages.MemberAlive)
		s.members(one, two)
		s.restore(map[string]catalogNode{})
		s.want(t, "a follower writes nothing")

		s.lead()
		s.want(t, "a new leader reconciles all members", "s1 passing", "n passing")
		s.raft.Messages()
		s.restore(map[string]catalogNode{})
		s.want(t, "members that the restored state lacks are registered", "s1 passing", "n passing")
		if got := s.raft.Got(); !slices.Contains(got, "LeaderReady{Term:2}") {
			t.Errorf("raft received %v, want LeaderReady again", got)
		}

		other := stored(one, wire.HealthPassing)
		other.node.ID = "id-of-old"
		reconcileMissingNode := stored(client("old", messages.MemberAlive), wire.HealthPassing)
		s.restore(map[string]catalogNode{"s1": other, "n": stored(two, wire.HealthCritical), "old": reconcileMissingNode})
		s.want(t, "nodes with another ID, a wrong status or no member are corrected", "s1 gone", "s1 passing", "n passing", "old critical")
	})
}

func TestEstablishBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const plenty = 1000 // finite, because a spinning actor would stop virtual time
		s := newFixture(t)
		s.members(server("s1", messages.MemberAlive))
		s.overloaded.Store(plenty)
		s.lead()
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if attempts := plenty - s.overloaded.Swap(0); attempts < 10 || attempts > 20 {
			t.Errorf("%d barriers in 10 seconds, want 10 to 20", attempts)
		}
		s.want(t, "while raft is overloaded")
		time.Sleep(retryInterval)
		synctest.Wait()
		s.want(t, "after raft has recovered", "s1 passing")
	})
}

func TestRestoredWhileEstablishing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		s.members(server("s1", messages.MemberAlive))
		s.holdBarriers = true
		s.lead()
		s.leader.Tell(&messages.StateRestored{})
		s.leader.Tell(&messages.StateRestored{})
		synctest.Wait()
		s.want(t, "before the barrier has passed")
		s.holdBarriers = false
		for _, b := range s.held {
			b.Answer(messages.Unit{})
		}
		synctest.Wait()
		s.want(t, "after the barrier", "s1 passing")
		ready := 0
		for _, m := range s.raft.Got() {
			if m == "LeaderReady{Term:2}" {
				ready++
			}
		}
		if ready != 2 {
			t.Errorf("raft received LeaderReady %d times, want it once for each of two barriers", ready)
		}
	})
}

func TestReapsTombstones(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		after := func(d time.Duration, when string, want ...string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			s.want(t, when, want...)
		}
		reaped := func(upTo int) string { return fmt.Sprintln("Tombstone reap", upTo, "dc1 <nil>") }
		s.catalog.delete(5)
		after(time.Hour, "a follower reaps nothing")
		s.lead()
		after(tombstoneTTL-time.Second, "before tombstoneTTL, counted from the start of the leadership")
		s.catalog.delete(9)
		after(2*time.Second, "after tombstoneTTL", reaped(5))
		after(tombstoneTTL-2*time.Second, "before tombstoneTTL of the second")
		after(tombstoneGranularity+time.Second, "after tombstoneTTL of the second", reaped(9))
		after(time.Hour, "no tombstone is left")

		s.catalog.delete(12)
		s.catalog.mu.Lock()
		s.catalog.fail = 2
		s.catalog.mu.Unlock()
		after(tombstoneTTL+4*tombstoneGranularity, "failed reaps are retried", reaped(12))
		s.catalog.delete(20)
		s.leader.Tell(&messages.StateRestored{})
		after(tombstoneTTL+2*tombstoneGranularity, "after a snapshot was restored", reaped(20))
		s.catalog.delete(30)
		time.Sleep(time.Minute)
		s.status.Publish(&messages.RaftStatus{State: messages.Follower, Term: 3})
		s.leader.Tell(&messages.LeadershipChanged{Term: 2})
		after(time.Hour, "a deposed leader reaps nothing")
	})
}

func TestForeignServerIsNotRegistered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t)
		self, stray := server("s1", messages.MemberAlive), server("stray", messages.MemberAlive)
		stray.Tags[messages.ClusterTag] = "B"
		s.lan.Publish(&messages.PoolView{Cluster: "A", Members: []messages.Member{self, stray}})
		s.lead()
		s.want(t, "in a merged pool", "s1 passing")
		if c := rec.foreign(stray, stored(stray, wire.HealthPassing)); len(c) != 1 || c[0].deregister.ServiceID != wire.ConsulServiceID {
			t.Errorf("the changes for a registered server are %v", c)
		}
	})
}
