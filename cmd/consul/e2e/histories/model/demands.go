package model

import (
	"slices"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// MustLead reports whether every possible peer set has a connected majority that works, so that a write must succeed.
func (c *Cluster) MustLead() bool {
	var usable []*Node
	for _, n := range c.Nodes {
		if n.Vote != NoVoter && n.Works() && (!n.Moved || len(c.Blocks) == 0 && !c.stray(n)) { // a new address spreads through gossip
			usable = append(usable, n)
		}
	}
	for _, group := range groupsOf(usable) {
		if c.connected(group) && (c.isMajority(group) || c.staysMajority(group)) {
			return true
		}
	}
	return c.leaves
}

// connected reports whether all servers of a group reach each other's RPC port.
func (c *Cluster) connected(group []*Node) bool {
	return !slices.ContainsFunc(group, func(a *Node) bool {
		return slices.ContainsFunc(group, func(b *Node) bool { return !c.linked(story.BlockRPC, a, b) })
	})
}

// isMajority assumes the worst peer set: of the uncertain servers, those outside the group vote, and those inside do not.
func (c *Cluster) isMajority(group []*Node) bool {
	inside := c.Count(func(n *Node) bool { return n.Vote == Voter && slices.Contains(group, n) })
	outside := c.Count(func(n *Node) bool { return n.Vote != NoVoter && !slices.Contains(group, n) }) + c.lost
	return inside > outside || outside == 0
}

// MayNeedRecovery reports whether lost disks may have cost the quorum. Nothing else justifies a recovery.
func (c *Cluster) MayNeedRecovery() bool { return c.lost > 0 && !c.MustLead() }

// MustServe returns the agents that must each accept writes. During a block, MustLead demands that only of some agent.
func (c *Cluster) MustServe() []story.Name {
	if len(c.Blocks) > 0 || !c.MustLead() {
		return nil
	}
	return c.Names(func(n *Node) bool { return n.Works() && !c.stray(n) && (n.Name.IsClient() || n.Vote == Voter) })
}

// MustKeepReads reports whether blocking reads through an agent may fail only after an outage. Consul is excused.
func (c *Cluster) MustKeepReads(name story.Name) bool {
	n := c.Node(name)
	gray := len(c.Blocks) > 0 || c.has(func(o *Node) bool { return o.Fault != "" && o.Fault != story.Pause })
	return n.established() && !gray && !c.stray(n) && !c.RunsConsul(n) && !c.hasConsulServer()
}

// MustResolve reports whether an agent that has found its node in DNS must continue to. A restore can remove the node, and reaches each
// agent at an unknown time.
func (c *Cluster) MustResolve(name story.Name) bool { return c.Node(name).established() && !c.restored }

// established reports whether the agent works, and the leader has no reason to remove its node.
func (n *Node) established() bool {
	return n.Works() && (n.Vote == Voter && !n.dismissed || n.Name.IsClient() && !n.Disturbed)
}

// MustKeepVote reports whether it is wrong to remove or demote a server.
func (c *Cluster) MustKeepVote(name story.Name) bool {
	if c.Shape.Pauses && c.mayHaveSpareVoter() { // gossip can declare a server failed during a short pause
		return false
	}
	n := c.Node(name)
	return n.Vote == Voter && !n.Moved && !c.Shape.Zones && !c.hasConsulServer()
}

// HasDeadServer reports whether a server that may vote has been down for long enough that autopilot removes it.
func (c *Cluster) HasDeadServer() bool {
	return c.has(func(n *Node) bool { return n.Vote != NoVoter && n.down.lasted(c.now, cleanupDelay) })
}

// MustRemove returns the dead voters of an observed peer set, if autopilot must remove one of them without an operator.
func (c *Cluster) MustRemove(p Peers) []story.Name {
	voters := len(p.Voters) + p.Lost
	spare := voters > minVoters && (voters%2 == 0 || voters > c.Shape.BootstrapExpect())
	if !spare || !c.Faultless() || c.Shape.Slow() || c.Shape.Zones || c.hasConsulServer() || c.Scattered() {
		return nil
	}
	return c.Names(func(n *Node) bool { return slices.Contains(p.Voters, n.Name) && n.down.lasted(c.now, cleanupDelay) })
}

// MustForget returns the ephemeral nodes that must disappear without an operator.
func (c *Cluster) MustForget() []story.Name {
	if !c.Shape.Ephemeral || !c.Faultless() || !c.MustLead() {
		return nil
	}
	return c.Names(func(n *Node) bool { return n.Name.IsClient() && !n.Up })
}

// Broken returns the nodes whose state must make the status report a problem.
func (c *Cluster) Broken() []story.Name {
	if c.hasConsulServer() {
		return nil
	}
	return c.Names(func(n *Node) bool {
		member := n.Vote == Voter || n.Registered && !c.RunsConsul(n) && !c.Shape.Ephemeral && !c.Shape.Reaping
		return member && (!n.Up || n.Fault == story.Pause || c.isolated(story.BlockRPC, n) || c.isolated(story.BlockGossip, n))
	})
}

// isolated reports whether there are other servers, and a kind of block cuts a node off from every agent in both directions.
func (c *Cluster) isolated(kind story.Verb, n *Node) bool {
	return c.has(func(o *Node) bool { return o != n && o.Vote == Voter }) &&
		!c.has(func(o *Node) bool { return o != n && (!c.blocked(kind, n, o) || !c.blocked(kind, o, n)) })
}

// Retired reports whether an operator has removed the node for good, so that the repairs do not start it.
func (n *Node) Retired() bool { return n.Removed && n.Vote == NoVoter }
