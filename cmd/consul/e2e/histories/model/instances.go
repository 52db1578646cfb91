package model

import (
	"slices"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// Each client agent has one instance of a service. This file says which instances DNS returns, and which members gossip lists as alive,
// once the cluster is at rest.

// Verdict says whether a list must include an instance or a member.
type Verdict int

// The values of Verdict.
const (
	Either Verdict = iota // it depends on timing that the story leaves open
	Included
	Omitted
)

func includedIf(condition bool) Verdict {
	if condition {
		return Included
	}
	return Omitted
}

// instance records what has happened to a client agent since it last ran in a cluster at rest with a leader.
type instance struct {
	healthy    Verdict // in the catalog
	moved      bool    // the catalog lacks its new address
	lacksPeers bool    // it has discarded its saved peers, or may have failed to reach them at its start
}

// view is the knowledge of a running agent.
type view struct {
	replica   bool                   // it has run since the cluster was last at rest with a leader
	metServer bool                   // a server has run since its start
	last      map[story.Name]Verdict // the instances that it keeps while it reaches no other agent
}

// Lookup is the demand on an agent's response to a service lookup.
type Lookup struct {
	Instances map[story.Name]Verdict
	MayFail   bool // SERVFAIL is also correct
	MustFail  bool // only SERVFAIL is correct
}

// MayLead reports whether any possible peer set has a quorum. If not, the catalog cannot change.
func (c *Cluster) MayLead() bool { return c.mayDoWithout(nil) }

// MustRest reports whether the model can predict gossip and DNS. That needs a leader and no fault, or else certainly no leader, and
// no faults other than pauses and complete partitions.
func (c *Cluster) MustRest() bool {
	if c.MayLead() {
		return c.MustLead() && c.Faultless()
	}
	partial := func(e story.Event) bool {
		return e.Verb != story.Partition || e.OneWay || len(e.Nodes)+len(e.Others) < len(c.Nodes)
	}
	return !slices.ContainsFunc(c.Blocks, partial) && !c.has(func(n *Node) bool { return n.Fault != "" && n.Fault != story.Pause })
}

// Alive says whether an agent's gossip pool lists a member as alive at its present address.
func (c *Cluster) Alive(agent, member *Node) Verdict {
	reaches := c.reaches(agent, member)
	if reaches && !c.MayLead() && (c.adrift(agent) || c.adrift(member) || !c.hasAnchor(agent)) {
		return Either
	}
	return includedIf(reaches)
}

// LookupAt returns the demand on a working agent.
func (c *Cluster) LookupAt(agent *Node) Lookup {
	l, leads := Lookup{Instances: map[story.Name]Verdict{}}, c.MayLead()
	if !leads && !agent.view.replica {
		l.MayFail, l.MustFail = true, !agent.view.metServer
	}
	rest := Omitted // whether any instance remains
	for _, n := range c.clients() {
		v := c.observed(agent, n)
		switch {
		case leads:
			v = includedIf(n.Up && !n.Failing)
		case v != Omitted && n.instance.healthy != Included:
			v = n.instance.healthy
		}
		l.Instances[n.Name] = v
		if v != Omitted && rest != Included {
			rest = v
		}
	}
	for _, n := range c.clients() { // without a leader, an agent returns the catalog's instances instead of none
		switch {
		case leads || rest == Included:
		case rest == Omitted:
			l.Instances[n.Name] = n.instance.healthy
		case n.instance.healthy != Omitted:
			l.Instances[n.Name] = Either
		}
	}
	return l
}

// Rested records that all working agents have met the demands of Alive and LookupAt.
func (c *Cluster) Rested() {
	if c.MayLead() {
		for _, n := range c.Nodes {
			if n.Up {
				n.instance, n.view.replica = instance{}, true
			}
			n.instance.healthy = includedIf(n.Up && !n.Failing)
		}
	}
	for _, n := range c.clients() {
		n.instance.lacksPeers = n.instance.lacksPeers && !c.reachesServer(n)
	}
	for _, agent := range c.Nodes {
		last := map[story.Name]Verdict{}
		for _, n := range c.clients() {
			last[n.Name] = c.observed(agent, n)
		}
		agent.view.last = last
	}
}

// trackInstances records the effect of an event on the catalog, and on each agent's view.
func (c *Cluster) trackInstances(e story.Event) {
	serverExits := (e.Verb == story.Kill || e.Verb == story.Stop) && !e.Nodes[0].IsClient()
	mayWrite := !serverExits && c.MayLead()
	for _, n := range c.clients() {
		if mayWrite {
			n.instance.healthy = Either
		}
		subject := slices.Contains(e.Nodes, n.Name)
		n.instance.moved = n.instance.moved || subject && e.Verb == story.Move
		n.instance.lacksPeers = n.instance.lacksPeers || n.Left || subject && e.Verb == story.Start && !c.Faultless()
	}
	for _, agent := range c.Nodes {
		if !agent.Up {
			agent.view = view{}
			continue
		}
		agent.view.metServer = agent.view.metServer || c.has(func(s *Node) bool { return s.Up && !s.Name.IsClient() })
		for _, n := range c.clients() {
			if c.observed(agent, n) != agent.view.last[n.Name] { // it may be cut off before it notices the change
				delete(agent.view.last, n.Name)
			}
		}
	}
}

// observed says whether an agent finds an instance healthy at its address in the catalog. That needs another agent as a witness.
func (c *Cluster) observed(agent, n *Node) Verdict {
	witnessed := !c.adrift(agent) && c.has(func(w *Node) bool { return w != agent && c.reaches(agent, w) && !c.adrift(w) })
	now, last := includedIf(c.reaches(agent, n) && !n.instance.moved && !n.Failing), agent.view.last[n.Name]
	switch {
	case witnessed || n == agent:
		return now
	case last != now && c.has(func(w *Node) bool { return w != agent && c.reaches(agent, w) && w.view.metServer }):
		return Either // that agent may have rejoined before it lost the server
	default:
		return last
	}
}

func (c *Cluster) reaches(a, b *Node) bool {
	return a.Works() && b.Works() && c.linked(story.BlockGossip, a, b)
}

// adrift reports whether a client agent has no contact with the pool: it reaches no server, it has no peers, and the catalog has no
// healthy instance at its address. An agent that has left before the outage may be retired, so the pool must not pull it back.
func (c *Cluster) adrift(n *Node) bool {
	unknown := n.instance.moved || n.instance.healthy != Included
	return unknown && n.instance.lacksPeers && !c.reachesServer(n)
}

func (c *Cluster) reachesServer(n *Node) bool {
	return c.has(func(s *Node) bool { return !s.Name.IsClient() && c.reaches(n, s) })
}

// hasAnchor reports whether an agent reaches one that has not restarted in the outage, and so remembers the pool.
func (c *Cluster) hasAnchor(n *Node) bool {
	return c.has(func(o *Node) bool { return o.view.replica && c.reaches(n, o) })
}

func (c *Cluster) clients() []*Node {
	return c.matching(func(n *Node) bool { return n.Name.IsClient() })
}
