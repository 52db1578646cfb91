package model

import (
	"slices"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// HasClientOutage reports whether a seed's history is a client outage, in which client agents change while there is no leader. That
// holds for a quarter of the seeds, none of which has the other kind of outage.
func HasClientOutage(seed uint64) bool { return seed%3 != 0 && seed%8 >= 5 }

// clientOutage takes one or two client agents down, changes them, and starts them again. The servers lose their quorum before or
// between these steps, and return only with the repairs.
func (g *generator) clientOutage() story.Story {
	shape := story.Shape{Servers: pick(g, 1, 1, 1, 2, 3), Clients: 4, ExactDNS: true, Neighbour: g.chance(30), Reaping: g.chance(20)}
	g.cluster = New(shape)
	g.settle()
	clients := g.cluster.Names(func(n *Node) bool { return n.Name.IsClient() })
	targets, checked := g.some(clients, pick(g, 1, 2, 2)), g.some(clients, pick(g, 0, 1))
	outageAt := pick(g, 0, 0, 0, 0, 1, 2, 3)

	var down, changes []story.Event
	for i, name := range targets {
		down = append(down, story.On(pick(g, story.Kill, story.Kill, story.Kill, story.Stop, story.Stop, story.Interrupt, story.Leave), name))
		changes = append(changes, g.clientChange(name, i == 0)...)
	}
	steps := [][]story.Event{
		append(down, story.On(story.FailCheck, checked...)),
		changes,
		{story.On(story.Start, targets...), story.On(story.PassCheck, g.some(checked, pick(g, 0, 1, 1))...)},
	}
	if outageAt == len(steps) || g.chance(20) {
		steps = append(steps, []story.Event{g.clientFault(clients)}, []story.Event{{Verb: story.Heal}})
	}
	for i, events := range steps {
		if i == outageAt {
			g.checkLastStep() // so that the model knows the catalog
			g.loseQuorum()
		}
		g.briefStep(i == 0 && g.chance(30) || i == 1, events...)
	}
	g.checkLastStep()
	return story.Story{Shape: shape, Steps: g.steps}
}

// clientChange returns at most one event for a client agent that is down. The first agent gets the event that the shape is made for.
func (g *generator) clientChange(name story.Name, first bool) []story.Event {
	switch shape := g.cluster.Shape; {
	case first && shape.Neighbour:
		return []story.Event{story.On(story.Rebuild, name)}
	case first && shape.Reaping:
		return []story.Event{story.On(story.Reap, name)}
	case g.chance(30):
		return nil
	}
	return []story.Event{story.On(pick(g, story.Rename, story.Rename, story.Move, story.Move, story.ForceLeave), name)}
}

// clientFault pauses a client agent, or cuts off one or two. The sides of a partition would reap each other, and then need a server.
func (g *generator) clientFault(clients []story.Name) story.Event {
	if g.cluster.Shape.Reaping || g.chance(25) {
		return story.On(story.Pause, g.some(clients, 1)...)
	}
	group := g.some(clients, pick(g, 1, 1, 2))
	rest := g.cluster.Names(func(n *Node) bool { return !slices.Contains(group, n.Name) })
	return story.Event{Verb: story.Partition, Nodes: group, Others: rest}
}

// loseQuorum stops all servers, or just enough of them.
func (g *generator) loseQuorum() {
	servers := g.cluster.Names(func(n *Node) bool { return n.Name.MayVote() })
	lost := g.some(servers, pick(g, len(servers), len(servers)-g.quorum()+1, len(servers)-g.quorum()+1))
	g.briefStep(g.chance(50), story.On(pick(g, story.Kill, story.Kill, story.Stop), lost...))
}

func (g *generator) checkLastStep() {
	if len(g.steps) > 0 {
		g.steps[len(g.steps)-1].Hurried = false
	}
}

// briefStep adds the allowed events as a step without a wait, because the check already waits until the cluster is at rest.
func (g *generator) briefStep(hurried bool, events ...story.Event) {
	var allowed []story.Event
	for _, e := range events {
		allowed = append(allowed, g.apply(e)...)
	}
	g.cluster.EndStep(nil)
	if len(allowed) > 0 {
		g.steps = append(g.steps, story.Step{Events: allowed, Hurried: hurried})
	}
}
