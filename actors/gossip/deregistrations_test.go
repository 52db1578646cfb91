package gossip

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

func TestDeregistrationAttempts(t *testing.T) {
	failure := errors.New("failure")
	for name, tt := range map[string]struct {
		health           string
		err              error
		members          string // after the first attempt
		forced, reported int
	}{
		"deregistered":   {wire.HealthCritical, nil, "", 1, 1},
		"already gone":   {"", nil, "", 1, 1},
		"not yet failed": {wire.HealthPassing, nil, "", deregisterTries, deregisterTries},
		"returned":       {wire.HealthPassing, nil, "a:", 1, 1},
		"no leader":      {"", failure, "", deregisterTries, deregisterTries},
		"failed write":   {wire.HealthCritical, failure, "", 1, deregisterTries},
	} {
		for forced, want := range map[bool]int{true: tt.forced, false: tt.reported} {
			q, pool, now, got := deregistrations{}, &messages.PoolView{}, time.Time{}, 0
			if forced {
				q.force("a", "", "", now)
			}
			for range 600 {
				if !forced {
					q.report([]string{"a"}, pool, now)
				}
				d := q.next(pool, now)
				if d != nil && !d.due.After(now) {
					q.tried(d, tt.health, tt.err, now)
					got, pool.Members = got+1, parseServers(tt.members)
				}
				now = now.Add(time.Second)
			}
			if got != want || len(q.queue) > 0 {
				t.Errorf("%s, forced %t: %d attempts, want %d; %d are queued", name, forced, got, want, len(q.queue))
			}
		}
	}
}

func TestDeregistrationQueue(t *testing.T) {
	q, pool, now := deregistrations{}, &messages.PoolView{Members: parseServers("known:")}, time.Time{}
	q.report([]string{"known", "a"}, pool, now)
	q.tried(q.next(pool, now), wire.HealthPassing, nil, now)
	q.force("b", "", "", now)
	running := q.next(pool, now)
	q.force("b", "", "", now)
	q.tried(running, wire.HealthPassing, nil, now)
	if len(q.queue) != 2 || q.queue[0].node != "b" || q.queue[0].tries != 0 {
		t.Errorf("%d entries, starting with %+v; want b's first attempt, and then a", len(q.queue), q.queue[0])
	}
	for i := range maxMissedLeaves {
		q.report([]string{fmt.Sprint(i)}, pool, now)
	}
	q.force("c", "", "", now)
	if len(q.queue) != maxMissedLeaves+2 {
		t.Errorf("%d entries, want %d reported and 2 forced ones", len(q.queue), maxMissedLeaves)
	}
}

func TestRepeatedForceLeaveDoesNotPostponeItsAttempt(t *testing.T) {
	q, start := deregistrations{}, time.Time{}
	q.force("a", "", "", start)
	q.force("a", "", "", start.Add(leaderGrace/2))
	if len(q.queue) != 1 || !q.queue[0].due.Equal(start.Add(leaderGrace)) {
		t.Errorf("%d entries, starting with %+v; want one that is due after %v", len(q.queue), q.queue[0], leaderGrace)
	}
}

// A server that stops without a leader keeps its vote, and a report of its leave must not take that away.
func TestOnlyAForceLeaveRemovesThePeer(t *testing.T) {
	failure := errors.New("no leader")
	for name, tt := range map[string]struct {
		forced bool
		err    error
		want   string
	}{
		"reported":      {false, nil, "deregister"},
		"forced":        {true, nil, "remove id, deregister"},
		"removal fails": {true, failure, "remove id, "}, // the catalog keeps the ID for the next attempt
	} {
		cfg, got := config("a"), ""
		cfg.RemovePeer = func(_ context.Context, _, id string, _ secret.Text) (bool, error) {
			got += "remove " + id + ", "
			return false, tt.err
		}
		cfg.Deregister = func(context.Context, string, secret.Text) (string, error) {
			got += "deregister"
			return wire.HealthCritical, nil
		}
		_, err := cfg.deregisterNode(&bridge{}, deregistration{node: "b", serverID: "id", forced: tt.forced})
		if got != tt.want || !errors.Is(err, tt.err) {
			t.Errorf("%s: got %q and %v, want %q and %v", name, got, err, tt.want, tt.err)
		}
	}
}

// reusableNetwork survives a restart of the actor.
type reusableNetwork struct{ *memTransport }

func (reusableNetwork) Shutdown() error { return nil }

func TestForceLeaveStopsReadingTheCatalog(t *testing.T) {
	for name, tt := range map[string]struct {
		health string
		then   func(*agent, *testing.T) // after the first attempt
		want   int64
	}{
		"already_gone":  {"", func(*agent, *testing.T) {}, 1},
		"stop":          {wire.HealthPassing, (*agent).kill, 1},
		"actor_restart": {wire.HealthPassing, (*agent).crash, deregisterTries},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
				var reads atomic.Int64
				cfg := configOn(reusableNetwork{at[0]}, "c", "node")
				cfg.Deregister = func(context.Context, string, secret.Text) (string, error) {
					reads.Add(1)
					return tt.health, nil
				}
				c, old := start(t, cfg), start(t, configOn(at[1], "old", "node", at[0]))
				c.awaitChange(t, messages.Joined, "old")
				old.kill(t)
				time.Sleep(time.Minute)
				if _, err := do(t, c, &messages.ForceLeave{Node: "old"}); err != nil {
					t.Fatal(err)
				}
				time.Sleep(2 * leaderGrace)
				tt.then(c, t)
				time.Sleep(5 * time.Minute)
				synctest.Wait()
				if got := reads.Load(); got != tt.want {
					t.Errorf("%d reads, want %d", got, tt.want)
				}
			})
		})
	}
}
