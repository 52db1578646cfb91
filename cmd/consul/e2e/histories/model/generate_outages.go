package model

import (
	"slices"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// outageEvents is the most events that an outage has.
const outageEvents = 5

// outage takes the quorum away, and gives it back with as few servers as possible. In between, an operator may try to remove or replace a
// server. A hurried step puts the next one within the lease of the leader, which usually survives.
func (g *generator) outage() {
	voters := g.cluster.Names(func(n *Node) bool { return n.Vote == Voter && n.Works() })
	g.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	if i := slices.Index(voters, story.First); i >= 0 && g.chance(75) {
		voters = append(slices.Delete(voters, i, i+1), story.First)
	}
	tolerance := len(voters) - g.quorum()
	if tolerance < 0 {
		g.step(1)
		return
	}
	first := pick(g, story.Kill, story.Kill, story.Kill, story.Kill, story.Stop, story.Destroy, story.Wipe)
	g.endStep(g.apply(story.On(first, voters[:tolerance]...)), g.chance(50))

	last := pick(g, story.Interrupt, story.Interrupt, story.Interrupt, story.Stop, story.Stop, story.Kill, story.Kill, story.Kill, story.Leave)
	beyond := voters[tolerance:min(tolerance+pick(g, 1, 1, 1, 2), len(voters))]
	operates := last == story.Kill || g.chance(30)
	g.endStep(g.apply(story.On(last, beyond...)), operates || g.chance(40))
	if operates {
		g.endStep(g.apply(g.event(pick(g, story.ForceLeave, story.RemovePeer))), g.chance(50))
	}
	if g.chance(20) {
		g.endStep(g.apply(g.event(story.Add)), g.chance(50))
	}
	g.restoreQuorum()
}

// quorum returns the majority of the servers that may vote.
func (g *generator) quorum() int {
	return (g.cluster.Count(func(n *Node) bool { return n.Vote != NoVoter })+g.cluster.lost)/2 + 1
}

// restoreQuorum starts servers that have their data, in a random order, until a write must succeed.
func (g *generator) restoreQuorum() {
	down := g.cluster.Names(func(n *Node) bool { return n.Vote != NoVoter && !n.Up })
	var started []story.Name
	for _, i := range g.Perm(len(down)) {
		if len(started) > 0 && g.cluster.MustLead() {
			break
		}
		for _, e := range g.apply(story.On(story.Start, down[i])) {
			started = append(started, e.Nodes...)
		}
	}
	if len(started) > 0 {
		g.endStep([]story.Event{story.On(story.Start, started...)}, false)
	}
}
