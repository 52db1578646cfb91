package telemetry

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// server is an actor that reports to itself.
type server struct {
	ask.Address[messages.Telemetry]
	status       messages.Published[messages.RaftStatus]
	sent         atomic.Int64
	loseReceipts atomic.Bool
	unsupported  atomic.Bool
}

func startServer(t *testing.T) *server {
	s, self := new(server), new(atomic.Pointer[ask.Address[messages.Telemetry]])
	s.status.Publish(&messages.RaftStatus{State: messages.Leader, Term: 1})
	send := func(ctx context.Context, report *trafficrpc.Report, receipt *trafficrpc.Receipt) (err error) {
		if s.sent.Add(1); s.unsupported.Load() {
			return wire.RemoteError("rpc: can't find service Mesh.ReportTraffic")
		}
		*receipt, err = ask.Do(ctx, *self.Load(), &trafficrpc.StoreReport{Report: report, Verified: verifyAll(report, nil)})
		if s.loseReceipts.Load() {
			return errors.New("connection reset")
		}
		return err
	}
	address, parent := actortest.Parent[messages.Telemetry](t, actortest.System(t), New(Config{Logger: zap.NewNop(), NodeName: "n1", Datacenter: "dc1", Status: &s.status, Send: send}), Name)
	actortest.AwaitReady(t, parent)
	s.Address = address
	self.Store(&address)
	return s
}

// report sends a report of web's proxy every second, and returns how many reports the actor has sent meanwhile.
func (s *server) report(seconds int, samples ...telemetry.Sample) int64 {
	before := s.sent.Load()
	for range seconds {
		s.Tell(recordOf("web", samples...))
		time.Sleep(time.Second)
		synctest.Wait()
	}
	return s.sent.Load() - before
}

func (s *server) snapshot(t *testing.T) trafficrpc.Snapshot {
	t.Helper()
	snap, err := ask.Do(t.Context(), s.Address, &trafficrpc.TakeSnapshot{})
	if err != nil {
		t.Fatal(err)
	}
	return snap
}

func TestReportSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, proxy := startServer(t), trafficrpc.Proxy{Node: "n1", ID: "web-proxy"}
		if n := s.report(60, outbound("db", counts{Requests: 1})); n != 30 {
			t.Errorf("a minute of traffic took %d reports, want 30", n)
		}
		if n := s.report(80); n > 11 || !s.snapshot(t).Reports(proxy) || time.Since(s.snapshot(t).ReportingSince("web")) < 139*time.Second {
			t.Errorf("an idle proxy took %d reports, and must count as reporting without interruption", n)
		}
		before := s.sent.Load()
		time.Sleep(time.Minute)
		if snap := s.snapshot(t); s.sent.Load() != before || snap.Reports(proxy) || !snap.ReportingSince("web").IsZero() {
			t.Error("a proxy that is gone is still reported")
		}
	})
}

func TestRetryCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t)
		s.loseReceipts.Store(true)
		if n := s.report(10, outbound("db", counts{Requests: 1})); n < 2 {
			t.Fatalf("%d attempts, want a retry", n)
		}
		s.loseReceipts.Store(false)
		s.report(30)
		if pairs := summarize(t, s.snapshot(t), trafficrpc.Query{}).Pairs; len(pairs) != 1 || pairs[0].Requests != 10 {
			t.Errorf("got %+v, want 10 requests", pairs)
		}
	})
}

func TestOlderLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t)
		s.unsupported.Store(true)
		if n := s.report(600, outbound("db", counts{Requests: 1})); n > 10 {
			t.Errorf("%d attempts in ten minutes", n)
		}
		s.unsupported.Store(false)
		s.report(130, outbound("db", counts{Requests: 1}))
		if pairs := summarize(t, s.snapshot(t), trafficrpc.Query{Window: time.Hour}).Pairs; len(pairs) != 1 || pairs[0].Requests > 130+uint64(silence/time.Second)+1 {
			t.Errorf("after the upgrade, got %+v, want figures without the backlog", pairs)
		}
	})
}

func TestLeaderChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t)
		s.report(1, outbound("db", counts{Requests: 1}))
		s.status.Publish(&messages.RaftStatus{Term: 2})
		if _, err := ask.Do(t.Context(), s.Address, &trafficrpc.TakeSnapshot{}); !errors.Is(err, messages.ErrNotLeader) {
			t.Errorf("a follower returns %v", err)
		}
		s.status.Publish(&messages.RaftStatus{State: messages.Leader, Term: 3})
		s.Tell(&messages.LeadershipChanged{Leading: true, Term: 3})
		synctest.Wait()
		elected := time.Now()
		time.Sleep(time.Minute)
		if got := summarize(t, s.snapshot(t), trafficrpc.Query{}); len(got.Pairs) > 0 || !got.Since.Equal(elected) {
			t.Errorf("the new term has %+v", got)
		}
	})
}

func (s *server) elect(term uint64) {
	s.status.Publish(&messages.RaftStatus{State: messages.Leader, Term: term})
	s.Tell(&messages.LeadershipChanged{Leading: true, Term: term})
	synctest.Wait()
}

// TestElectionKeepsWhenPairsWereSeen compares the pairs before and after elections, while their proxy is idle.
func TestElectionKeepsWhenPairsWereSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t)
		s.report(1, outbound("db", counts{Requests: 1}), outbound("dead", counts{Connections: 1, FailedConnections: 1}),
			inbound("job", counts{Requests: 1}), inbound("banned", counts{Requests: 1}), inbound("intruder", counts{Requests: 1, Denied: 1}))
		s.report(60)
		s.report(1, outbound("db", counts{Requests: 1}), inbound("banned", counts{Requests: 1, Denied: 1}))
		s.report(20)
		time.Sleep(26 * time.Hour)
		s.report(20)
		want := summarize(t, s.snapshot(t), trafficrpc.Query{}).Pairs
		near := func(a, b time.Time) bool { return a.Sub(b).Abs() <= maxInterval }
		for term, outage := range []bool{false, true} {
			s.elect(uint64(2 + term))
			if outage { // the times are lost on their way
				for s.report(1) == 0 {
				}
				s.unsupported.Store(true)
				s.report(60)
				s.unsupported.Store(false)
				s.report(130)
			}
			s.report(20)
			got := summarize(t, s.snapshot(t), trafficrpc.Query{Window: time.Hour})
			if got.Dropped > 0 || len(want) != 5 || !slices.EqualFunc(got.Pairs, want, func(a, b telemetry.Pair) bool {
				return a.Caller == b.Caller && a.Callee == b.Callee && a.Source == b.Source && a.Counts == counts{} &&
					near(a.FirstSeen, b.FirstSeen) && near(a.LastSeen, b.LastSeen) && near(a.LastAllowed, b.LastAllowed)
			}) {
				t.Errorf("outage %t: got\n%+v, want\n%+v", outage, got, want)
			}
		}
	})
}
