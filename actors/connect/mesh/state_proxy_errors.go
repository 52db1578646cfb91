package mesh

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// reportInterval is the time between an agent's reports while its proxies have errors.
	reportInterval = 10 * time.Second
	// reportTTL is how long the leader keeps a report, in case the agent is gone.
	reportTTL = 4 * reportInterval
	// These limit the leader's memory use to 5 MB. An error in a config entry affects many proxies in the same way, so a sample is enough.
	maxReports     = 128  // agents
	maxProxyErrors = 8    // per agent
	maxErrorText   = 1024 // bytes
)

// proxyErrorsOf returns the errors of the proxies that have a NACK or a configuration problem.
func proxyErrorsOf(proxies []messages.ConnectedProxy) (all []wire.ProxyError) {
	for _, p := range proxies {
		t := wire.ProxyError{ID: p.ID, Service: p.Service, Connected: p.Connected, Problem: p.Problem}
		if r := p.LastRefusal; p.Refusing && r != nil {
			t.Refused, t.Resources, t.Reason = r.Time, strings.Join(r.Resources, ", "), r.Reason
		}
		if t.Problem != "" || !t.Refused.IsZero() {
			all = append(all, t)
		}
	}
	return limited(all)
}

// refusalConditions returns a condition for each proxy that refuses some traffic. It omits Envoy's messages, which may quote a secret.
func refusalConditions(proxies []messages.ConnectedProxy) (all []statusrpc.Condition) {
	for _, p := range proxies {
		if p.Disabled != nil {
			all = append(all, statusrpc.Condition{Cause: condition.ProxyRefusesTraffic, Service: p.Service, Subject: p.ID, Detail: strings.Join(p.Disabled, "; ")})
		}
	}
	return slices.Compact(all)
}

// limited returns a copy of errs, truncated to the limits.
func limited(errs []wire.ProxyError) []wire.ProxyError {
	all := slices.Clone(errs[:min(len(errs), maxProxyErrors)])
	for i := range all {
		t := &all[i]
		for _, text := range []*string{&t.ID, &t.Service, &t.Resources, &t.Reason, &t.Problem} {
			if len(*text) > maxErrorText {
				*text = strings.ToValidUTF8((*text)[:maxErrorText], "") + "…"
			}
		}
	}
	return all
}

// reports holds the last report of each agent that has proxy errors.
type reports map[string]report

type report struct {
	errs    []wire.ProxyError
	expires time.Time
}

// record replaces an agent's report. A report from an additional agent is dropped if there are too many.
func (r reports) record(agent string, errs []wire.ProxyError, now time.Time) {
	r.expire(now)
	if delete(r, agent); len(errs) == 0 || len(r) >= maxReports || len(agent) > maxErrorText {
		return
	}
	errs = limited(errs)
	for i := range errs {
		errs[i].Agent = agent // the ACL check was for this name
	}
	r[agent] = report{errs, now.Add(reportTTL)}
}

// list returns the proxy errors of all agents.
func (r reports) list(now time.Time) (all []wire.ProxyError) {
	r.expire(now)
	for _, agent := range slices.Sorted(maps.Keys(r)) {
		all = append(all, r[agent].errs...)
	}
	return all
}

func (r reports) expire(now time.Time) {
	maps.DeleteFunc(r, func(_ string, one report) bool { return !now.Before(one.expires) })
}
