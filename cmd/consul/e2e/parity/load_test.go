package parity

import (
	"fmt"
	"strconv"
	"strings"
)

// These are the cases with many requests.

// send sends a request without a body.
func send(conn connection, head fields) stream {
	st := conn.newStream()
	st.sendHead(head, true)
	return st
}

// outcome waits for a response, and returns its status and how it ended.
func (x *exchange) outcome(st stream) (text string) {
	x.await(4*x.pace.stall(), st.received().over)
	x.do(func() { text = st.received().head.get(":status") + " " + st.received().ending() })
	return text
}

func (x *exchange) burst() record {
	var conn connection
	var streams []stream
	for range x.Burst {
		if conn == nil || !x.Request.HTTP2 {
			conn = x.dial()
			defer conn.close()
		}
		streams = append(streams, send(conn, x.requestHead()))
	}
	x.do(func() { x.streams = streams })
	if !x.await(4*x.pace.stall(), func() bool { return len(x.attempts) >= x.Burst }) {
		x.do(func() { x.stalls = []string{"the whole burst"} })
	}
	outcomes := map[string]int{}
	for _, st := range streams {
		outcomes[x.outcome(st)]++
	}
	r := record{responses: fmt.Sprint(outcomes), stalled: strings.Join(x.stalls, "")}
	if h, ok := conn.(*http2Conn); ok {
		x.do(func() { r[streamLimit] = fmt.Sprint(h.maxStreams) })
	}
	return r
}

// serveBurst holds each request until all have arrived. If they fail, it holds each retry until no further one can come.
func (x *exchange) serveBurst(st stream, n int) {
	x.await(8*x.pace.stall(), func() bool {
		finished := 0
		if n >= x.Burst {
			for _, other := range x.streams {
				if other.received().over() {
					finished++
				}
			}
		}
		return len(x.attempts)+finished >= x.Burst*(1+n/x.Burst) || x.stalls != nil
	})
	if n < x.Burst && x.Service.Failures != nil {
		x.fail(st, x.Service.Failures[0])
	} else {
		x.respond(st)
	}
}

func (x *exchange) spread() record {
	conn := x.dial()
	defer conn.close()
	outcomes, instances, last := map[string]int{}, map[string]int{}, ""
	for range x.Spread {
		last = x.outcome(send(conn, x.requestHead()))
		outcomes[last]++
	}
	if x.Ejects {
		return record{lastResponse: last} // Envoy ejects an instance some time after the failure
	}
	run, longest := 0, 0
	x.do(func() {
		for i, a := range x.attempts {
			instances[a.instance]++
			if run++; i > 0 && a.instance != x.attempts[i-1].instance {
				run = 1
			}
			longest = max(longest, run)
		}
	})
	r := record{responses: fmt.Sprint(outcomes), "instances used": strconv.Itoa(len(instances)), requestsToA: strconv.Itoa(instances[subsetA])}
	if x.roundRobin() && x.Routes[0].Destination.ServiceSubset == subsetBoth {
		w := weights[x.protocol]
		r["instances take turns"] = strconv.FormatBool(longest <= w[1]/w[0]+1)
	}
	if b := x.Settings.Balancer; b != nil && b.HashPolicies != nil && x.Request.Headers != nil && len(instances) == 1 {
		delete(r, requestsToA) // where a hash leads depends on the instances' ports
	}
	return r
}
