package status

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	// missedRepeats is the number of repeat intervals after which a report expires.
	missedRepeats = 3
	// maxStored is the number of reported items above which the leader keeps only the worst condition of each client agent's report.
	maxStored = 30_000
)

// reports holds the conditions that the leader has received in one term. Healthy agents take no space.
type reports struct {
	term   uint64
	began  time.Time
	byNode map[string]report
	stored int
	risks  map[string][]statusrpc.Risk // by node
}

type report struct {
	conditions []statusrpc.Condition
	errors     []statusrpc.LoggedErrors
	settings   []statusrpc.Setting
	at         time.Time
}

func (r report) size() int { return len(r.conditions) + len(r.errors) + len(r.settings) }

func newReports(term uint64, now time.Time) *reports {
	return &reports{term: term, began: now, byNode: map[string]report{}, risks: map[string][]statusrpc.Risk{}}
}

// put replaces a node's report. A client agent may report only about itself.
func (r *reports) put(node string, received *statusrpc.Report, server bool, now time.Time) {
	r.remove(node)
	kept := report{received.Conditions, received.Errors, received.Settings, now}
	if !server {
		kept.settings = nil
		kept.conditions = slices.DeleteFunc(slices.Clone(kept.conditions), func(c statusrpc.Condition) bool { return c.Peer != "" })
		if r.stored+kept.size() > maxStored {
			kept.conditions, kept.errors = slices.Clone(kept.conditions[:min(1, len(kept.conditions))]), nil
		}
	}
	if kept.size() > 0 {
		r.byNode[node] = kept
		r.stored += kept.size()
	}
}

func (r *reports) remove(node string) {
	r.stored -= r.byNode[node].size()
	delete(r.byNode, node)
}

func (r *reports) expire(members int, now time.Time) {
	for node, report := range r.byNode {
		if now.Sub(report.at) > missedRepeats*repeatInterval(members) {
			r.remove(node)
		}
	}
}

// complete reports whether every other agent has had the time to repeat its report. r may be nil.
func (r *reports) complete(members int, now time.Time) bool {
	return r != nil && (members <= 1 || now.Sub(r.began) > repeatInterval(members)+tickInterval)
}
