package telemetry

import (
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
)

// pipeline connects an agent's buffer to a store, with a clock that the test advances.
type pipeline struct {
	now    time.Time
	buffer *buffer
	store  *store
	linked map[string]bool
}

func newPipeline(budget int) *pipeline {
	now := time.Date(2000, 1, 1, 12, 3, 27, 0, time.UTC)
	return &pipeline{now: now, buffer: newBuffer("n1", "dc1", 1), store: newStore("dc1", budget, now)}
}

func outbound(callee string, counts telemetry.Counts) telemetry.Sample {
	return telemetry.Sample{Side: telemetry.Outbound, Other: telemetry.Service{Name: callee}, Counts: counts}
}

func inbound(caller string, counts telemetry.Counts) telemetry.Sample {
	return telemetry.Sample{Side: telemetry.Inbound, Other: telemetry.Service{Name: caller}, Counts: counts}
}

func recordOf(service string, samples ...telemetry.Sample) *messages.RecordTraffic {
	return &messages.RecordTraffic{ID: service + "-proxy", Service: service, Samples: samples}
}

func verifyAll(report *trafficrpc.Report, linked map[string]bool) (all []trafficrpc.Verified) {
	for _, part := range report.Services {
		all = append(all, trafficrpc.Verified{ServiceReport: part, Linked: linked})
	}
	return all
}

// send delivers a service's samples to the store, and returns how many were dropped on the way.
func (p *pipeline) send(service string, samples ...telemetry.Sample) int {
	dropped := p.buffer.record(recordOf(service, samples...), p.now)
	for report := p.buffer.next(p.now); report != nil; report = p.buffer.next(p.now) {
		dropped += p.store.add(report, verifyAll(report, p.linked), p.now)
		p.buffer.acknowledge()
	}
	return dropped
}

func (p *pipeline) wait(d time.Duration) {
	p.now = p.now.Add(d)
	p.store.maintain(p.now)
}

// seesAll is a reader for whom the services "a" and "b" have no silent proxy.
var seesAll = trafficrpc.Reader{
	Sees: func(telemetry.Service) bool { return true }, Reserve: func(int64) error { return nil },
	AllReport: func(service string) bool { return service == "a" || service == "b" },
}

func summarize(t testing.TB, s trafficrpc.Snapshot, q trafficrpc.Query) telemetry.Summary {
	t.Helper()
	summary, err := s.Summarize(&q, seesAll)
	if err != nil {
		t.Fatal(err)
	}
	return summary
}

func (p *pipeline) summary(t testing.TB, q trafficrpc.Query) telemetry.Summary {
	t.Helper()
	p.store.shared, p.store.sharedFaulty = nil, nil
	return summarize(t, p.store.snapshot(&q, p.now), q)
}

func (p *pipeline) onlyPair(t *testing.T) telemetry.Pair {
	t.Helper()
	pairs := p.summary(t, trafficrpc.Query{}).Pairs
	if len(pairs) != 1 {
		t.Fatalf("got the pairs %+v, want one", pairs)
	}
	return pairs[0]
}

// checkAccounts compares the store's running totals with the memory of its objects.
func (p *pipeline) checkAccounts(t *testing.T) {
	t.Helper()
	actual, charged := 0, 0
	for _, pair := range p.store.pairs {
		actual += pairOverhead + cap(pair.outbound.data) + cap(pair.inbound.data)
		for _, sub := range pair.subsets {
			actual += sub.overhead() + cap(sub.data)
		}
	}
	for _, party := range p.store.parties {
		actual += party.overhead()
	}
	for _, a := range p.store.accounts {
		charged += a.used
	}
	if used := p.store.used; actual != used || charged != used || used > p.store.budget+2*maxEntry {
		t.Fatalf("the store counts %d of %d bytes, its objects have %d, and its accounts %d", used, p.store.budget, actual, charged)
	}
}
