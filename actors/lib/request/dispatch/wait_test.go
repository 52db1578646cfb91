package dispatch_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/querycache"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	errBroken     = &dispatch.Unsent{Err: io.EOF}
	errLeaderless = wire.RemoteError(messages.ErrNoLeader.Error())
)

// forwarder is a kind of agent that forwards a blocking query.
type forwarder struct {
	client bool
	dc     string
	outage error // its error if it reaches no server
}

var forwarders = map[string]forwarder{
	"follower":   {false, "dc1", messages.ErrNoLeader},
	"client":     {true, "dc1", messages.ErrNoLeader},
	"datacenter": {false, "dc2", dispatch.ErrUnavailable},
}

// use publishes the servers with these numbers. The first one leads.
func (f forwarder) use(c *callingAgent, numbers ...int) {
	var servers []messages.Server
	for _, n := range numbers {
		servers = append(servers, serverAt(f.dc, fmt.Sprintf("10.0.0.%d:8300", n)))
	}
	c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{f.dc: servers}})
	c.status.Publish(&messages.RaftStatus{State: messages.Follower, LeaderID: "leader", LeaderAddr: servers[0].Addr.String()})
}

func blockingGet(dc string) *wire.KeyRequest {
	return &wire.KeyRequest{Datacenter: dc, Key: "k", QueryOptions: wire.QueryOptions{MinQueryIndex: 7, MaxQueryTime: 5 * time.Minute}}
}

func (c *callingAgent) timedGet(ctx context.Context, args *wire.KeyRequest) (time.Duration, error) {
	began := time.Now()
	err := dispatch.Read(ctx, c.inv.As(anonymous), endpoint.KVGet, args, new(wire.IndexedDirEntries))
	return time.Since(began), err
}

// TestBlockingSurvivesChanges takes a query's server away every 20 s. The query must end without an error when its wait does.
func TestBlockingSurvivesChanges(t *testing.T) {
	for name, tt := range map[string]struct {
		err error         // nil: the server hangs
		gap time.Duration // until the next server accepts connections
	}{
		"killed":      {errBroken, 3 * time.Second},
		"stopped":     {wire.RemoteError(messages.ErrLeaving.Error()), 3 * time.Second},
		"hung":        {},
		"partitioned": {err: errLeaderless},
	} {
		for kind, f := range forwarders {
			if kind == "follower" && name == "partitioned" { // the leader's response is final
				continue
			}
			t.Run(kind+"_"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, args, server, downUntil := newCallingAgent(f.client), blockingGet(f.dc), 1, time.Now()
					f.use(c, server)
					c.answer = func(ctx context.Context, address string, _ any) error {
						if time.Now().Before(downUntil) || address != fmt.Sprintf("10.0.0.%d:8300", server) {
							return errBroken
						}
						dispatch.Connected(ctx)
						if args.MaxQueryTime < 30*time.Second {
							time.Sleep(args.MaxQueryTime)
							return nil
						}
						time.Sleep(20 * time.Second)
						server, downUntil = server+1, time.Now().Add(tt.gap)
						f.use(c, server)
						if tt.err != nil {
							return tt.err
						}
						<-ctx.Done()
						return context.Cause(ctx)
					}
					took, err := c.timedGet(t.Context(), args)
					if err != nil || took != 5*time.Minute {
						t.Errorf("%v after %v, at server %d", err, took, server)
					}
				})
			})
		}
	}
}

// TestBlockingFailsInOutage lets a query wait for a minute at two servers. All later calls fail, and must not count as normal waiting.
func TestBlockingFailsInOutage(t *testing.T) {
	for name, tt := range map[string]struct {
		connects bool
		delay    time.Duration
		err      error
		within   time.Duration
	}{
		"refused":        {false, 0, errBroken, 7 * time.Second},
		"dial_timeout":   {false, 2 * time.Second, errBroken, 17 * time.Second},
		"closed":         {true, 10 * time.Millisecond, errBroken, 8 * time.Second},
		"slow_rejection": {true, time.Second, wire.RemoteError(messages.ErrNotLeader.Error()), 12 * time.Second},
		"no_leader":      {true, 7 * time.Second, errLeaderless, 8 * time.Second},
		"never_responds": {true, time.Second, errBroken, 4*time.Minute + 15*time.Second}, // until the wait has ended
	} {
		for kind, f := range forwarders {
			t.Run(kind+"_"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newCallingAgent(f.client)
					f.use(c, 1, 2)
					c.answer = func(ctx context.Context, _ string, _ any) error {
						if len(c.called) <= 2 {
							dispatch.Connected(ctx)
							time.Sleep(30 * time.Second)
							return errBroken
						}
						if tt.connects {
							dispatch.Connected(ctx)
						}
						time.Sleep(tt.delay)
						return tt.err
					}
					took, err := c.timedGet(t.Context(), blockingGet(f.dc))
					held := took - time.Minute
					if !errors.Is(err, f.outage) && !errors.Is(err, errLeaderless) || held < 7*time.Second || held > tt.within+100*time.Millisecond {
						t.Errorf("%v after an outage of %v", err, held)
					}
				})
			})
		}
	}
}

// TestBlockingSurvivesOwnElections deposes and re-elects the server at which a query waits. The query's index is ahead, so that a
// write wakes it without ending it.
func TestBlockingSurvivesOwnElections(t *testing.T) {
	for name, parks := range map[string]bool{"goroutine": false, "parked": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServerWith(t, func(q *querycache.Query) { go q.Follow(t.Context()) })
				s.lead()
				args, reply, began := blockingGet("dc1"), new(wire.IndexedDirEntries), time.Now()
				args.MinQueryIndex = 100
				done := make(chan error, 1)
				go func() {
					if !parks {
						done <- dispatch.Read(t.Context(), s.inv.As(anonymous), endpoint.KVGet, args, reply)
						return
					}
					outcome, err := s.inv.As(anonymous).AnswerForAgent(t.Context(), &endpoint.KVGet, args, reply)
					for outcome.Parked != nil {
						woken := make(chan struct{})
						outcome.Parked.Sleep(t.Context(), func() { close(woken) })
						<-woken
						outcome, err = outcome.Parked.Continue(t.Context())
					}
					done <- err
				}()
				for i := range byte(5) {
					time.Sleep(20 * time.Second)
					synctest.Wait()
					s.follow()
					entry, _ := wire.Encode(wire.KVSRequestType, &wire.KVSRequest{Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k", Value: []byte{i}}})
					s.apply(entry)
					time.Sleep(3 * time.Second)
					s.lead()
				}
				err := <-done
				if took := time.Since(began); err != nil || took < 5*time.Minute || took > 320*time.Second {
					t.Errorf("%v after %v", err, took)
				}
			})
		})
	}
}

// TestStoppingServerSendsQueryElsewhere stops a server while it forwards a client agent's query.
func TestStoppingServerSendsQueryElsewhere(t *testing.T) {
	for _, kind := range []string{"follower", "datacenter"} {
		synctest.Test(t, func(t *testing.T) {
			c, f := newCallingAgent(false), forwarders[kind]
			f.use(c, 1, 2)
			ctx, drain := context.WithCancelCause(t.Context())
			defer drain(nil)
			c.answer = func(ctx context.Context, _ string, _ any) error {
				drain(messages.ErrLeaving)
				return context.Cause(ctx)
			}
			_, err := c.inv.As(anonymous).AnswerForAgent(ctx, &endpoint.KVGet, blockingGet(f.dc), new(wire.IndexedDirEntries))
			if err == nil || !errors.Is(wire.RemoteError(err.Error()), messages.ErrLeaving) {
				t.Errorf("%s: %v, want an error after which the agent calls another server", kind, err)
			}
		})
	}
}

// TestStoppingServerRejectsWhatItCannotFinish has a server whose raft actor has stopped, which it does before the RPC listener.
func TestStoppingServerRejectsWhatItCannotFinish(t *testing.T) {
	for name, tt := range map[string]struct {
		status          messages.RaftStatus
		stopping, write bool
		want            error
	}{
		"read without a leader":  {stopping: true, want: messages.ErrLeaving},
		"write without a leader": {stopping: true, write: true, want: messages.ErrLeaving},
		"read at the leader":     {status: messages.RaftStatus{State: messages.Leader, LeaderAddr: "self"}, stopping: true, want: messages.ErrLeaving},
		"read, not stopping":     {want: messages.ErrUnavailable},
		"write, not stopping":    {write: true, want: messages.ErrNoLeader},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCallingAgent(false)
			tt.status.Progress = func() messages.RaftProgress { return messages.RaftProgress{Stopping: tt.stopping} }
			c.status.Publish(&tt.status)
			var err error
			if tt.write {
				err = c.inv.As(anonymous).InvokeForAgent(t.Context(), &endpoint.KVApply, &wire.KVSRequest{}, new(bool))
			} else {
				err = c.inv.As(anonymous).InvokeForAgent(t.Context(), &endpoint.KVGet, &wire.KeyRequest{Key: "k"}, new(wire.IndexedDirEntries))
			}
			if !errors.Is(err, tt.want) || errors.Is(err, messages.ErrLeaving) != tt.stopping {
				t.Errorf("%s: %v, want %v", name, err, tt.want)
			}
		})
	}
}

// TestStoppingServerServesStaleReads has an outage's last server, whose leave can take many seconds.
func TestStoppingServerServesStaleReads(t *testing.T) {
	s := newServer(t)
	entry, _ := wire.Encode(wire.KVSRequestType, &wire.KVSRequest{Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k"}})
	s.apply(entry)
	s.status.Publish(&messages.RaftStatus{State: messages.Candidate, Progress: func() messages.RaftProgress { return messages.RaftProgress{Stopping: true} }})
	args := &wire.KeyRequest{Key: "k"}
	args.AllowStale = true
	var reply wire.IndexedDirEntries
	if err := s.inv.As(anonymous).InvokeForAgent(t.Context(), &endpoint.KVGet, args, &reply); err != nil || len(reply.Entries) != 1 {
		t.Errorf("got %v, %v", reply.Entries, err)
	}
}

// TestForwardedTransferOutlastsItsLeader has a deposed leader that needs 20 s to respond.
func TestForwardedTransferOutlastsItsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCallingAgent(false)
		c.status.Publish(&messages.RaftStatus{State: messages.Follower, LeaderID: "old", LeaderAddr: "10.0.0.1:8300"})
		c.answer = func(ctx context.Context, _ string, _ any) error {
			c.status.Publish(&messages.RaftStatus{State: messages.Follower, LeaderID: "new", LeaderAddr: "10.0.0.2:8300"})
			time.Sleep(20 * time.Second)
			return context.Cause(ctx)
		}
		err := dispatch.Do(t.Context(), c.inv.As(anonymous), dispatch.TransferLeader, &wire.TransferLeaderRequest{}, new(struct{}))
		if err != nil {
			t.Error(err)
		}
	})
}
