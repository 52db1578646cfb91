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
	"github.com/actor-consul/consul/messages/mesh/telemetry"
)

// tally counts a flow's requests as its client saw them.
type tally struct {
	sent, failed int
	reached      map[target]int // by service and datacenter
	unavailable  int            // failures that the proxy signalled after it had converged; the figures must show them
	unsettled    int            // requests while the proxy was converging
	settled      bool
}

func (t *tally) record(r result) {
	t.sent++
	if r.err == nil {
		t.reached[target{service: r.reached.service, datacenter: r.reached.datacenter}]++
	} else {
		t.failed++
	}
	if !t.settled {
		t.unsettled++
	} else if errors.Is(r.err, errUnavailable) || errors.Is(r.err, io.EOF) || errors.Is(r.err, syscall.ECONNRESET) {
		t.unavailable++
	}
}

// figures returns the traffic that a datacenter has recorded.
func (m *mesh) figures(dc string) []telemetry.Pair {
	var summary telemetry.Summary
	resp, err := http.Get("http://" + m.datacenters[dc].HTTPAddr + "/v1/connect/traffic?window=1h")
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
		n := int(p.Requests + p.Connections)
		reported[target{service: p.Callee.Name, datacenter: cmp.Or(p.Callee.Datacenter, dc1)}] += n
		total, failed = total+n, failed+int(p.Errors+p.FailedConnections)
	}
	for _, p := range filter(remote, own) { // only the callee's datacenter sees a connection fail on its last hop
		failed += int(p.FailedConnections)
	}
	t := f.tally
	if total < t.sent-t.failed+t.unavailable || total > t.sent {
		return disagree("figures", "%d requests reported as %v; %d failed, and the others reached %v", total, reported, t.failed, t.reached)
	}
	if failed < t.unavailable || failed > t.failed {
		return disagree("figures", "%d errors reported; want %d to %d", failed, t.unavailable, t.failed)
	}
	// During a failover, all requests in one of Envoy's stats flushes count for the target that received most.
	tolerance := 0
	if f.plane.name == meshtest.Envoy && f.has(failover) {
		tolerance = t.unsettled
	}
	for callee, n := range t.reached {
		if reported[callee] < n-tolerance {
			return disagree("figures", "requests reported as %v, but they reached %v", reported, t.reached)
		}
	}
	return nil
}
