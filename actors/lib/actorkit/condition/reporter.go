package condition

import (
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// Reporter sends an actor's conditions to its supervisor. Any goroutine may use it, and the zero value discards them. Each call sends
// a message, so request paths must limit their calls.
type Reporter struct {
	Supervisor ask.Address[messages.Supervisor]
	Actor      string
	Jobs       *Jobs // required for Attempted
}

// Set replaces the actor's conditions on a topic. An actor that has restarted must set them again.
func (r Reporter) Set(topic string, conditions ...statusrpc.Condition) {
	r.Supervisor.Tell(&statusrpc.SetConditions{Actor: r.Actor, Topic: topic, Conditions: conditions})
}

// Observe reports a condition that expires unless it is observed again in time.
func (r Reporter) Observe(c statusrpc.Condition, ttl time.Duration) {
	r.Supervisor.Tell(&statusrpc.ObserveCondition{Actor: r.Actor, Condition: c, For: ttl})
}

// Clear removes an observed condition with the same cause, peer, service and subject.
func (r Reporter) Clear(c statusrpc.Condition) { r.Observe(c, 0) }
