package supervisor

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// maxObserved limits an actor's observed conditions of one cause, because other machines can cause them.
const maxObserved = 64

// conditionKey identifies a condition while its detail changes.
type conditionKey struct {
	cause                  statusrpc.Cause
	peer, service, subject string
}

func keyOf(c statusrpc.Condition) conditionKey {
	return conditionKey{c.Cause, c.Peer, c.Service, c.Subject}
}

// conditionSource identifies an actor's topic, or its observations of one cause.
type conditionSource struct {
	actor, topic string
	observed     statusrpc.Cause
}

type heldCondition struct {
	statusrpc.Condition
	expires time.Time // zero unless it was observed
}

// conditionTable holds the conditions of an agent's actors.
type conditionTable map[conditionSource]map[conditionKey]heldCondition

func (t conditionTable) set(msg *statusrpc.SetConditions, now time.Time) {
	source := conditionSource{actor: msg.Actor, topic: msg.Topic}
	held := make(map[conditionKey]heldCondition, len(msg.Conditions))
	for _, c := range msg.Conditions {
		c.Since = cmp.Or(c.Since, t[source][keyOf(c)].Since, now)
		held[keyOf(c)] = heldCondition{Condition: c}
	}
	t[source] = held
}

func (t conditionTable) observe(msg *statusrpc.ObserveCondition, now time.Time) {
	c := msg.Condition
	source, key := conditionSource{actor: msg.Actor, observed: c.Cause}, keyOf(c)
	switch previous, known := t[source][key]; {
	case msg.For <= 0:
		delete(t[source], key)
	case known || len(t[source]) < maxObserved:
		if t[source] == nil {
			t[source] = map[conditionKey]heldCondition{}
		}
		c.Since = cmp.Or(c.Since, previous.Since, now)
		t[source][key] = heldCondition{c, now.Add(msg.For)}
	}
}

func (t conditionTable) forget(actor string) {
	maps.DeleteFunc(t, func(s conditionSource, _ map[conditionKey]heldCondition) bool { return s.actor == actor })
}

// current removes expired conditions, and returns the conditions that have lasted long enough to count.
func (t conditionTable) current(now time.Time) []statusrpc.Condition {
	var all []statusrpc.Condition
	for source, held := range t {
		for key, c := range held {
			switch after := condition.Lookup(c.Cause).After; {
			case !c.expires.IsZero() && !now.Before(c.expires):
				delete(held, key)
			case after == 0 || now.Sub(c.Since) >= after:
				all = append(all, c.Condition)
			}
		}
		if len(held) == 0 {
			delete(t, source)
		}
	}
	// If two actors report the same condition, the older report wins.
	slices.SortFunc(all, func(a, b statusrpc.Condition) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Detail, b.Detail))
	})
	return condition.Bound(all)
}
