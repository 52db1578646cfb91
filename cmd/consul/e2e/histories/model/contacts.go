package model

import (
	"maps"
	"slices"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// contact says for how long an agent certainly tries another agent's present address. Contacts decide which agents must find each
// other without an operator, unless retry_join names all servers.
type contact int

const (
	untilExit contact = iota + 1
	saved             // also after a restart
)

// Met records that the agents see each other as alive, and have saved each other's addresses.
func (c *Cluster) Met(names []story.Name) {
	for _, name := range names {
		n := c.Node(name)
		for _, other := range names {
			n.contacts[other] = saved
		}
	}
}

// Scattered reports whether the working agents may need `consul join` to form one gossip pool.
func (c *Cluster) Scattered() bool {
	return c.has(func(n *Node) bool { return c.mayMiss(n, func(*Node) bool { return true }) })
}

// stray reports whether an agent may be outside the leader's gossip pool.
func (c *Cluster) stray(n *Node) bool {
	return c.mayMiss(n, func(s *Node) bool { return s.Vote != NoVoter && !s.Empty })
}

// mayMiss reports whether a working agent has no chain of contacts to one of the working agents that match.
func (c *Cluster) mayMiss(n *Node, match func(*Node) bool) bool {
	if c.Shape.Recipe.ListsAll() || !n.Works() {
		return false
	}
	pool := []*Node{n}
	for i := 0; i < len(pool); i++ {
		for _, o := range c.Nodes {
			if o.Works() && !slices.Contains(pool, o) && (c.seeks(pool[i], o) || c.seeks(o, pool[i])) {
				pool = append(pool, o)
			}
		}
	}
	return c.has(func(o *Node) bool { return o.Works() && match(o) && !slices.Contains(pool, o) })
}

// seeks reports whether one agent certainly tries another's address. A voter returns to retry_join while a Raft peer is missing, or
// an interrupted server has left fewer than three.
func (c *Cluster) seeks(from, to *Node) bool {
	return from.contacts[to.Name] != 0 || c.Shape.Recipe.HasHub() && to.Name == story.First && from.Vote == Voter && to.sought
}

// dropContacts records the effect of an event after which a node is down.
func (c *Cluster) dropContacts(n *Node, verb story.Verb) {
	forgets := verb == story.Wipe || verb == story.Leave || n.Left && n.Name.IsClient()
	maps.DeleteFunc(n.contacts, func(_ story.Name, kept contact) bool { return forgets || kept != saved })
	for _, o := range c.Nodes {
		noticed := o.Up || n.Left && c.inStep(o) // gossip retries a failed member only at random, and one that left never
		if noticed || forgets || n.Removed || verb == story.Move {
			delete(o.contacts, n.Name)
		}
	}
	awaited := verb == story.Interrupt && c.calm && len(c.step) == 1 && c.Count(func(o *Node) bool { return o.Name.MayVote() }) <= 3
	leaves := verb.IsLeave() && !awaited
	if leaves || n.Removed || verb == story.Move && !c.Faultless() { // a faulty agent does not reload its retry_join
		n.sought = false
	}
}

// readJoinList gives a starting agent the contacts in its retry_join. A list of several servers is used until any one responds.
func (c *Cluster) readJoinList(n *Node) {
	for _, o := range c.Nodes {
		responds := !o.Name.IsClient() && o.Works() && !o.Empty && !c.inStep(o) && len(c.Blocks) == 0
		if n.ListsAll && responds || c.Shape.Recipe.HasHub() && o.Name == story.First {
			n.contacts[o.Name] = max(n.contacts[o.Name], untilExit)
		}
	}
}

// doubtContacts records that a running agent deletes a saved address once it considers that member failed. The search for an
// interrupted server depends on the others' memory, so it is certain only while nothing happens to them.
func (c *Cluster) doubtContacts(e story.Event) {
	for _, n := range c.Nodes {
		if n.Left && !slices.Contains(e.Nodes, n.Name) {
			n.sought = false
		}
		for _, o := range c.Nodes {
			if n.Up && n.contacts[o.Name] == saved && (!n.Works() || !o.Works() || len(c.Blocks) > 0) {
				n.contacts[o.Name] = untilExit
			}
		}
	}
}

// inStep reports whether an event of the current step has happened to a node.
func (c *Cluster) inStep(n *Node) bool {
	return slices.ContainsFunc(c.step, func(e story.Event) bool { return !e.Verb.IsBlock() && slices.Contains(e.Nodes, n.Name) })
}
