// Package model says what must hold after each step of a history, and generates histories. It is pure, and shares no code with the
// product.
//
// Autopilot changes the peer set at times that the test cannot see. The model therefore knows which servers are certainly voters and
// which may be, and demands only what follows for every possible peer set. Each observation of the real peer set narrows that down.
package model

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// Vote is the model's knowledge of whether a server is a voter.
type Vote int

// The values of Vote.
const (
	NoVoter Vote = iota
	MaybeVoter
	Voter
)

// Node is an agent's state.
type Node struct {
	Name  story.Name
	Up    bool
	Fault story.Verb // empty: none
	Vote  Vote
	Settings

	Previous  bool // it runs the previous release; see Cluster.FromConsul
	Empty     bool // it is a new or wiped server, and has not been seen with the log
	Moved     bool // the peer set may have its old address
	Left      bool // it was told to leave, and has not started since
	Removed   bool // an operator removed it, and it has not started since
	Repointed bool // its retry_join names the second cluster
	Destroyed bool // its machine is permanently gone

	contacts map[story.Name]contact
	sought   bool // the voters certainly search for it while it is missing
	view     view

	// Only for servers:
	dismissed bool   // it has left or was removed, and the leader may not know of its return
	lostVoter bool   // its lost disk certainly still has a vote
	down      period // it does not run
	suspect   period // the leader may consider it failed

	// Only for client agents:
	Registered bool // it is certainly in the catalog
	Disturbed  bool // it may have lost its service or its lock
	Failing    bool // its service's check is critical
	instance   instance
}

// Works reports whether the agent runs without a fault of its own.
func (n *Node) Works() bool { return n.Up && n.Fault == "" }

// Locked records that a client agent's service is healthy, and that it holds a new lock.
func (n *Node) Locked() { n.Registered, n.Disturbed = true, false }

// Cluster is a cluster's state.
type Cluster struct {
	Shape  story.Shape
	Nodes  []*Node
	Blocks []story.Event
	Merged bool // an operator has tried to join the second cluster

	FromConsul bool // HashiCorp Consul takes the place of the previous release

	now        time.Duration // see Advance
	expect     int           // the lowest bootstrap_expect of any server
	majorities [][]*Node     // groups that are a majority of every possible peer set

	lost     int           // possible voters whose disk is gone
	rotated  int           // CA rotations that an operator has requested
	restored bool          // an operator has requested a snapshot restore
	step     []story.Event // the events of the current step
	calm     bool          // the current step began with a leader, and without blocks, faults or slow servers
	leaves   bool          // the last step had only leaves that the servers could have rejected, so a quorum must remain
}

// New returns a healthy cluster. Observe tells it the voters.
func New(shape story.Shape) *Cluster {
	c := &Cluster{Shape: shape, expect: shape.BootstrapExpect()}
	for _, name := range shape.Names() {
		n := newNode(shape.Recipe, name)
		n.Previous, n.Disturbed = slices.Contains(shape.Previous, name), name.IsClient()
		if name.MayVote() {
			n.Vote = MaybeVoter
		}
		c.Nodes = append(c.Nodes, n)
	}
	return c
}

// Node returns the node with a name, or nil.
func (c *Cluster) Node(name story.Name) *Node {
	for _, n := range c.Nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// Names returns the names of the nodes that match.
func (c *Cluster) Names(match func(*Node) bool) (names []story.Name) {
	for _, n := range c.Nodes {
		if match(n) {
			names = append(names, n.Name)
		}
	}
	return names
}

// Count returns the number of nodes that match.
func (c *Cluster) Count(match func(*Node) bool) int { return len(c.Names(match)) }

func (c *Cluster) has(match func(*Node) bool) bool { return slices.ContainsFunc(c.Nodes, match) }

// Faultless reports whether there is no block and no fault. Agents may be down.
func (c *Cluster) Faultless() bool {
	return len(c.Blocks) == 0 && !c.has(func(n *Node) bool { return n.Fault != "" })
}

// RunsConsul reports whether a node runs HashiCorp Consul. The model demands as much of our previous release as of this one.
func (c *Cluster) RunsConsul(n *Node) bool { return n.Previous && c.FromConsul }

func (c *Cluster) hasConsulServer() bool {
	return c.has(func(n *Node) bool { return c.RunsConsul(n) && !n.Name.IsClient() })
}

// blocked reports whether a kind of block, or a partition, affects connections from one node to another.
func (c *Cluster) blocked(kind story.Verb, from, to *Node) bool {
	return slices.ContainsFunc(c.Blocks, func(e story.Event) bool {
		return (e.Verb == kind || e.Verb == story.Partition) && e.Covers(from.Name, to.Name)
	})
}

// linked reports whether two nodes can connect to each other, as far as a kind of block is concerned.
func (c *Cluster) linked(kind story.Verb, a, b *Node) bool {
	return !c.blocked(kind, a, b) && !c.blocked(kind, b, a)
}
