package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

const (
	loadPrefix   = "load/"
	loadInterval = 50 * time.Millisecond
	shopAddress  = "192.0.2.7"
)

// load writes keys and resolves a name in each datacenter, and calls db, for the whole test. Like a real client, it tries a server
// when the client agent does not respond.
type load struct {
	d       *deployment
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	queries, calls, denials atomic.Int64
	// outages counts the starts and ends of expected mesh outages: it is odd during one.
	outages atomic.Int64

	mu     sync.Mutex
	writes map[*datacenter][]string // acknowledged keys
}

func startLoad(d *deployment) *load {
	l := &load{d: d, writes: map[*datacenter][]string{}}
	l.ctx, l.stop = context.WithCancel(d.Context())
	d.Cleanup(l.running.Wait)
	for _, dc := range d.datacenters {
		var clients []*api.Client
		for _, a := range slices.Concat(dc.Clients, dc.Servers) {
			clients = append(clients, a.Client())
			d.await("DNS at "+a.Name, func() error { return resolveShop(a.DNSAddr) })
		}
		l.repeat(func(n int) error { return l.write(dc, clients, fmt.Sprint(loadPrefix, n)) })
		l.repeat(func(int) error { return l.resolve(dc) })
	}
	if d.hasMesh() {
		l.startCalls()
	}
	return l
}

func (l *load) startCalls() {
	l.d.checkIntentions("first start")
	l.repeat(func(int) error { return l.callAsAllowed() })
	l.repeat(func(int) error { return l.callAsDenied() })
}

// repeat runs a step until the load stops or the step fails, which fails the test.
func (l *load) repeat(step func(n int) error) {
	l.running.Go(func() {
		tick := time.Tick(loadInterval)
		for n := 0; l.ctx.Err() == nil; n++ {
			if err := step(n); err != nil && l.ctx.Err() == nil {
				l.d.Errorf("%s: %v", time.Now().Format(time.TimeOnly), err)
				return
			}
			<-tick
		}
	})
}

func (l *load) write(dc *datacenter, clients []*api.Client, key string) error {
	var failures error
	for _, client := range clients {
		_, err := client.KV().Put(&api.KVPair{Key: key, Value: []byte(key)}, nil)
		if err == nil {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.writes[dc] = append(l.writes[dc], key)
			return nil
		}
		failures = errors.Join(failures, err)
	}
	return fmt.Errorf("no agent of %s accepted a write: %w", dc.name, failures)
}

func (l *load) acknowledgedWrites(dc *datacenter) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.writes[dc])
}

// errWrongAnswer is a response that a resolver would believe, instead of trying the next name server.
var errWrongAnswer = errors.New("wrong DNS answer")

func resolveShop(server string) error {
	client := &dns.Client{Timeout: agenttest.Patience / 10}
	reply, _, err := client.Exchange(new(dns.Msg).SetQuestion("shop.service.consul.", dns.TypeA), server)
	if err != nil {
		return err
	}
	if reply.Rcode == dns.RcodeServerFailure {
		return errors.New("SERVFAIL")
	}
	if len(reply.Answer) == 1 && dns.Field(reply.Answer[0], 1) == shopAddress {
		return nil
	}
	return fmt.Errorf("%w from %s: %v", errWrongAnswer, server, reply)
}

func (l *load) resolve(dc *datacenter) error {
	l.queries.Add(1)
	var failures error
	for _, a := range slices.Concat(dc.Clients, dc.Servers) {
		err := resolveShop(a.DNSAddr)
		if err == nil || errors.Is(err, errWrongAnswer) {
			return err
		}
		failures = errors.Join(failures, err)
	}
	return fmt.Errorf("no agent of %s answered a DNS query: %w", dc.name, failures)
}

func (l *load) callAsAllowed() error {
	before := l.outages.Load()
	switch err := l.d.callDatabase(allowed); {
	case err == nil:
		l.calls.Add(1)
	case before%2 == 0 && l.outages.Load() == before:
		return fmt.Errorf("%s did not reach db: %w", allowed, err)
	}
	return nil
}

func (l *load) callAsDenied() error {
	if l.d.callDatabase(denied) == nil {
		return fmt.Errorf("%s reached db", denied)
	}
	l.denials.Add(1)
	return nil
}

// expectMeshOutage tolerates failed calls during f, which restarts the only proxy of a service or its agent. Denied callers must stay denied.
func (l *load) expectMeshOutage(f func()) {
	l.outages.Add(1)
	defer l.outages.Add(1)
	f()
}

func (l *load) countWrites() (n int) {
	for _, dc := range l.d.datacenters {
		n += len(l.acknowledgedWrites(dc))
	}
	return n
}

func (l *load) report(stage string) {
	l.d.Helper()
	l.d.Logf("%s: %d writes, %d DNS queries, %d allowed and %d denied connections so far", stage, l.countWrites(), l.queries.Load(), l.calls.Load(), l.denials.Load())
}

// finish stops the load, and checks the deployment a last time.
func (l *load) finish() {
	l.stop()
	l.running.Wait()
	l.d.check("end")
	if l.countWrites() == 0 || l.queries.Load() == 0 || l.calls.Load() == 0 || l.denials.Load() == 0 {
		l.d.Error("a part of the load never ran")
	}
}
