package raft

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
)

// openIdle opens a node without a peer set. Its connections lead to a server that never responds.
func openIdle(t *testing.T) *node {
	n, err := open(Config{
		Logger: zap.NewNop(), Library: hclog.NewNullLogger(), NodeID: "a", Advertise: "127.0.0.1:1", FSM: &words{},
		Status: new(messages.Published[messages.RaftStatus]),
		Dial: func(context.Context, string) (net.Conn, error) {
			ours, theirs := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, theirs) }()
			return ours, nil
		},
	}.withDefaults(), func(any) {})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// A heartbeat can save a new term, and the library panics if the store is closed by then.
func TestStopWaitsForHeartbeat(t *testing.T) {
	n := openIdle(t)
	handling, release := make(chan struct{}), make(chan struct{})
	n.transport.SetHeartbeatHandler(func(raft.RPC) { close(handling); <-release })
	n.journal.running.Store(false) // as during the start, when a later term does not go through the main loop

	sender := raft.NewNetworkTransportWithLogger(newStream("127.0.0.1:2", func(context.Context, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		n.stream.deliver(theirs)
		return ours, nil
	}), 1, time.Minute, hclog.NewNullLogger())
	defer sender.Close()
	go func() {
		heartbeat := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{Addr: []byte("127.0.0.1:2")}, Term: 1}
		_ = sender.AppendEntries("a", "a"+routeSeparator+"127.0.0.1:1", heartbeat, new(raft.AppendEntriesResponse))
	}()
	<-handling

	stopped := make(chan struct{})
	go func() { n.stop(); close(stopped) }()
	await(t, "the stop waits for the heartbeat, or has ended", func() bool {
		select {
		case <-stopped:
			t.Error("the node closed its log during a heartbeat")
			return true
		default:
		}
		free := n.heartbeats.TryRLock()
		if free {
			n.heartbeats.RUnlock()
		}
		return !free
	})
	close(release)
	<-stopped
}

func TestTransferToHungServerTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := openIdle(t)
		defer n.stop()
		start := time.Now()
		err := n.transport.TimeoutNow("b", "127.0.0.1:2", &raft.TimeoutNowRequest{}, new(raft.TimeoutNowResponse))
		if waited, want := time.Since(start), n.electionTimeout(); !errors.Is(err, errSilent) || waited != want {
			t.Errorf("TimeoutNow = %v after %v, want %v after %v", err, waited, errSilent, want)
		}
	})
}

func TestLeaveWaitsForTransfer(t *testing.T) {
	for _, elected := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			status, replaced := new(messages.Published[messages.RaftStatus]), make(chan struct{})
			status.Publish(&messages.RaftStatus{Replaced: replaced})
			if elected {
				time.AfterFunc(pollTimeout/2, func() {
					status.Publish(&messages.RaftStatus{LeaderID: "b"})
					close(replaced)
				})
			}
			if got := newNode(Config{Logger: zap.NewNop(), Status: status}, nil).awaitLeader(); got != elected {
				t.Errorf("awaitLeader = %t, want %t", got, elected)
			}
		})
	}
}

// TestStopWaitsForPeerChange stops a leader immediately after it has appended a change. A library that stops between the commit and
// the state machine never reports the result, and the log would stay open.
func TestStopWaitsForPeerChange(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var slow atomic.Bool
		leader, _ := leaderOf(t, newCluster(t, func(c *Config) {
			overPipes(c)
			dial := c.Dial
			c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
				conn, err := dial(ctx, address)
				return slowWrites{conn, &slow}, err
			}
		})...)
		leader.leads()
		slow.Store(true)
		change := &messages.PutPeer{Server: messages.RaftServer{ID: "new", Address: "new:1"}}
		result := change.Expect()
		leader.addr.Tell(change)
		synctest.Wait()
		leader.stop()
		if err := (<-result).Err; err != nil {
			t.Errorf("the change: %v", err)
		}
	})
}

// slowWrites is a connection that delays each write while slow is set.
type slowWrites struct {
	net.Conn
	slow *atomic.Bool
}

func (c slowWrites) Write(b []byte) (int, error) {
	if c.slow.Load() {
		time.Sleep(50 * time.Millisecond)
	}
	return c.Conn.Write(b)
}

// lostFuture is the future of an entry that a stopped library has not handled.
type lostFuture struct{ ctx context.Context }

func (f lostFuture) Error() error {
	<-f.ctx.Done()
	return f.ctx.Err()
}

// A request can be between two queues when the stop fails the pending ones. Its caller may have no deadline.
func TestStopFailsRequestsBetweenQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		completing, submitting := newNode(Config{Logger: zap.NewNop()}, nil), newNode(Config{Logger: zap.NewNop()}, nil)
		entry, await := new(messages.ApplyEntry), new(messages.AwaitEntries)
		applied, awaited := entry.Expect(), await.Expect()

		close(completing.done)
		completing.pending <- &pending{future: lostFuture{t.Context()}, apply: entry}
		close(completing.pending)
		go completing.complete()

		close(submitting.done)
		submitting.enqueue(await, 0)
		close(submitting.requests)
		go submitting.submit()

		synctest.Wait()
		if len(applied) == 0 || !errors.Is((<-applied).Err, messages.ErrLeadershipLost) {
			t.Error("the entry without a result has not failed")
		}
		if len(awaited) == 0 || !errors.Is((<-awaited).Err, messages.ErrLeadershipLost) {
			t.Error("the request that was submitted late has not failed")
		}
	})
}
