package supervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
)

// fakeRole is a server whose transfers always fail, so it stays the leader.
type fakeRole struct {
	leads, restores bool
	needed          error
	handOvers       atomic.Int64
}

func (f *fakeRole) restoring() bool   { return f.restores }
func (f *fakeRole) canHandOver() bool { return f.leads }
func (f *fakeRole) mayExit(int) error { return f.needed }
func (f *fakeRole) handOver() error {
	f.handOvers.Add(1)
	return errors.New("no successor")
}

// startWith starts the actors "a" and b. When the test ends, it stops them and lets every hang run out.
func (w *testTree) startWith(b child) *Agent {
	a, err := w.start(child{name: "a", policy: oneForOne, produce: testActor{}.produce}, b)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() {
		a.Stop()
		time.Sleep(time.Hour)
	})
	w.events()
	return a
}

func TestHang(t *testing.T) {
	const long = 10 * time.Minute
	resumes := []string{"hung b", "resumed b"}
	exits := []string{"hung b", "lost b", "stopping b", "overdue b", "stopping a", "stopped a", "ended"}
	for name, tt := range map[string]struct {
		policy    hangPolicy
		server    *fakeRole
		each      time.Duration
		more      int // messages after the first
		want      []string
		handOvers int64
	}{
		"long_mailbox":      {each: 9 * time.Second, more: 60},
		"temporary":         {each: 40 * time.Second, want: resumes},
		"twice":             {each: 40 * time.Second, more: 1, want: slices.Concat(resumes, resumes)},
		"client_agent":      {each: long, want: exits},
		"only_reported":     {each: long, policy: reportHang, want: resumes},
		"follower":          {each: long, policy: handOverOnHang, server: &fakeRole{}, want: exits},
		"leader_duty":       {each: long, policy: handOverOnHang, server: &fakeRole{leads: true}, want: exits, handOvers: maxHandOvers},
		"no_leader_duty":    {each: long, server: &fakeRole{leads: true}, want: exits},
		"needed_for_quorum": {each: long, server: &fakeRole{needed: errors.New("quorum")}, want: resumes},
		"restoring":         {each: long, policy: handOverOnHang, server: &fakeRole{leads: true, restores: true}, want: resumes},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTestTree(t)
				if tt.server != nil {
					w.server = tt.server
				}
				a := w.startWith(child{name: "b", policy: oneForOne, produce: testActor{}.produce, onHang: tt.policy})
				for range tt.more + 1 {
					w.at("b").Tell(&hang{tt.each})
				}
				select {
				case <-a.Done():
					if err := fmt.Sprint(a.Err()); !strings.Contains(err, "b cannot continue: stuck in *supervisor.hang since") {
						t.Errorf("the agent ended with %q", err)
					}
				case <-time.After(2 * long):
				}
				if got := w.events(); !slices.Equal(got, tt.want) {
					t.Errorf("events %q, want %q", got, tt.want)
				}
				if tt.server != nil && tt.server.handOvers.Load() != tt.handOvers {
					t.Errorf("%d transfers, want %d", tt.server.handOvers.Load(), tt.handOvers)
				}
			})
		})
	}
}

// TestLateSamples delivers samples as a process without CPU time gets them.
func TestLateSamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, role := newTestTree(t), &fakeRole{leads: true}
		w.server = role
		a := w.startWith(child{name: "b", produce: testActor{}.produce, onHang: handOverOnHang})
		w.at("b").Tell(&hang{time.Minute})
		for range 10 * exitAt {
			a.root.Unchecked[any]().Tell(&sampleDue{time.Now().Add(-time.Second)})
			synctest.Wait()
		}
		if got := w.events(); !slices.Equal(got, []string{"hung b"}) || role.handOvers.Load() != 0 {
			t.Errorf("events %q and %d transfers, want only a report", got, role.handOvers.Load())
		}
	})
}

func TestHungChildIsListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, shared := newTestTree(t), new(activity)
		parent := actor.ReceiveFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*actor.Started); ok {
				pid, _ := ctx.SpawnNamed(actor.PropsFromProducer(guarded(testActor{}.produce, zap.NewNop(), shared)), "web")
				ctx.Send(pid, &hang{time.Minute})
				ctx.Request(ctx.Parent(), &messages.Ready{})
			}
		})
		a := w.startWith(child{name: "b", produce: func() actor.Actor { return parent }, activity: shared})
		time.Sleep(15 * time.Second)
		all, err := a.Actors(t.Context())
		const want = "stuck in *supervisor.hang since 2000-01-01T00:00:01Z (child web)"
		if err != nil || all[0].State != messages.ActorRunning || all[1].State != messages.ActorHung || all[1].LastFailure != want {
			t.Errorf("Actors = %+v, %v", all, err)
		}
	})
}

func TestHungMailboxIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestTree(t)
		w.startWith(child{name: "b", produce: testActor{}.produce})
		w.at("b").Tell(&hang{20 * time.Second})
		for range maxHungMailbox {
			w.at("b").Tell(&echo{})
		}
		for _, want := range []error{messages.ErrUnavailable, nil} {
			time.Sleep(15 * time.Second)
			if _, err := ask.Do(t.Context(), w.at("b"), &echo{}); !errors.Is(err, want) {
				t.Errorf("the request returned %v, want %v", err, want)
			}
		}
	})
}

func TestMayExit(t *testing.T) {
	for name, tt := range map[string]struct {
		voters, leader, down string // one letter for each server; this one is b
		turn                 int
		want                 bool
	}{
		"only_server":      {voters: "b", leader: "b", turn: 9},
		"one_of_two":       {voters: "ab", leader: "b", turn: 9},
		"unknown_peers":    {turn: 9},
		"leader_first":     {voters: "abc", leader: "b", want: true},
		"follower_waits":   {voters: "abc", leader: "c", turn: 1},
		"follower_in_turn": {voters: "abc", leader: "c", turn: 2, want: true},
		"another_is_down":  {voters: "abc", leader: "b", down: "a", turn: 9},
		"non_voter":        {voters: "a", leader: "a", turn: 9, want: true},
	} {
		peers := []messages.RaftServer{{ID: "replica", Address: "replica"}}
		for _, id := range tt.voters {
			peers = append(peers, messages.RaftServer{ID: string(id), Address: string(id), Voter: true})
		}
		role := raftRole{id: "b", status: new(messages.Published[messages.RaftStatus])}
		responds := func(p messages.RaftServer) bool { return p.ID != role.id && p.ID != tt.down }
		role.status.Publish(&messages.RaftStatus{
			LeaderID: tt.leader, Peers: func() []messages.RaftServer { return peers },
			PollVoters: func(context.Context) messages.Quorum { return messages.QuorumOf(peers, responds) },
		})
		if err := role.mayExit(tt.turn); (err == nil) != tt.want {
			t.Errorf("%s: mayExit = %v", name, err)
		}
		if got := role.canHandOver(); got != (tt.leader == "b" && name != "only_server") {
			t.Errorf("%s: canHandOver = %t", name, got)
		}
	}
}
