package supervisor

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// crashRemembered is how long a restarted actor counts as failing.
const crashRemembered = time.Minute

// instanceReplaced tells the root that a child's conditions are outdated.
type instanceReplaced struct{ name string }

// forgetOnRestart wraps a child's producer. The producer runs between two instances, so its message reaches the root after the old
// instance's conditions and before the new instance's.
func forgetOnRestart(root ask.Own, c child) actor.Producer {
	restarted := false
	return func() actor.Actor {
		if restarted {
			root.Tell(&instanceReplaced{c.name})
		}
		restarted = true
		return c.produce()
	}
}

// publishConditions adds the hung actors to the conditions that the children have reported. It runs with each sample.
func (r *root) publishConditions(now time.Time) {
	hung := &statusrpc.SetConditions{Actor: Name}
	for i, c := range r.children {
		if h := r.states[i].hung; h != nil {
			hung.Conditions = append(hung.Conditions, statusrpc.Condition{Cause: condition.ActorHung, Subject: c.name, Since: h.since})
		}
	}
	r.conditions.set(hung, now)
	if current := r.conditions.current(now); r.published != nil {
		r.published.Publish(&current)
	}
}

// recordCrash omits the panic's text, which may contain a request's data.
func (r *root) recordCrash(name string, now time.Time) {
	r.conditions.observe(&statusrpc.ObserveCondition{
		Actor: Name, Condition: statusrpc.Condition{Cause: condition.ActorFailing, Subject: name}, For: crashRemembered,
	}, now)
}
