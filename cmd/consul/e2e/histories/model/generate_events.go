package model

import (
	"fmt"
	"slices"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// maxServers limits how far a cluster grows.
const maxServers = 6

// event chooses the nodes for a verb. It has none if no node qualifies.
func (g *generator) event(verb story.Verb) story.Event {
	c, e := g.cluster, story.Event{Verb: verb}
	switch {
	case !verb.HasNodes():
	case verb.IsBlock():
		return g.block(verb)
	case verb == story.Add:
		servers := c.Count(func(n *Node) bool { return n.Name.MayVote() })
		for i := servers; i < min(servers+pick(g, 1, 1, 2), maxServers); i++ {
			e.Nodes = append(e.Nodes, story.Name(fmt.Sprint("s", i+1)))
		}
	case verb == story.Join:
		e.Nodes, e.Others, e.OneWay = []story.Name{pick(g, c.Nodes...).Name}, []story.Name{pick(g, c.Nodes...).Name}, true
	default:
		e.Nodes = g.targets(verb)
	}
	return e
}

// targets returns one, two or all of the nodes that a verb can apply to. It prefers servers, unless the client agents are ephemeral.
func (g *generator) targets(verb story.Verb) []story.Name {
	withClients := verb == story.Start || verb == story.Clone || g.chance(20)
	onlyClients := !withClients && g.cluster.Shape.Ephemeral && g.chance(60)
	names := g.cluster.Names(func(n *Node) bool {
		return (withClients || n.Name.IsClient() == onlyClients) && g.cluster.Allows(story.On(verb, n.Name))
	})
	switch verb {
	case story.Transfer, story.Merge:
		return g.some(names, 1)
	case story.Start, story.Repoint:
		return g.some(names, pick(g, 1, 2, len(names), len(names)))
	}
	return g.some(names, pick(g, 1, 1, 1, 2, 2, len(names)))
}

// block separates a group, mostly of servers, from all other nodes or from some.
func (g *generator) block(verb story.Verb) story.Event {
	withClients := g.chance(20) || g.cluster.Shape.Servers == 1
	candidates := g.cluster.Names(func(n *Node) bool { return withClients || !n.Name.IsClient() })
	group := g.some(candidates, 1+g.IntN(max(len(candidates)-1, 1)))
	rest := g.cluster.Names(func(n *Node) bool { return !slices.Contains(group, n.Name) })
	if len(rest) == 0 {
		return story.Event{Verb: verb}
	}
	if g.chance(20) {
		rest = g.some(rest, 1+g.IntN(len(rest)))
	}
	if g.chance(50) {
		group, rest = rest, group
	}
	return story.Event{Verb: verb, Nodes: group, Others: rest, OneWay: verb != story.Partition && g.chance(25)}
}

// some returns up to count of the names, in their order.
func (g *generator) some(names []story.Name, count int) []story.Name {
	names = slices.Clone(names)
	for len(names) > max(count, 0) {
		i := g.IntN(len(names))
		names = slices.Delete(names, i, i+1)
	}
	return names
}
