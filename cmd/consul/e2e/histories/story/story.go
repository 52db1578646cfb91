// Package story defines a cluster's history as data, with its text format, and shrinks a history that fails.
//
//	# A comment.
//	cluster: servers 3, clients 1, secure, previous s2 c1
//	kill s1
//	pause s3 & wipe s2, then
//	start s1 s2, wait 5s
//	block-gossip s2 s3 from s1 c1
//
// The first line is the shape. Each further line is a step, whose events happen simultaneously. The cluster is checked after each
// step, unless the line ends with "then". An event that is impossible at its turn, such as starting a running agent, is skipped.
package story

import (
	"fmt"
	"slices"
	"time"
)

// Name is a node name. Servers are s1, s2, …, read replicas r1, …, and client agents c1, …. A history starts with s1 as the leader.
type Name string

// First is the first server.
const First Name = "s1"

// Neighbour is the only server of the second cluster.
const Neighbour Name = "x1"

// IsClient reports whether the node is a client agent.
func (n Name) IsClient() bool { return n[0] == 'c' }

// MayVote reports whether the node is a server, and not a read replica.
func (n Name) MayVote() bool { return n[0] == 's' }

// Zone returns a server's redundancy zone. The servers take turns in three zones.
func (n Name) Zone() string { return string('a' + (n[1]-'1')%3) }

// Shape describes the cluster at the start.
type Shape struct {
	Servers, Replicas, Clients int
	Recipe                     Recipe

	Zones     bool   // autopilot uses redundancy zones
	Secure    bool   // the cluster uses -secure and join tokens
	Init      bool   // its secrets come from `credentials init`, so all servers have the same configuration; needs Secure
	Ephemeral bool   // its client agents are ephemeral; needs Secure
	FixedIDs  bool   // node IDs are configured, so they survive the loss of a disk
	Neighbour bool   // a second cluster with the same datacenter name is within reach
	SlowDisks bool   // every sync of every server is slow, from the start until the repairs
	Pauses    bool   // the servers pause briefly in turn, from the first step until the repairs
	ExactDNS  bool   // each check waits until gossip and DNS are at rest, and compares all members and instances
	Reaping   bool   // gossip reaps a client agent within seconds of its failure or leave
	Previous  []Name // the agents that run the previous release

	LeaveOnTerminate bool // SIGTERM also makes servers leave; needs a recipe that lists all servers
}

// valid reports whether the options fit together.
func (s Shape) valid() bool {
	return s.Recipe.Fits(s) && (!s.Init && !s.Ephemeral || s.Secure)
}

// BootstrapExpect returns the first servers' bootstrap_expect, or 0 if one of them is in bootstrap mode instead.
func (s Shape) BootstrapExpect() int {
	if s.Recipe.Expects() && (!s.Secure || s.Init) {
		return s.Servers
	}
	return 0
}

// Slow reports whether all servers are slow.
func (s Shape) Slow() bool { return s.SlowDisks || s.Pauses }

// Names returns the cluster's agents, servers first.
func (s Shape) Names() []Name {
	return slices.Concat(numbered("s", s.Servers), numbered("r", s.Replicas), numbered("c", s.Clients))
}

func numbered(prefix string, count int) (names []Name) {
	for i := range count {
		names = append(names, Name(fmt.Sprint(prefix, i+1)))
	}
	return names
}

// Story is a history of a cluster.
type Story struct {
	Shape Shape
	Steps []Step
}

// Step is a set of simultaneous events.
type Step struct {
	Events  []Event
	Wait    time.Duration // the time that passes after the events
	Hurried bool          // the next step follows without a check
}

// Event is something that happens to nodes, or to the whole cluster.
type Event struct {
	Verb   Verb
	Nodes  []Name
	Others []Name // the other side of a block or a join
	OneWay bool   // only connections from Nodes to Others are affected
}

// On returns an event that happens to nodes.
func On(verb Verb, nodes ...Name) Event { return Event{Verb: verb, Nodes: nodes} }

// Split returns the step's events with one node each. Blocks keep their groups.
func (s Step) Split() (events []Event) {
	for _, e := range s.Events {
		if e.Verb.IsBlock() || len(e.Nodes) == 0 {
			events = append(events, e)
			continue
		}
		for _, n := range e.Nodes {
			events = append(events, Event{Verb: e.Verb, Nodes: []Name{n}, Others: e.Others, OneWay: e.OneWay})
		}
	}
	return events
}

// Events returns all events of the story, with one node each.
func (s Story) Events() (events []Event) {
	for _, step := range s.Steps {
		events = append(events, step.Split()...)
	}
	return events
}

// Covers reports whether a block affects connections from one node to another.
func (e Event) Covers(from, to Name) bool {
	return slices.Contains(e.Nodes, from) && slices.Contains(e.Others, to) ||
		!e.OneWay && slices.Contains(e.Nodes, to) && slices.Contains(e.Others, from)
}
