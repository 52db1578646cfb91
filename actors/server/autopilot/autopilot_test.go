package autopilot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// harness runs an autopilot actor. It takes the place of raft, which makes each change
// that it is asked for, and of the other servers, which report what the test has set.
type harness struct {
	t         *testing.T
	sys       *actor.ActorSystem
	autopilot ask.Address[messages.Autopilot]
	logs      *observer.ObservedLogs
	status    messages.Published[messages.RaftStatus]
	lan       messages.Published[messages.PoolView]
	state     messages.Published[wire.AutopilotState]
	waiting   atomic.Int64 // polls that wait for a slow server

	store       *state.Store
	poolChanged atomic.Pointer[time.Time]

	mu      sync.Mutex
	peers   []messages.RaftServer
	changes []string         // the changes that raft was asked for, in the format of formatChanges
	fail    map[string]error // changes that raft refuses, and the error
	hang    chan struct{}    // if set, raft answers changes only after it is closed
	reports map[string]stats // by letter; a server without an entry is healthy
	asked   int              // how often servers were polled
}

func newHarness(t *testing.T, set string, members []messages.Member) *harness {
	return startHarness(t, set, members, state.NewStore(), nil)
}

func newSecureHarness(t *testing.T, set string, members []messages.Member, store *state.Store) *harness {
	credentials := new(messages.Published[enroll.Credentials])
	credentials.Publish(&enroll.Credentials{})
	return startHarness(t, set, members, store, credentials)
}

func (s *harness) configure(conf wire.AutopilotConfig) {
	err := s.store.Update(s.store.View().LastIndex()+1, time.Time{}, func(tx *state.Tx) error {
		tx.AutopilotSetConfig(&conf)
		return nil
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

func startHarness(t *testing.T, set string, members []messages.Member, store *state.Store, credentials *messages.Published[enroll.Credentials]) *harness {
	core, logs := observer.New(zap.DebugLevel)
	s := &harness{t: t, store: store, sys: actortest.System(t), logs: logs, peers: peers(set), fail: map[string]error{}, reports: map[string]stats{}}
	raft := actortest.NewProbeFunc(t, s.sys, "raft", s.raft)
	s.members(members...)
	s.autopilot = actortest.Spawn[messages.Autopilot](t, s.sys, New(Config{
		Logger: zap.New(core), NodeID: "aa", Datacenter: "dc1", Raft: raft.Address[messages.Raft](s.sys),
		Status: &s.status, LAN: &s.lan, State: &s.state,
		View: store.View, Stats: s.stats, Credentials: credentials,
	}), Name)
	synctest.Wait()
	return s
}

func (s *harness) raft(ctx actor.Context) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch msg := ctx.Message().(type) {
	case *messages.GetRaftConfiguration:
		msg.Answer(messages.RaftConfiguration{Servers: slices.Clone(s.peers)})
	case *messages.PutPeer:
		s.change(change{peer: msg.Server}, func(err error) { msg.Settle(messages.Unit{}, err) })
	case *messages.RemovePeer:
		s.change(change{peer: messages.RaftServer{ID: msg.ID}, remove: true}, func(err error) { msg.Settle(messages.Unit{}, err) })
	}
	return true
}

// change takes the place of raft. It answers when the change is made.
func (s *harness) change(c change, settle func(error)) {
	text := formatChanges([]change{c})
	s.changes = append(s.changes, text)
	if err := s.fail[text]; err != nil {
		settle(err)
		return
	}
	answer := func() {
		s.peers = withChange(s.peers, c)
		settle(nil)
	}
	if s.hang == nil {
		answer()
		return
	}
	hang := s.hang
	go func() {
		<-hang
		s.mu.Lock()
		defer s.mu.Unlock()
		answer()
	}()
}

// nameAt returns the name of the member at an address.
func (s *harness) nameAt(address string) string {
	for _, m := range s.lan.Load().Members {
		if server, ok := m.Server(); ok && server.Addr.String() == address {
			return m.Name
		}
	}
	return ""
}

func (s *harness) stats(ctx context.Context, address string) (*wire.RaftStats, error) {
	name := s.nameAt(address)
	s.mu.Lock()
	report, ok := s.reports[name]
	s.asked++
	s.mu.Unlock()
	switch {
	case name == "":
		return nil, errors.New("connection refused")
	case !ok:
		return &wire.RaftStats{LastTerm: 2, LastIndex: 10, LastContact: "50ms"}, nil
	case report.err != nil && errors.Is(report.err, context.DeadlineExceeded): // the server does not answer in time
		s.waiting.Add(1)
		defer s.waiting.Add(-1)
		<-ctx.Done()
		return nil, ctx.Err()
	default:
		return &wire.RaftStats{LastTerm: report.term, LastIndex: report.index, LastContact: report.contact.String()}, report.err
	}
}

// silence lets Raft agree with gossip.
func (s *harness) silence(id string) time.Duration {
	if slices.ContainsFunc(s.lan.Load().Members, func(m messages.Member) bool { return m.Tags["id"] == id && m.Status == alive }) {
		return 0
	}
	return time.Second + time.Since(*s.poolChanged.Load())
}

// set changes what raft and the other servers do.
func (s *harness) set(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (s *harness) timesAsked() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.asked
}

func (s *harness) members(all ...messages.Member) {
	s.poolChanged.Store(new(time.Now()))
	s.lan.Publish(&messages.PoolView{Members: all})
}

// membersChanged sends the actor a change of the pool, as gossip does.
func (s *harness) membersChanged(c messages.MembershipChange, m ...messages.Member) {
	s.autopilot.Tell(&messages.MembersChanged{Pool: messages.LAN, Change: c, Members: m})
	synctest.Wait()
}

func (s *harness) lead() {
	const term = 2
	s.status.Publish(&messages.RaftStatus{State: messages.Leader, Term: term, Ready: true, Silence: s.silence, Cluster: func() string { return "ours" }, Stats: func() map[string]string {
		return map[string]string{"last_log_term": "2", "last_log_index": "10"}
	}})
	s.autopilot.Tell(&messages.LeadershipChanged{Leading: true, Term: term})
	synctest.Wait()
}

func (s *harness) follow() {
	s.status.Publish(&messages.RaftStatus{State: messages.Follower, Term: 9})
	s.autopilot.Tell(&messages.LeadershipChanged{Leading: false})
	synctest.Wait()
}

func advance(d time.Duration) {
	time.Sleep(d) // the time is virtual
	synctest.Wait()
}

// wantChanges compares the changes that raft was asked for since the last call with
// want.
func (s *harness) wantChanges(when, want string) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := strings.Join(s.changes, " "); got != want {
		s.t.Errorf("%s: raft was asked for %q, want %q", when, got, want)
	}
	s.changes = nil
}

func (s *harness) logged(text string) int {
	return len(s.logs.Filter(func(e observer.LoggedEntry) bool { return strings.Contains(e.Message, text) }).All())
}

func TestAutopilot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a", live("ab"))
		advance(time.Minute)
		s.wantChanges("a follower changes nothing", "")
		if s.timesAsked() > 0 || s.state.Load() != nil {
			t.Error("a follower polls the servers or publishes a state")
		}

		s.lead()
		s.wantChanges("a new leader checks at once", "b- b")

		c := server("c", alive)
		s.members(with("ab", c)...)
		s.set(func() { s.reports["c"] = stats{contact: -1} })
		s.membersChanged(messages.Joined, c)
		s.wantChanges("a newcomer is added without a vote", "c-")
		advance(time.Minute)
		s.wantChanges("an unhealthy server gets no vote", "")
		s.set(func() { delete(s.reports, "c") })
		advance(fastCheckInterval)
		s.wantChanges("while the datacenter is forming, it gets a vote as soon as it is healthy", "c")

		d := server("d", alive)
		s.members(with("abc", d)...)
		s.membersChanged(messages.Joined, d)
		advance(9 * time.Second)
		s.wantChanges("later, a newcomer has to be healthy for a while", "d-")
		advance(3 * time.Second)
		s.wantChanges("then it gets a vote", "d")

		b := server("b", failed)
		s.members(with("acd", b)...)
		s.membersChanged(messages.Failed, b)
		s.wantChanges("a server that has failed and was replaced is removed", "!b")

		c = server("c", left)
		s.members(with("ad", b, c)...)
		s.membersChanged(messages.Left, c)
		s.wantChanges("a server that has left is removed", "!c")

		s.follow()
		s.members(live("abcd")...)
		s.membersChanged(messages.Joined, live("bc")...)
		advance(time.Minute)
		s.wantChanges("a former leader changes nothing", "")
		if s.state.Load() != nil {
			t.Error("a former leader still publishes a state")
		}
	})
}

// TestVoterAcrossLeaders checks that a server gets its vote back at once, even if it
// was a voter under another leader.
func TestVoterAcrossLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a b c d", live("abcd"))
		advance(checkInterval)
		s.set(func() { s.peers = peers("a b c") })
		s.members(with("abc", server("d", failed))...)
		s.membersChanged(messages.Failed, server("d", failed))
		s.lead()
		s.members(live("abcd")...)
		s.membersChanged(messages.Joined, server("d", alive))
		advance(time.Second)
		s.wantChanges("it was a voter before", "d- d")
	})
}

// TestTakenOutByHand checks that a server that was removed by an operator, or by itself
// in order to leave, is not added again at once.
func TestTakenOutByHand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a b c", live("abc"))
		s.lead()
		s.set(func() { s.peers = peers("a b") })
		advance(readdDelay - checkInterval)
		s.wantChanges("it stays out", "")
		if s.logged("was removed from the peer set; unless it leaves, it will be added again in 1m0s") != 1 {
			t.Errorf("the removal was not logged: %v", s.logs.All())
		}
		advance(3 * checkInterval)
		s.wantChanges("it is still alive, so it is added again", "c- c")
	})
}

func TestState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a b c", with("ab", server("c", failed)))
		s.lead()
		got := s.state.Load()
		if got == nil || got.Healthy || got.FailureTolerance != 0 || !got.Servers["bb"].Health.Healthy || got.Servers["bb"].Stats.LastIndex != 10 {
			t.Fatalf("the state is %+v", got)
		}
		s.members(live("abc")...)
		s.membersChanged(messages.Joined, server("c", alive))
		advance(checkInterval)
		if got := s.state.Load(); !got.Healthy || got.FailureTolerance != 1 {
			t.Errorf("if all are alive, the state is %+v", got)
		}
		if s.logged(`server "c" (ID "cc", 10.0.0.99:8300) is healthy`) != 1 {
			t.Errorf("that it is healthy was not logged: %v", s.logs.All())
		}

		// A server that does not answer delays neither the state nor the changes.
		s.set(func() { s.reports["b"] = stats{err: context.DeadlineExceeded} })
		advance(checkInterval + statsTimeout)
		if got := s.state.Load(); got.Healthy || got.Servers["bb"].Health.Healthy {
			t.Errorf("a server that does not answer: %+v", got.Servers["bb"])
		}
		s.members(with("ab", server("c", left))...)
		s.membersChanged(messages.Left, server("c", left))
		s.wantChanges("while a server does not answer", "!c")
	})
}

func TestLeaderThatHasNotCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a", live("ab"))
		s.status.Publish(&messages.RaftStatus{State: messages.Leader, Term: 2})
		s.autopilot.Tell(&messages.LeadershipChanged{Leading: true, Term: 2})
		advance(time.Second)
		s.wantChanges("it may not know the settings yet", "")
		if s.state.Load() == nil {
			t.Error("there is no state")
		}
		s.lead()
		advance(time.Second)
		s.wantChanges("it has caught up", "b- b")
	})
}

// TestOneAtATime checks that raft is asked for no other change while it makes one.
// Events in the meantime are handled afterwards.
func TestOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a b", with("a", server("b", left)))
		hang := make(chan struct{})
		s.set(func() { s.hang = hang })
		s.lead()
		s.members(with("ac", server("b", left))...)
		s.membersChanged(messages.Joined, server("c", alive))
		advance(10 * time.Second)
		s.wantChanges("while raft makes a change", "!b")
		s.set(func() { s.hang = nil })
		close(hang)
		advance(time.Second)
		s.wantChanges("after that change", "c- c")
	})
}

// TestRefused checks that a refused change is tried again and does not delay the
// others.
func TestRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a b@x c@y d@z", live("abcd"))
		s.set(func() { s.fail["b"] = errors.New("not now") })
		s.lead()
		advance(3*retryInterval + retryInterval/2)
		s.wantChanges("the refused change takes turns with the others", "b c d b b b")
		if got := s.logs.FilterMessage("could not change the peer set; retrying").Len(); got != 4 {
			t.Errorf("the refusal was logged %d times, want 4", got)
		}
		s.set(func() { delete(s.fail, "b") })
		advance(retryInterval)
		s.wantChanges("when raft accepts it", "b")
		advance(time.Minute)
		s.wantChanges("later", "")
	})
}

// TestNotLeaderAnyMore checks the time in which raft has lost leadership, but the
// status does not show it yet.
func TestNotLeaderAnyMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a b", with("a", server("b", left)))
		s.set(func() { s.fail["!b"] = messages.ErrNotLeader })
		s.lead()
		s.wantChanges("it tries once", "!b")
		s.follow()
		advance(time.Minute)
		s.wantChanges("after it has lost leadership", "")
		if s.logged("could not change") > 0 {
			t.Errorf("the refusal was logged: %v", s.logs.All())
		}
	})
}

// TestRestart checks that an actor that was restarted after a panic finds out that its
// server leads.
func TestRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a b c", live("abc"))
		s.lead()
		s.members(with("ab", server("c", left))...)
		s.autopilot.Tell((*messages.MembersChanged)(nil)) // makes the actor panic
		advance(time.Second)
		s.wantChanges("after the restart", "!c")
		if got := s.state.Load(); got == nil || !got.Healthy {
			t.Errorf("the state after the restart is %+v", got)
		}
	})
}

// TestConflict checks that a problem is logged once, and again when it comes back.
func TestConflict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a b", with("ab", server("c", alive, withTag("id", "bb"))))
		s.lead()
		advance(time.Minute)
		s.wantChanges("nothing is changed", "")
		const problem = `node ID "bb" is claimed by the servers "b" (10.0.0.98:8300) and "c" (10.0.0.99:8300)`
		if got := s.logged(problem); got != 1 {
			t.Errorf("it was logged %d times, want once", got)
		}
		s.members(live("ab")...)
		advance(checkInterval)
		s.members(with("ab", server("c", alive, withTag("id", "bb")))...)
		advance(checkInterval)
		if got := s.logged(problem); got != 2 {
			t.Errorf("it was logged %d times, want twice", got)
		}
	})
}

// TestChangesOfClients checks that the other servers are polled at the usual times
// while a thousand client agents join.
func TestChangesOfClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a b", live("ab"))
		s.lead()
		s.set(func() { s.asked = 0 })
		for i := range 1000 {
			s.membersChanged(messages.Joined, server("n", alive, withTag("role", "node"), withTag("id", fmt.Sprint(i))))
			advance(10 * time.Millisecond)
		}
		if got := s.timesAsked(); got != 5 {
			t.Errorf("in 10 s the other server was polled %d times, want 5", got)
		}
	})
}

// TestSettings checks that the settings of the replicated state apply as soon as they
// exist.
func TestSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a b c", live("abcd"))
		s.lead()
		s.wantChanges("by default it has to be stable for 10 s", "d-")
		s.configure(wire.AutopilotConfig{ServerStabilizationTime: time.Millisecond})
		advance(checkInterval)
		s.wantChanges("and now for a millisecond", "d")
	})
}

// TestEmptyPool checks that an incomplete pool causes no changes.
func TestEmptyPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a b c d", nil)
		s.lead()
		advance(time.Hour)
		s.wantChanges("the pool does not even have the leader", "")
	})
}

// TestPollOfAnEmptyLog checks the answers of a server of Consul with an empty log. It
// does not answer which peer set it has. It has none and may be added.
func TestPollOfAnEmptyLog(t *testing.T) {
	silent, stuck := wire.RemoteError("No cluster leader"), errors.New("i/o timeout")
	cfg := Config{
		NodeID: "a", Status: &messages.Published[messages.RaftStatus]{},
		Stats: func(_ context.Context, address string) (*wire.RaftStats, error) {
			switch address {
			case homeAddr("b").String():
				return &wire.RaftStats{LastContact: "never"}, nil
			case homeAddr("s").String():
				return nil, stuck
			default:
				return &wire.RaftStats{LastTerm: 2, LastIndex: 9, LastContact: "0"}, nil
			}
		},
		PeersOf: func(context.Context, messages.Server) ([]messages.RaftServer, error) { return nil, silent },
	}
	r := pollServers(t.Context(), cfg, []messages.Server{{ID: "blank", Addr: homeAddr("b")}, {ID: "written"}, {ID: "stuck", Addr: homeAddr("s")}}, nil)
	for id, want := range map[string]error{"blank": nil, "written": silent, "stuck": silent} {
		if got, asked := r.newcomerPeers[id]; !asked || !errors.Is(got.err, want) {
			t.Errorf("%s: %v, want %v", id, got.err, want)
		}
	}
}

// TestPollWithoutLeader checks which silent newcomers are taken for a Consul server that waits for a leader.
func TestPollWithoutLeader(t *testing.T) {
	cfg := Config{
		NodeID: "a", Status: &messages.Published[messages.RaftStatus]{},
		Stats: func(_ context.Context, address string) (*wire.RaftStats, error) {
			if address == homeAddr("l").String() {
				return &wire.RaftStats{LastTerm: 2, LastIndex: 9, LastContact: "1s"}, nil
			}
			return &wire.RaftStats{LastTerm: 2, LastIndex: 9, LastContact: "never"}, nil
		},
		PeersOf: func(context.Context, messages.Server) ([]messages.RaftServer, error) {
			return nil, context.DeadlineExceeded
		},
	}
	servers := []messages.Server{{ID: "restarted", Consul: true}, {ID: "led", Consul: true, Addr: homeAddr("l")}, {ID: "bootstraps", Consul: true, Bootstrap: true}, {ID: "ours"}}
	answers := pollServers(t.Context(), cfg, servers, nil).newcomerPeers
	for _, s := range servers {
		if got := answers[s.ID].needsLeader; got != (s.ID == "restarted") {
			t.Errorf("%s: needsLeader = %t", s.ID, got)
		}
	}
}

// TestCheckServers requests the health between two periodic polls.
func TestCheckServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newHarness(t, "a b c", live("abc"))
		check := func() (*wire.AutopilotState, error) {
			return ask.Do(t.Context(), s.autopilot, &messages.CheckServers{})
		}
		if _, err := check(); !errors.Is(err, messages.ErrNotLeader) {
			t.Errorf("on a follower: %v", err)
		}
		s.lead()
		if state, err := check(); err != nil || !state.Healthy || state.FailureTolerance != 1 {
			t.Errorf("with all servers running: %+v, %v", state, err)
		}

		s.set(func() { s.reports["b"] = stats{err: errors.New("connection refused")} })
		if state, err := check(); err != nil || state.Healthy || state.FailureTolerance != 0 {
			t.Errorf("right after b has stopped: %+v, %v", state, err)
		}

		// A poll that c answered before it stopped is still waiting for b.
		s.set(func() { s.reports["b"] = stats{err: context.DeadlineExceeded} })
		s.autopilot.Tell(&messages.CheckServers{})
		synctest.Wait()
		s.set(func() { s.reports["c"] = stats{err: errors.New("connection refused")} })
		if state, err := check(); err != nil || state.Servers["cc"].Health.Healthy {
			t.Errorf("right after c has stopped: %+v, %v", state, err)
		}

		s.members(with("bc", server("a", leaving))...)
		if _, err := check(); !errors.Is(err, messages.ErrNotLeader) {
			t.Errorf("on a leader that is leaving: %v", err)
		}
	})
}
