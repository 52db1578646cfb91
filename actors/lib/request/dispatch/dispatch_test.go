package dispatch_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// anonymous is the caller in these tests.
var anonymous = acl.Token("")

// server is an Invoker over a store, with a probe in place of the raft actor. The probe applies
// each entry at once. The test decides whether the server leads.
type server struct {
	store    *state.Store
	status   messages.Published[messages.RaftStatus]
	inv      *dispatch.Invoker
	index    uint64
	confirms int

	autopilot messages.Published[wire.AutopilotState]

	held          func(*messages.ApplyEntry) // gets the entries instead of the store; optional
	beforeConfirm func()                     // runs before the probe confirms the leader; optional
}

func newServer(t *testing.T) *server { return newServerWith(t, nil) }

// newServerWith returns a server that shares answers, unless follow is nil.
func newServerWith(t *testing.T, follow func(*querycache.Query)) *server {
	return newConfiguredServer(t, func(cfg *dispatch.Config) { cfg.Follow = follow })
}

func newConfiguredServer(t *testing.T, configure func(*dispatch.Config)) *server {
	s := &server{store: state.NewStore(), index: 1}
	sys := actortest.System(t)
	raft := actortest.NewProbeFunc(t, sys, "raft", func(ctx actor.Context) bool {
		switch msg := ctx.Message().(type) {
		case *messages.ConfirmLeader:
			if s.confirms++; s.beforeConfirm != nil {
				s.beforeConfirm()
			}
			if !s.status.Load().Leads() {
				msg.Refuse(messages.ErrNotLeader)
			} else {
				msg.Answer(messages.ReadIndex{Index: s.index})
			}
		case *messages.AwaitEntries:
			msg.Answer(messages.Unit{})
		case *messages.ApplyEntry:
			if s.held != nil {
				s.held(msg)
				return true
			}
			msg.Answer(s.apply(msg.Entry))
		}
		return true
	})
	cfg := dispatch.Config{Features: operations.WithoutActors(), Datacenter: "dc1", View: s.store.View, Status: &s.status, Raft: raft.Address[messages.Raft](sys), Autopilot: &s.autopilot}
	configure(&cfg)
	s.inv = dispatch.New(cfg)
	return s
}

// writeEntry writes or deletes a config entry.
func (s *server) writeEntry(body []byte) messages.Applied {
	var req wire.ConfigEntryRequest
	if err := wire.Decode(body, 1<<20, &req); err != nil {
		panic(err)
	}
	s.index++
	done := false
	err := s.store.Update(s.index, time.Now(), func(tx *state.Tx) (err error) {
		done, err = tx.ConfigEntryApply(&req)
		return err
	})
	if err != nil {
		return messages.Applied{Index: s.index, Result: err}
	}
	return messages.Applied{Index: s.index, Result: done}
}

// apply applies the entries that these tests write: keys, transactions, config entries, and ends of sessions.
func (s *server) apply(entry []byte) messages.Applied {
	kind, body, err := wire.Split(entry)
	if err != nil {
		panic(err)
	}
	switch kind {
	case wire.SessionRequestType:
		return s.endSession(body)
	case wire.ConfigEntryRequestType:
		return s.writeEntry(body)
	case wire.TxnRequestType:
		return s.applyTxn(body)
	}
	var req wire.KVSRequest
	if err := wire.Decode(body, 1<<20, &req); err != nil {
		panic(err)
	}
	s.index++
	done := true
	err = s.store.Update(s.index, time.Now(), func(tx *state.Tx) (err error) {
		if req.Op == wire.KVLock {
			done, err = tx.KVSLock(&req.DirEnt)
			return err
		}
		tx.KVSSet(&req.DirEnt)
		return nil
	})
	if err != nil {
		return messages.Applied{Index: s.index, Result: err}
	}
	return messages.Applied{Index: s.index, Result: done}
}

func (s *server) endSession(body []byte) messages.Applied {
	var req wire.SessionRequest
	if err := wire.Decode(body, 1<<20, &req); err != nil {
		panic(err)
	}
	s.index++
	err := s.store.Update(s.index, time.Now(), func(tx *state.Tx) error { tx.SessionDestroy(req.Session.ID); return nil })
	if err != nil {
		panic(err)
	}
	return messages.Applied{Index: s.index}
}

func (s *server) lead() {
	s.status.Publish(&messages.RaftStatus{State: messages.Leader, LeaderID: "me", Ready: true})
}

func (s *server) follow() { s.status.Publish(&messages.RaftStatus{State: messages.Follower}) }

func (s *server) put(ctx context.Context, key, value string) error {
	var ok bool
	return dispatch.Write(ctx, s.inv.As(anonymous), endpoint.KVApply, &wire.KVSRequest{
		Op: wire.KVSet, DirEnt: wire.DirEntry{Key: key, Value: []byte(value)},
	}, &ok)
}

// get reads the key k.
func (s *server) get(ctx context.Context, opts wire.QueryOptions) (value string, meta wire.QueryMeta, err error) {
	var reply wire.IndexedDirEntries
	err = dispatch.Read(ctx, s.inv.As(anonymous), endpoint.KVGet, &wire.KeyRequest{Key: "k", QueryOptions: opts}, &reply)
	if len(reply.Entries) > 0 {
		value = string(reply.Entries[0].Value)
	}
	return value, reply.QueryMeta, err
}

func TestWriteThenRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.lead()
		if err := s.put(t.Context(), "k", "v"); err != nil {
			t.Fatal(err)
		}
		v, meta, err := s.get(t.Context(), wire.QueryOptions{})
		if v != "v" || err != nil || meta.Index != 2 || !meta.KnownLeader || meta.ConsistencyLevel != "leader" {
			t.Errorf("read %q, %+v, %v", v, meta, err)
		}
		if s.confirms != 1 {
			t.Errorf("leadership was confirmed %d times, want once", s.confirms)
		}
	})
}

// TestLeaderThatIsNotReady checks that a write waits until the leader is ready. Its state may be
// old before, and writes are checked against it.
func TestLeaderThatIsNotReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.status.Publish(&messages.RaftStatus{State: messages.Leader, LeaderID: "me"})
		time.AfterFunc(time.Second, s.lead)
		began := time.Now()
		if err := s.put(t.Context(), "k", "v"); err != nil || time.Since(began) < time.Second {
			t.Errorf("a write after %v: %v, want it held until the leader is ready", time.Since(began), err)
		}
	})
}

func TestStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.follow()
		stale := wire.QueryOptions{AllowStale: true}
		if _, _, err := s.get(t.Context(), stale); !errors.Is(err, messages.ErrNoLeader) {
			t.Errorf("without a state: err = %v, want %v", err, messages.ErrNoLeader)
		}
		s.store.Advance(1)
		s.status.Publish(&messages.RaftStatus{State: messages.Follower, Replaying: func() bool { return true }})
		if _, _, err := s.get(t.Context(), stale); !errors.Is(err, messages.ErrNoLeader) {
			t.Errorf("while the log is replayed: err = %v, want %v", err, messages.ErrNoLeader)
		}
		s.follow()
		if _, meta, err := s.get(t.Context(), stale); !errors.Is(err, endpoint.ErrNotFound) && err != nil || meta.KnownLeader {
			t.Errorf("without a leader: %+v, %v", meta, err)
		}
		if s.confirms != 0 {
			t.Error("a stale read had the leader confirmed")
		}
	})
}

func TestHold(t *testing.T) {
	tests := []struct {
		name  string
		after time.Duration // until there is a leader; 0 is never
		err   error
	}{
		{name: "until_a_leader_is_elected", after: 3 * time.Second},
		{name: "until_the_time_is_up", err: messages.ErrNoLeader},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer(t)
				s.follow()
				if tt.after > 0 {
					time.AfterFunc(tt.after, s.lead)
				}
				if err := s.put(t.Context(), "k", "v"); !errors.Is(err, tt.err) {
					t.Errorf("a write: err = %v, want %v", err, tt.err)
				}
				if tt.err == nil {
					return
				}
				if _, _, err := s.get(t.Context(), wire.QueryOptions{}); !errors.Is(err, tt.err) {
					t.Errorf("a read: err = %v, want %v", err, tt.err)
				}
			})
		})
	}
}

// TestHoldEndsWithContext checks that the error of a requester who gives up also says what was missing.
func TestHoldEndsWithContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.follow()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := s.put(ctx, "k", "v"); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, messages.ErrNoLeader) {
			t.Errorf("err = %v, want the deadline and the missing leader", err)
		}
	})
}

func TestBlocking(t *testing.T) {
	tests := []struct {
		name             string
		write            string // the key that is written after a second
		min              uint64
		wait             time.Duration
		want             string
		earliest, latest time.Duration // bounds on how long the read takes
	}{
		{name: "wakes_on_a_change", write: "k", min: 2, wait: time.Minute, want: "new", earliest: time.Second, latest: time.Second},
		{name: "is_not_woken_by_another_key", write: "other", min: 2, wait: time.Minute, want: "old", earliest: time.Minute, latest: 64 * time.Second},
		{name: "does_not_wait_if_the_index_is_old", write: "k", min: 1, wait: time.Minute, want: "old"},
		{name: "wait_is_capped", write: "other", min: 2, wait: time.Hour, want: "old", earliest: 600 * time.Second, latest: 638 * time.Second},
		{name: "wait_has_a_default", write: "other", min: 2, want: "old", earliest: 300 * time.Second, latest: 319 * time.Second},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer(t)
				s.lead()
				if err := s.put(t.Context(), "k", "old"); err != nil {
					t.Fatal(err)
				}
				time.AfterFunc(time.Second, func() {
					if err := s.put(t.Context(), tt.write, "new"); err != nil {
						t.Error(err)
					}
				})
				begin := time.Now()
				v, _, err := s.get(t.Context(), wire.QueryOptions{MinQueryIndex: tt.min, MaxQueryTime: tt.wait})
				took := time.Since(begin)
				if v != tt.want || err != nil || took < tt.earliest || took > tt.latest {
					t.Errorf("got %q, %v after %v; want %q between %v and %v", v, err, took, tt.want, tt.earliest, tt.latest)
				}
				time.Sleep(2 * time.Second) // let the write finish if the read did not wait for it
			})
		})
	}
}

// TestWriteOnOldState ends a session that the new leader does not know yet: it has not yet
// applied all writes that its predecessor acknowledged.
func TestWriteOnOldState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.lead()
		s.beforeConfirm = func() {
			s.index++
			if err := s.store.Update(s.index, time.Now(), func(tx *state.Tx) error {
				if err := tx.EnsureNode(&wire.Node{Node: "n", Address: "10.0.0.1"}); err != nil {
					return err
				}
				return tx.SessionCreate(&wire.Session{ID: "s", Node: "n"})
			}); err != nil {
				t.Error(err)
			}
		}
		var none string
		err := dispatch.Write(t.Context(), s.inv.As(anonymous), endpoint.SessionApply, &wire.SessionRequest{
			Op: wire.SessionDestroy, Session: wire.Session{ID: "s"},
		}, &none)
		if err != nil {
			t.Fatal(err)
		}
		if _, left := s.store.View().SessionGet(nil, "s"); left != nil {
			t.Error("the end of the session was acknowledged, but the session still exists")
		}
	})
}

func TestUnknownDatacenter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.lead()
		var reply wire.IndexedNodes
		err := dispatch.Read(t.Context(), s.inv.As(anonymous), endpoint.ListNodes, &wire.DCSpecificRequest{Datacenter: "mars"}, &reply)
		if !errors.Is(err, dispatch.ErrNoPath) {
			t.Errorf("err = %v, want %v", err, dispatch.ErrNoPath)
		}
	})
}
