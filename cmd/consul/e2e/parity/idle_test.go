package parity

import (
	"flag"
	"fmt"
	"net"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

var idleFlag = flag.Duration("idle", 22*time.Second, "how long connections stay idle while the cases run; less than 5 minutes, and 0 skips them")

// checkIdle leaves connections idle at each stage of their life, and then sends a request on each. Both proxies must respond.
func (p *pair) checkIdle() {
	resume := map[string]func() bool{}
	for plane, s := range map[string]*service{meshtest.Envoy: p.envoy, meshtest.BuiltIn: p.builtIn} {
		for _, http2 := range []bool{false, true} {
			for stage, name := range []string{"connecting", "the preface", "a request"} {
				resume[fmt.Sprintf("%s, service %s, HTTP/2 %t, idle after %s", plane, s.protocol, http2, name)] = s.idleAfter(stage, http2)
			}
		}
	}
	realtime.Sleep(*idleFlag) // longer than the timeouts that must not apply
	for name, responds := range resume {
		if !responds() {
			p.t.Errorf("%s: no response after %s", name, *idleFlag)
		}
	}
}

// idleAfter connects and takes some steps. The result takes the others, and reports whether the last request got a response.
func (s *service) idleAfter(taken int, http2 bool) func() bool {
	c, err := net.Dial("tcp", meshtest.At(s.port))
	check(s.t, err)
	var conn connection
	responded := false
	begin := func() {
		if conn = newHTTP1(s.monitor, c); http2 {
			conn = dialHTTP2(s.monitor, c)
		}
	}
	request := func() { // an intention denies it, so that it does not disturb the service's current case
		response := send(conn, fields{":method: GET", ":scheme: http", ":authority: mesh", ":path: /denied"}).received()
		s.await(agenttest.Patience, func() bool { responded = response.complete; return response.over() })
	}
	steps := []func(){begin, request, request}
	for _, step := range steps[:taken] {
		step()
	}
	return func() bool {
		defer c.Close()
		for _, step := range steps[taken:] {
			step()
		}
		return responded
	}
}
