package model

import (
	"slices"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// Allows reports whether an event from Step.Split is possible now, and whether the product promises to survive it.
func (c *Cluster) Allows(e story.Event) bool {
	switch {
	case len(c.step) > 0 && (e.Verb == story.Merge || c.step[0].Verb == story.Merge):
		return false // a client agent whose servers stop during the join may move
	case len(c.step) > 0 && (e.Verb == story.Clone || c.step[0].Verb == story.Clone):
		return false // a copy may take the place of an original that the cluster cannot reach
	case e.Verb.IsBlock():
		return true
	case !e.Verb.HasNodes():
		return c.allowsOnCluster(e.Verb)
	}
	if slices.ContainsFunc(c.step, func(o story.Event) bool { return !o.Verb.IsBlock() && slices.Equal(o.Nodes, e.Nodes) }) {
		return false // an agent takes part in one event per step
	}
	n := c.Node(e.Nodes[0])
	if n == nil {
		return e.Verb == story.Add && e.Nodes[0].MayVote()
	}
	return !n.Destroyed && c.allowsOn(n, e)
}

func (c *Cluster) allowsOnCluster(verb story.Verb) bool {
	switch verb {
	case story.Heal:
		return !c.Faultless()
	case story.RotateCA:
		return c.Shape.Secure && c.MustLead() && c.tokensSurviveRotation()
	case story.RotateGossipKey:
		return c.Shape.Secure && c.MustLead()
	}
	return c.MustLead()
}

func (c *Cluster) allowsOn(n *Node, e story.Event) bool {
	server := !n.Name.IsClient()
	switch e.Verb {
	case story.Start:
		return !n.Up
	case story.Kill:
		return n.Up
	case story.Stop, story.Leave, story.Interrupt:
		return n.Works()
	case story.Wipe:
		return (server || c.Shape.Ephemeral) && (n.Up || !n.Empty) && c.survivesWipe(n)
	case story.Destroy:
		return server && c.survivesWipe(n) && c.tokensSurviveRotation()
	case story.Clone:
		return !server && n.Works() && c.calm
	case story.Pause:
		return n.Works() && (!server || !c.Shape.Pauses) // the end of a short pause would resume it
	case story.Move:
		return true
	case story.Rename, story.Reap, story.Rebuild, story.FailCheck, story.PassCheck:
		return !server && !c.Shape.Secure && c.allowsOnClient(n, e.Verb)
	case story.Upgrade:
		return n.Previous
	case story.ForceLeave:
		return !n.Up && !n.Removed && (!server || c.tokensSurviveRotation())
	case story.RemovePeer:
		return !n.Up && !n.Removed && server && c.tokensSurviveRotation()
	case story.Transfer:
		return n.Works() && n.Vote == Voter
	case story.Join:
		other := c.Node(e.Others[0])
		return n.Works() && other != nil && other != n && other.Works()
	case story.Repoint:
		return c.Shape.Neighbour && n.Works() && n.Vote == Voter && !n.Repointed
	case story.Merge:
		// An agent that has no cluster yet, or none any more, may choose either one.
		return c.Shape.Neighbour && c.Faultless() && !c.has(func(n *Node) bool { return !n.Up || n.Empty })
	}
	return e.Verb.IsFault() && n.Works()
}

// allowsOnClient covers the events that only client agents have. In a secure cluster, they would need new credentials or a server.
func (c *Cluster) allowsOnClient(n *Node, verb story.Verb) bool {
	switch verb {
	case story.Reap:
		return c.Shape.Reaping && !n.Up && c.Faultless()
	case story.Rebuild:
		return c.Shape.Neighbour && !n.Up && c.Faultless()
	case story.FailCheck, story.PassCheck:
		return n.Works() && n.Failing == (verb == story.PassCheck)
	}
	return true
}

// maxRotations is how often the CA can be rotated before the status asks for new join tokens.
const maxRotations = 3

// tokensSurviveRotation reports whether the join tokens stay current after one more CA rotation. Retiring a server also causes one.
func (c *Cluster) tokensSurviveRotation() bool {
	return !c.Shape.Secure || c.rotated+c.Count(func(n *Node) bool { return (n.Removed || n.Destroyed) && !n.Name.IsClient() }) < maxRotations
}

// survivesWipe reports whether every majority of the voters still includes an intact disk after a server has lost its own.
func (c *Cluster) survivesWipe(n *Node) bool {
	intact := c.Count(func(o *Node) bool { return o != n && o.Vote == Voter })
	return n.Vote == NoVoter || intact >= c.lost+1
}
