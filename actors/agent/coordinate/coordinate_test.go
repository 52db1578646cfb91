package coordinate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/serf/coordinate"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// somewhere returns a valid coordinate.
func somewhere() *coordinate.Coordinate { return coordinate.NewCoordinate(coordinate.DefaultConfig()) }

func TestInterval(t *testing.T) {
	for members, want := range map[int]time.Duration{0: 15 * time.Second, 1: 15 * time.Second, 960: 15 * time.Second, 6400: 100 * time.Second} {
		if got := interval(members, DefaultRateTarget, DefaultIntervalMin); got != want {
			t.Errorf("with %d members: %v, want %v", members, got, want)
		}
	}
}

func TestBatch(t *testing.T) {
	b := newBatch(3)
	first, newest := &wire.Coordinate{Node: "b", Coord: somewhere()}, &wire.Coordinate{Node: "b", Coord: somewhere()}
	for i, c := range []*wire.Coordinate{first, newest, {Node: "b", Segment: "edge"}, {Node: "a"}} {
		if !b.add(c) {
			t.Errorf("update %d was refused", i)
		}
	}
	if b.add(&wire.Coordinate{Node: "c"}) || !b.add(newest) {
		t.Error("a fourth key was accepted, or a known one was refused")
	}
	chunks, dropped := b.take(2)
	var got []string
	for _, chunk := range chunks {
		line := ""
		for _, c := range chunk {
			line += c.Node + c.Segment + " "
		}
		got = append(got, line)
	}
	if !slices.Equal(got, []string{"a b ", "bedge "}) || chunks[0][1] != newest || dropped != 1 || !b.empty() {
		t.Errorf("took %q, %d dropped", got, dropped)
	}
	if chunks, dropped := b.take(2); len(chunks) > 0 || dropped > 0 {
		t.Errorf("then %v, %d", chunks, dropped)
	}
}

// fixture is a coordinate actor that records what it sends and writes.
type fixture struct {
	addr ask.Address[messages.Coordinate]
	lan  messages.Published[messages.PoolView]

	mu      sync.Mutex
	sent    []time.Time
	written []string // one for each log entry: the number of its updates, and the node of the first
	err     error
}

func newFixture(t *testing.T, tweak func(*Config)) *fixture {
	s, sys := &fixture{}, actortest.System(t)
	s.lan.Publish(&messages.PoolView{Local: "n", Members: make([]messages.Member, 3), Coordinate: func(string) *coordinate.Coordinate { return somewhere() }})
	cfg := Config{
		Logger: zap.NewNop(), NodeName: "n", Datacenter: "dc1", LAN: &s.lan,
		Send: func(_ context.Context, args *wire.CoordinateUpdateRequest) error {
			if args.Node != "n" || args.Datacenter != "dc1" || args.Coord == nil {
				t.Errorf("sent %+v", args)
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			s.sent = append(s.sent, time.Now())
			return s.err
		},
		Raft: actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
			msg, ok := ctx.Message().(*messages.ApplyEntry)
			if !ok {
				return false
			}
			var all wire.Coordinates
			if err := wire.Decode(msg.Entry[1:], len(msg.Entry), &all); err != nil || wire.MessageType(msg.Entry[0]) != wire.CoordinateBatchUpdateType {
				t.Errorf("an entry of type %d: %v", msg.Entry[0], err)
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			s.written = append(s.written, fmt.Sprintf("%d %s", len(all), all[0].Node))
			msg.Settle(messages.Applied{}, s.err)
			return true
		}).Address[messages.Raft](sys),
	}
	if tweak != nil {
		tweak(&cfg)
	}
	s.addr = actortest.Spawn[messages.Coordinate](t, sys, New(cfg), Name)
	synctest.Wait()
	return s
}

// takeResults returns the log entries written and the times of the updates sent since the
// last call.
func (s *fixture) takeResults() (written []string, sent []time.Time) {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	written, sent = s.written, s.sent
	s.written, s.sent = nil, nil
	return written, sent
}

func (s *fixture) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
}

func (s *fixture) update(t *testing.T, node string) error {
	_, err := ask.Do(t.Context(), s.addr, &messages.UpdateCoordinate{Coordinate: &wire.Coordinate{Node: node, Coord: somewhere()}})
	return err
}

// TestSends: the agent keeps sending its coordinate, also after failures, and less often
// in a larger pool.
func TestSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t, nil)
		time.Sleep(10 * time.Minute)
		_, sent := s.takeResults()
		if n := len(sent); n < 20 || n > 40 {
			t.Errorf("sent %d times in ten minutes, want one in 15 to 30 s", n)
		}
		s.fail(errors.New("no leader"))
		time.Sleep(time.Minute)
		if _, sent := s.takeResults(); len(sent) < 2 {
			t.Error("it stopped sending after a failure")
		}
		s.lan.Publish(&messages.PoolView{Local: "n", Members: make([]messages.Member, 64*600), Coordinate: s.lan.Load().Coordinate})
		time.Sleep(time.Minute)
		s.takeResults()
		time.Sleep(time.Hour)
		if _, sent := s.takeResults(); len(sent) < 3 || len(sent) > 6 {
			t.Errorf("sent %d times in an hour with 38400 members, want one in 10 to 20 min", len(sent))
		}
	})
}

// TestSendsNothing: without Send, or as long as the pool has no coordinate, nothing is
// sent.
func TestSendsNothing(t *testing.T) {
	for name, tweak := range map[string]func(*Config){
		"disabled": func(cfg *Config) { cfg.Send = nil },
		"unknown":  func(cfg *Config) { cfg.LAN = &messages.Published[messages.PoolView]{} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newFixture(t, tweak)
				time.Sleep(10 * time.Minute)
				if _, sent := s.takeResults(); len(sent) > 0 {
					t.Errorf("sent %d times", len(sent))
				}
			})
		})
	}
}

// TestBatches: updates that arrive within a period are written together, in chunks, and
// those beyond the limit are refused.
func TestBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t, func(cfg *Config) { cfg.BatchSize, cfg.MaxBatches, cfg.Send = 2, 2, nil })
		for i := range 4 {
			if err := s.update(t, fmt.Sprint(i)); err != nil {
				t.Error(err)
			}
		}
		if err := s.update(t, "5"); !errors.Is(err, messages.ErrOverloaded) {
			t.Errorf("an update beyond the limit: %v", err)
		}
		if written, _ := s.takeResults(); len(written) > 0 {
			t.Errorf("written before the period has passed: %v", written)
		}
		time.Sleep(DefaultPeriod)
		if written, _ := s.takeResults(); !slices.Equal(written, []string{"2 0", "2 2"}) {
			t.Errorf("after a period: %v", written)
		}
		time.Sleep(time.Minute)
		if written, _ := s.takeResults(); len(written) > 0 {
			t.Errorf("written without updates: %v", written)
		}
		s.fail(messages.ErrNotLeader)
		if err := s.update(t, "lost"); err != nil {
			t.Error(err)
		}
		time.Sleep(DefaultPeriod)
		s.takeResults()
		s.fail(nil)
		if err := s.update(t, "next"); err != nil {
			t.Error(err)
		}
		time.Sleep(DefaultPeriod)
		if written, _ := s.takeResults(); !slices.Equal(written, []string{"1 next"}) {
			t.Errorf("after a failed flush: %v", written)
		}
	})
}

// TestRestart: a panic loses only the collected updates.
func TestRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t, func(cfg *Config) { cfg.Send = nil })
		if err := s.update(t, "a"); err != nil {
			t.Error(err)
		}
		s.addr.Tell((*messages.UpdateCoordinate)(nil)) // a broken invariant: the actor panics
		time.Sleep(time.Minute)
		if err := s.update(t, "b"); err != nil {
			t.Error(err)
		}
		time.Sleep(DefaultPeriod)
		if written, _ := s.takeResults(); !slices.Equal(written, []string{"1 b"}) {
			t.Errorf("written %v", written)
		}
	})
}
