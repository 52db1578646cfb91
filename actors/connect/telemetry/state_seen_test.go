package telemetry

import (
	"fmt"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/trafficrpc"
)

// elect replaces the store, and lets the agent learn that.
func (p *pipeline) elect() {
	p.store = newStore("dc1", storeBudget, p.now)
	p.buffer.seen.receivedBy(p.buffer.seen.store + 1)
	p.wait(heartbeat)
}

func TestSightingsAreSentOnce(t *testing.T) {
	p := newPipeline(storeBudget)
	p.send("web", outbound("db", counts{Requests: 1}))
	for _, tt := range []struct {
		store uint64
		want  bool
	}{{0, false}, {1, true}, {1, false}, {2, true}, {2, false}} {
		p.buffer.seen.receivedBy(tt.store)
		p.wait(heartbeat)
		p.buffer.record(recordOf("web"), p.now)
		report := p.buffer.next(p.now)
		p.store.add(report, verifyAll(report, nil), p.now)
		p.buffer.acknowledge()
		if got := len(report.Services[0].Seen) > 0; got != tt.want {
			t.Errorf("%+v: sent %t", tt, got)
		}
	}
	if got := p.summary(t, trafficrpc.Query{}); got.Pairs[0].FirstSeen.Before(got.Since) {
		t.Errorf("a pair from this term is backdated: %+v", got)
	}
}

func TestSightingsAreLimited(t *testing.T) {
	p := newPipeline(storeBudget)
	for i := range 5000 {
		p.send("noisy", outbound(fmt.Sprint("s", i), counts{Requests: 1}))
	}
	p.wait(remembered - time.Hour)
	p.send("web", outbound("db", counts{Requests: 1}))
	if size := p.buffer.seen.services["noisy"].size; size > maxSeenPart {
		t.Errorf("one service has %d bytes", size)
	}
	p.wait(2 * time.Hour)
	p.elect()
	if dropped := p.send("noisy") + p.send("web"); dropped > 0 || p.onlyPair(t).Callee.Name != "db" || p.buffer.seen.size != p.buffer.seen.services["web"].size {
		t.Errorf("dropped %d, and %d bytes remain", dropped, p.buffer.seen.size)
	}
	p.checkAccounts(t)
}

func TestInvalidSightings(t *testing.T) {
	p := newPipeline(storeBudget)
	sample := outbound("db", counts{})
	for _, ages := range []string{"", "\x09\x09", "\x00\x09\x09", "\x09\x00\x09", "\x05\x09\x09"} {
		part := trafficrpc.ServiceReport{Service: "web", Seen: appendField(appendLabels(nil, &sample), ages)}
		if dropped := p.store.addService(&trafficrpc.Verified{ServiceReport: part}, false); dropped != 1 || len(p.store.pairs) > 0 {
			t.Errorf("%q: dropped %d, stored %d", ages, dropped, len(p.store.pairs))
		}
	}
}
