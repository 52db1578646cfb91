package intentionaudit

import (
	"cmp"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/telemetry/display"
	"github.com/actor-consul/consul/messages/wire"
)

// closedAfter is the time without a report after which a pair has no open connection. It exceeds the longest report interval.
const closedAfter = 30 * time.Second

// evidence decides whether a pair shows a connection that works. A caller can dial any name, so its attempts alone must not earn
// it an intention.
type evidence struct {
	registered map[string]bool // local services that have an instance or a proxy, or are linked to a terminating gateway
	seesAll    map[string]bool // local services that have reported allowed requests, which only the built-in proxy does
	remote     map[string]bool // services that an upstream expects in another datacenter
	native     []string        // services without a proxy, which use no discovery chains
	services   map[string]*wire.MeshService
}

func newEvidence(in Input) evidence {
	e := evidence{
		registered: map[string]bool{}, seesAll: map[string]bool{}, remote: map[string]bool{},
		native: servicesWithoutCoverage(in), services: map[string]*wire.MeshService{},
	}
	for _, s := range in.Mesh.Services {
		e.services[s.Name] = s
		if s.Instances > 0 || s.Proxied {
			e.registered[s.Name] = true
		}
		for _, call := range s.Calls {
			if s.Kind == wire.ServiceKindTerminatingGateway {
				e.registered[cmp.Or(call.Via, call.To)] = true
			} else if call.Datacenter != "" {
				e.remote[call.To] = true
			}
		}
	}
	for _, p := range in.Traffic.Pairs {
		if p.Callee.Datacenter+p.Callee.Peer == "" && display.MeasuredByCallee(p) && p.Requests > p.Denied {
			e.seesAll[p.Callee.Name] = true
		}
	}
	return e
}

// doubt returns the reason why a pair does not justify an intention, or "" if it does.
func (a *auditor) doubt(p telemetry.Pair) string {
	local := p.Callee.Datacenter+p.Callee.Peer == ""
	switch {
	case local && !a.registered[p.Callee.Name]:
		return "the destination is not a registered service or a configured destination"
	case neverArrived(p):
		return "no attempt has succeeded"
	case allFailed(p.Counts):
		return "no attempt has succeeded in the last hour"
	case local && p.Source == telemetry.SourceCaller && a.calleeWouldReport(p):
		return "reported only by the caller, although the destination's proxies would have seen it"
	}
	return ""
}

// neverArrived reports whether all attempts failed without reaching the callee's proxy. The leader remembers that beyond the window.
func neverArrived(p telemetry.Pair) bool {
	return p.Source == telemetry.SourceCaller && p.LastAllowed.IsZero()
}

// allFailed reports whether there were attempts, and none succeeded. The callee's reports lag, and Envoy cannot name the caller of
// every failed connection, so one failure suffices if the callee has not sent a byte.
func allFailed(c telemetry.Counts) bool {
	attempts := c.Requests + c.Connections
	return attempts > 0 && c.Errors+c.FailedConnections+c.Denied >= attempts || c.FailedConnections > 0 && c.BytesReceived == 0
}

// calleeWouldReport reports whether the callee's proxies would have reported a pair's traffic. Envoy reports neither the requests that
// it allows, nor connections that are still open.
func (a *auditor) calleeWouldReport(p telemetry.Pair) bool {
	since, all := a.reporting[p.Callee.Name]
	closed := p.Connections > 0 && p.Requests == 0 && a.Traffic.Now.Sub(p.LastSeen) > closedAfter
	resent := p.LastSeen.Before(a.Traffic.Since) // the callee's agents would also have resent it, and a caller could backdate its claim
	return all && (resent || p.LastSeen.After(since)) && (closed || a.seesAll[p.Callee.Name])
}
