package routing

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"syscall"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/messages/telemetry"
)

// tally counts a flow's requests as its client saw them.
type tally struct {
	sent, failed int
	reached      map[target]int // by service and datacenter
	unavailable  int            // failures that the proxy signalled after it had converged; the figures must show them
	unsettled    int            // requests while the proxy was converging
	settled      bool
}

func (t *tally) record(r result, callee target) {
	t.sent++
	if r.err == nil {
		t.reached[callee]++
	} else {
		t.failed++
	}
	if !t.settled {
		t.unsettled++
	} else if errors.Is(r.err, errUnavailable) || errors.Is(r.err, io.EOF) || errors.Is(r.err, syscall.ECONNRESET) {
		t.unavailable++
	}
}

// calleeOf returns the service under which the figures list a request. A caller knows a peer's services only by their exported names.
func (c *testCase) calleeOf(i *instance) target {
	if c.peered {
		return c.upstream
	}
	return target{service: i.service, datacenter: i.datacenter}
}

// figures returns the traffic that a datacenter has recorded.
func (m *mesh) figures(dc string) []telemetry.Pair {
	var summary telemetry.Summary
	resp, err := http.Get("http://" + m.datacenters[dc].HTTPAddr + "/v1/connect/traffic?window=1h&token=" + managementToken)
	agenttest.Check(m.t, err)
	defer resp.Body.Close()
	agenttest.Check(m.t, json.NewDecoder(resp.Body).Decode(&summary))
	return summary.Pairs
}

// checkFigures compares the figures with the tally. They must be equal, except that a client cannot tell which callee a failed
// request was meant for, or whether a proxy that was still starting counted it.
func (f *flow) checkFigures(local, remote []telemetry.Pair) *disagreement {
	reported, total, failed := map[target]int{}, 0, 0
	services := f.services()
	own := func(p telemetry.Pair) bool {
		return p.Caller.Name == f.plane.service(f.caller()) && slices.Contains(services, p.Callee.Name)
	}
	for _, p := range filter(local, own) {
		callee := target{service: p.Callee.Name, datacenter: cmp.Or(p.Callee.Peer, p.Callee.Datacenter, dc1)}
		reports := !f.external && (!f.http || !f.is(calleeProxy, meshtest.Envoy)) // Envoy does not report the requests that it allows
		if f.tally.reached[callee] > 0 && callee.datacenter == dc1 && reports && p.Source == telemetry.SourceCaller {
			return disagree("figures", "the sidecars of %s do not report their traffic", callee.service)
		}
		n := int(p.Requests + p.Connections)
		reported[callee] += n
		total, failed = total+n, failed+int(p.Errors+p.FailedConnections)
	}
	for _, p := range filter(remote, own) { // only the callee's datacenter sees a connection fail on its last hop
		failed += int(p.FailedConnections)
	}
	t := f.tally
	doubled, misplaced := f.imprecision()
	if total < t.sent-t.failed+t.unavailable || total > t.sent+doubled {
		return disagree("figures", "%d requests reported as %v; %d failed, and the others reached %v", total, reported, t.failed, t.reached)
	}
	if failed < t.unavailable || failed > t.failed+doubled {
		return disagree("figures", "%d errors reported; want %d to %d", failed, t.unavailable, t.failed)
	}
	for callee, n := range t.reached {
		if reported[callee] < n-misplaced {
			return disagree("figures", "requests reported as %v, but they reached %v", reported, t.reached)
		}
	}
	return nil
}

// imprecision returns the bounds of two documented limitations of Envoy's stats. A request that fails during a flush can count twice.
// During a failover, all requests in one flush count for the target that received most.
func (f *flow) imprecision() (doubled, misplaced int) {
	if f.plane.name != meshtest.Envoy || !f.http {
		return 0, 0
	}
	if f.has(failover) {
		misplaced = f.tally.unsettled
	}
	return max(f.tally.failed-1, 0), misplaced
}
