package dispatch_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestParked has another agent wait for the key k for a minute. Each event happens once while the query sleeps, and once
// just before that.
func TestParked(t *testing.T) {
	write := func(key string) func(*server, func()) {
		return func(s *server, _ func()) {
			entry, _ := wire.Encode(wire.KVSRequestType, &wire.KVSRequest{Op: wire.KVSet, DirEnt: wire.DirEntry{Key: key, Value: []byte("new")}})
			s.apply(entry)
		}
	}
	for name, tt := range map[string]struct {
		event func(s *server, cancel func())
		want  string
		err   error
		late  bool // the query waits until its time is up
	}{
		"change":       {event: write("k"), want: "new"},
		"another_key":  {event: write("other"), want: "old", late: true},
		"context_ends": {event: func(_ *server, cancel func()) { cancel() }, want: "old"},
		"deposed":      {event: func(s *server, _ func()) { s.follow(); write("k")(s, nil) }, err: messages.ErrNoLeader},
	} {
		for when, asleep := range map[string]bool{"asleep": true, "before": false} {
			t.Run(name+"_"+when, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newServerWith(t, func(q *querycache.Query) { go q.Follow(t.Context()) })
					s.lead()
					ctx, cancel := context.WithCancel(t.Context())
					defer cancel()
					if err := s.put(ctx, "k", "old"); err != nil {
						t.Fatal(err)
					}
					began, reply := time.Now(), new(wire.IndexedDirEntries)
					args := &wire.KeyRequest{Key: "k", QueryOptions: wire.QueryOptions{MinQueryIndex: s.index, MaxQueryTime: time.Minute}}
					outcome, err := s.inv.As(anonymous).AnswerForAgent(ctx, &endpoint.KVGet, args, reply)
					if outcome.Parked == nil {
						t.Fatalf("the query is not parked: %v", err)
					}
					if asleep {
						time.AfterFunc(time.Second, func() { tt.event(s, cancel) })
					} else {
						tt.event(s, cancel)
						synctest.Wait()
					}
					for outcome.Parked != nil {
						woken := make(chan struct{})
						outcome.Parked.Sleep(ctx, func() { close(woken) })
						<-woken
						outcome, err = outcome.Parked.Continue(ctx)
					}
					late := time.Since(began) >= time.Minute
					if !errors.Is(err, tt.err) || late != tt.late || err == nil && (string(reply.Entries[0].Value) != tt.want || outcome.Shared == nil) {
						t.Errorf("%+v, %v after %v", reply.Entries, err, time.Since(began))
					}
					if n := len(s.inv.Answers().Waited()); n > 0 || s.inv.Waiting() != 0 {
						t.Errorf("%d subscriptions are left, and %d queries count as waiting", n, s.inv.Waiting())
					}
				})
			})
		}
	}
}
