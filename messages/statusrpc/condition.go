// Package statusrpc defines the conditions that actors report, the reports that carry them to the leader, and the result of
// `consul status`.
package statusrpc

import (
	"time"

	"github.com/actor-consul/consul/messages"
)

// Cause identifies a kind of problem. Monitoring systems match it, so a released value never changes. Package condition defines each
// cause's severity, summary and remedy.
type Cause string

// Condition is one thing that is wrong. No field may contain a secret.
type Condition struct {
	Cause Cause

	// Peer is the name or address of the affected agent, if that is not the reporting agent. The leader accepts it only from servers.
	Peer string
	// Service is the name of the affected service. Reading the condition then requires service:read.
	Service string
	// Subject distinguishes conditions with the same cause, such as a service ID, a file or an actor.
	Subject string

	// Detail is one line of evidence. It must stay the same while the fault does, so it has dates instead of durations.
	Detail string
	// Since defaults to the time of the first report.
	Since time.Time
}

// SetConditions replaces an actor's conditions on one topic. An empty list clears them, and so does a restart of the actor.
//
//	From:  every actor
//	Reply: none
type SetConditions struct {
	messages.ToSupervisor
	Actor, Topic string
	Conditions   []Condition
}

// ObserveCondition reports a fault that an actor learns of from events. It lasts until the events stop.
//
//	From:  every actor
//	Reply: none
type ObserveCondition struct {
	messages.ToSupervisor
	Actor     string
	Condition Condition
	For       time.Duration // from now; 0 clears the condition
}
