package supervisor

import (
	"context"
	"errors"
	"flag"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages"
)

var dnsCrashes = flag.Int("dns-crashes", 3, "how often TestDNSCrashes makes the dns actor fail")

// queriesPerCrash is the minimum number of queries for each failure of the actor. With
// the 30 failures of make chaos, that makes a hundred thousand queries.
const queriesPerCrash = 3400

// TestDNSCrashes sends queries without a pause while the dns actor fails once a second. A
// client that repeats a failed query after a moment, as resolvers do, must get an answer.
func TestDNSCrashes(t *testing.T) {
	tier.Long(t)
	s := newSite(t)
	s.start()
	defer s.stop()
	s.await("the agent to know itself", func() bool { return knows(s.at("dns")) == nil })
	var asked, answered, again, failed atomic.Int64
	var first atomic.Pointer[error]
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var all sync.WaitGroup
	for range 2 {
		all.Go(func() {
			for ctx.Err() == nil {
				asked.Add(1)
				err := knows(s.at("dns"))
				if err != nil {
					again.Add(1)
					realtime.Sleep(resolverRetry)            // a resolver's retry delay
					err = knowsWithin(s.at("dns"), patience) // it may be slow, but must not be lost
				}
				if err == nil {
					answered.Add(1)
					continue
				}
				failed.Add(1)
				first.CompareAndSwap(nil, &err)
			}
		})
	}
	for n := range *dnsCrashes {
		realtime.Sleep(time.Second) // the interval between faults
		s.tell("dns", &crash{"chaos"})
		s.await("dns to be back", func() bool {
			info := s.actors()["dns"]
			return info.Restarts == n+1 && info.State == messages.ActorRunning
		})
		s.await("enough queries", func() bool { return asked.Load() >= queriesPerCrash*int64(n+1) })
	}
	stop()
	all.Wait()
	t.Logf("%d failures of the actor, %d queries, %d of them asked twice", *dnsCrashes, asked.Load(), again.Load())
	if crashes := s.actors()["dns"].Restarts; crashes != *dnsCrashes || answered.Load() != asked.Load()-failed.Load() {
		t.Errorf("the actor has failed %d times, want %d; %d of %d queries are answered, %d are not", crashes, *dnsCrashes, answered.Load(), asked.Load(), failed.Load())
	}
	if failed.Load() > 0 {
		t.Errorf("%d queries failed twice: %v", failed.Load(), *first.Load())
	}
}

// resolverRetry is the time after which a resolver repeats a query. This is the shortest
// common value.
const resolverRetry = 400 * time.Millisecond

// knows asks the DNS listener for the address of its own node. It returns an error if
// there is none.
func knows(at string) error { return knowsWithin(at, resolverRetry) }

func knowsWithin(at string, timeout time.Duration) error {
	c := dns.Client{Timeout: timeout}
	m, _, err := c.Exchange(new(dns.Msg).SetQuestion("site.node.consul.", dns.TypeA), at)
	if err == nil && len(m.Answer) != 1 {
		err = errors.New(dns.RcodeToString[m.Rcode])
	}
	return err
}
