package status

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	// missedRepeats is the number of repeat intervals after which a report expires.
	missedRepeats = 3
	// maxStored is the number of conditions above which the leader keeps only the worst one of each client agent's report.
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
	at         time.Time
}

func newReports(term uint64, now time.Time) *reports {
	return &reports{term: term, began: now, byNode: map[string]report{}, risks: map[string][]statusrpc.Risk{}}
}

// put replaces a node's report. A client agent may report only about itself.
func (r *reports) put(node string, conditions []statusrpc.Condition, server bool, now time.Time) {
	r.remove(node)
	if !server {
		conditions = slices.DeleteFunc(slices.Clone(conditions), func(c statusrpc.Condition) bool { return c.Peer != "" })
		if len(conditions) > 1 && r.stored+len(conditions) > maxStored {
			conditions = []statusrpc.Condition{conditions[0]}
		}
	}
	if len(conditions) > 0 {
		r.byNode[node] = report{conditions, now}
		r.stored += len(conditions)
	}
}

func (r *reports) remove(node string) {
	r.stored -= len(r.byNode[node].conditions)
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
