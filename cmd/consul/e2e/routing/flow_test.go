package routing

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// sampleSize is the least number of requests of each kind in a sample.
	sampleSize = 8
	// maxSample is the number of requests after which a destination without traffic is a disagreement. The smallest predicted share
	// is about 10%, so chance causes that less than once in 10^13 samples.
	maxSample = 300
	// maxDraining is the number of connections that a flow keeps to an Envoy which checks its intentions: one for each target.
	maxDraining = 4
)

// A flow is the traffic of one case through one data plane. One goroutine uses it at a time.
type flow struct {
	*testCase
	plane  plane
	client *client
	tally  tally
	wrong  bool // it disagreed with the model after the previous event

	// Envoy decides one more request on each open connection by the old intentions. A balancer can leave such a connection idle for long.
	draining int

	held    net.Conn // a TCP connection that stays open during the next event
	heldTo  *instance
	heldVia target // the chain's first target when it was opened
}

// A disagreement is a result that the model rules out.
type disagreement struct{ kind, detail string }

func disagree(kind, format string, args ...any) *disagreement {
	return &disagreement{kind, fmt.Sprintf(format, args...)}
}

// sample sends at least n requests of each kind, and returns the first disagreement, or nil.
func (f *flow) sample(n int) *disagreement {
	if f.closed {
		return f.checkClosed()
	}
	for _, r := range f.requests() {
		pools := f.predict(r)
		if d := f.checkSpread(r, pools, n); d != nil {
			return d
		}
		if d := f.checkAffinity(r, pools, n); d != nil {
			return d
		}
	}
	return nil
}

// checkSpread sends requests with different hash keys, until each predicted destination has got one.
func (f *flow) checkSpread(r request, pools []pool, n int) *disagreement {
	var waiting []pool
	for _, p := range pools {
		if f.spreads(p) {
			waiting = slices.AppendSeq(waiting, slices.Chunk(p, 1))
		} else {
			waiting = append(waiting, p)
		}
	}
	for sent := 0; sent < n || len(waiting) > 0; sent++ {
		if sent == maxSample {
			return disagree("no traffic", "none of %d requests for %s ended in %v; want %v", sent, r.path, waiting, pools)
		}
		res := f.send(r, f.newHashKey())
		if d := res.check(pools); d != nil {
			return d
		}
		waiting = slices.DeleteFunc(waiting, func(p pool) bool { return p.has(res.reached) })
	}
	return nil
}

// checkAffinity sends requests with one hash key. They may reach only one instance of a pool.
func (f *flow) checkAffinity(r request, pools []pool, n int) *disagreement {
	sticky := filter(pools, func(p pool) bool { return len(p) > 1 && f.sticks(p) })
	if len(sticky) == 0 {
		return nil
	}
	key, reached := f.newHashKey(), map[*instance]bool{}
	for range n {
		res := f.send(r, key)
		if d := res.check(pools); d != nil {
			return d
		}
		reached[res.reached] = true
	}
	for _, p := range sticky {
		// Two splits can fail over to the same instances, and each may hash them differently.
		splits := len(filter(pools, func(other pool) bool { return other.has(p[0]) }))
		if got := pool(filter(p, func(i *instance) bool { return reached[i] })); len(got) > splits {
			return disagree("no affinity", "requests for %s with one hash key reached %v", r.path, got)
		}
	}
	return nil
}

// checkHeld checks that the open TCP connection has survived an event. It may be closed if the chain has a new first target.
func (f *flow) checkHeld() *disagreement {
	if f.held == nil || f.closed || f.denied || f.heldVia != f.firstTarget() || f.heldTo.datacenter == f.lost {
		return nil
	}
	if _, err := ping(f.held); err != nil {
		return disagree("connection closed", "the open connection to %s: %v", f.heldTo.id, err)
	}
	return nil
}

func (f *flow) checkClosed() *disagreement {
	conn, err := f.client.dial(0)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil
	} else if err == nil {
		conn.Close()
	}
	return disagree("listener open", "%s does not refuse connections", f.client.address)
}

// A result is the outcome of one request.
type result struct {
	request
	reached *instance
	err     error // if reached is failure or denial
}

func (r result) check(pools []pool) *disagreement {
	switch {
	case os.IsTimeout(r.err):
		return disagree("timeout", "a request for %s; want %v", r.path, pools)
	case slices.Concat(pools...).has(r.reached):
		return nil
	case r.reached == denial:
		return disagree("denied", "a request for %s; want %v", r.path, pools)
	case r.err != nil:
		return disagree("failed", "a request for %s: %v; want %v", r.path, r.err, pools)
	}
	return disagree("wrong instance", "a request for %s reached %s; want %v", r.path, r.reached.id, pools)
}

func (f *flow) send(r request, hashKey int) result {
	var address string
	res := result{request: r, reached: failure}
	if f.is(protocol, "tcp") {
		address, res.err = f.connect(hashKey)
	} else {
		address, res.err = f.client.post(r, hashKey)
	}
	if res.err == nil {
		res.reached = f.instanceAt(address)
	} else if errors.Is(res.err, errDenied) {
		res.reached = denial
	}
	f.tally.record(res, f.calleeOf(res.reached))
	if outdated := f.denied && res.err == nil || !f.denied && res.reached == denial; outdated && f.draining > 0 {
		f.draining--
		return f.send(r, hashKey)
	}
	return res
}

// sendUntil sends about one request per second. The intervals are random, so that the flows together leave no gaps.
func (f *flow) sendUntil(done <-chan struct{}) (results []result) {
	for requests := f.requests(); ; {
		select {
		case <-done:
			return results
		case <-time.After(rand.N(2 * time.Second)):
			results = append(results, f.send(requests[rand.N(len(requests))], f.newHashKey()))
		}
	}
}

// connect is the request of a TCP client.
func (f *flow) connect(hashKey int) (string, error) {
	conn, err := f.client.dial(hashKey)
	if err != nil {
		return "", err
	}
	address, err := ping(conn)
	if err == nil && f.held == nil {
		f.held, f.heldTo = conn, f.instanceAt(address)
	} else {
		conn.Close()
	}
	return address, err
}

// release closes the held connection. The next one that succeeds replaces it.
func (f *flow) release() {
	if f.held != nil {
		f.held.Close()
	}
	f.held, f.heldVia = nil, f.firstTarget()
}

func (f *flow) newHashKey() int { return f.tally.sent }

func (f *flow) instanceAt(address string) *instance {
	for _, i := range f.instances {
		if address == fmt.Sprint(i.address, ":", f.port()) {
			return i
		}
	}
	return &instance{id: address} // the wrong port, or a different case's instance
}

func (p pool) String() string {
	var ids []string
	for _, i := range p {
		ids = append(ids, i.id)
	}
	return strings.Join(ids, "|")
}
