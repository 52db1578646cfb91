package model

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// maxEvents limits the events of a history. An event may have several nodes.
const maxEvents = 12

// themes lists the events that a history can specialize in. A theme that appears twice is twice as likely.
var themes = [][]story.Verb{
	{story.Kill, story.Stop}, {story.Leave, story.Interrupt}, {story.Wipe}, {story.Move}, {story.Add},
	{story.Kill, story.Wipe}, {story.Stop, story.Wipe}, {story.Kill, story.Leave}, {story.Stop, story.Leave}, {story.Stop, story.Interrupt},
	{story.Kill, story.ForceLeave, story.RemovePeer},
	{story.Destroy, story.Add}, {story.Interrupt, story.Wipe, story.Move},
	{story.Pause},
	{story.HangDisk, story.SlowDisk, story.FillDisk, story.ExhaustFiles, story.LosePackets, story.DropLargePackets},
	{story.BlockRPC}, {story.BlockGossip}, {story.BlockGossip}, {story.BlockGossip}, {story.Partition},
	{story.Save, story.Restore}, {story.Transfer, story.Join},
}

// generator builds a story. It assumes that every event succeeds.
type generator struct {
	*rand.Rand
	cluster *Cluster
	verbs   []story.Verb
	steps   []story.Step
	events  int
}

// Generate returns the history for a seed. Each history uses only a few kinds of events (swarm testing), because a history of all
// kinds rarely repeats any of them, or combines two in the order that matters. Every third history also has outages.
// A quarter of the histories consist of a client outage instead; see HasClientOutage.
func Generate(seed uint64) story.Story {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	if HasClientOutage(seed) {
		return g.clientOutage()
	}
	outages := seed%3 == 0
	shape := g.shape(outages)
	if !shape.Zones { // with zones, autopilot may replace a slow voter
		shape.SlowDisks, shape.Pauses = seed%10 == 8, seed%10 == 9
	}
	g.cluster, g.verbs = New(shape), g.swarm(shape)
	g.settle()
	length := 6 + g.IntN(maxEvents-5)
	for range 100 { // few events may be possible
		switch room := length - g.events; {
		case outages && room >= outageEvents && g.cluster.MustLead() && (room < outageEvents+2 || g.chance(70)):
			g.outage()
		case room > 0:
			g.next(room)
		}
	}
	return story.Story{Shape: shape, Steps: g.steps}
}

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

func (g *generator) chance(percent int) bool { return g.IntN(100) < percent }

// shape prefers three servers, the smallest cluster in which a majority differs from all.
func (g *generator) shape(outages bool) story.Shape {
	s := story.Shape{Servers: pick(g, 1, 2, 3, 3, 3, 3, 3, 5), Clients: pick(g, 1, 1, 2), Secure: g.chance(25), FixedIDs: g.chance(30)}
	if outages {
		s.Servers = pick(g, 2, 3, 3, 3, 3, 3, 4, 5, 5)
	}
	s.Zones = s.Servers == 5 && g.chance(50)
	s.Neighbour = !s.Secure && g.chance(20) // a secure cluster's gossip key keeps it apart
	if g.chance(15) {
		s.Replicas = 1
	}
	if g.chance(15) {
		s.Previous = g.some(s.Names(), 1+g.IntN(len(s.Names())))
	}
	if s.Secure && g.chance(60) {
		s.Init, s.Ephemeral = g.chance(75), g.chance(60)
	}
	s.Recipe = pick(g, slices.DeleteFunc(slices.Clone(story.Recipes), func(r story.Recipe) bool { return !r.Fits(s) })...)
	s.LeaveOnTerminate = outages && s.Recipe.ListsAll() && g.chance(30)
	return s
}

func (g *generator) swarm(shape story.Shape) (verbs []story.Verb) {
	for range pick(g, 1, 1, 2, 2, 3, 4) {
		verbs = append(verbs, pick(g, themes...)...)
	}
	if shape.Secure && g.chance(60) {
		verbs = append(verbs, story.RotateCA, story.RotateGossipKey)
	}
	if shape.Secure && g.chance(50) {
		verbs = append(verbs, pick(g, story.Wipe, story.Clone))
	}
	if shape.Ephemeral {
		verbs = append(verbs, story.Wipe, pick(g, story.Kill, story.Stop, story.Move, story.Pause))
	}
	if shape.Recipe == story.Single {
		verbs = append(verbs, story.Add, story.Stop)
	}
	if shape.Neighbour {
		verbs = append(verbs, pick(g, story.Repoint, story.Repoint, story.Repoint, story.Merge))
	}
	if len(shape.Previous) > 0 {
		verbs = append(verbs, story.Upgrade)
	}
	return verbs
}

// next adds steps with at most room events.
func (g *generator) next(room int) {
	before := g.events
	up := g.cluster.Names(func(n *Node) bool { return n.Name.MayVote() && n.Up })
	down := g.cluster.Names(func(n *Node) bool { return n.Name.MayVote() && !n.Up && !n.Destroyed })
	if room >= 3 && len(up) > 0 && len(down) > 0 && g.chance(30) {
		g.takeTurns(up, down)
	} else {
		g.step(room)
	}
	returned := slices.ContainsFunc(down, func(name story.Name) bool { return g.cluster.Node(name).Up })
	if returned && g.events-before < room && g.chance(40) {
		g.sync()
	}
}

// takeTurns stops all running servers, and starts the same ones or a different majority. No running server then remembers what has
// happened, so the cluster depends on its disks and its client agents.
func (g *generator) takeTurns(up, down []story.Name) {
	var events []story.Event
	if slices.Contains(g.verbs, story.Wipe) {
		events = g.apply(story.On(story.Wipe, g.some(up, 1)...))
	}
	g.endStep(append(events, g.apply(story.On(pick(g, story.Kill, story.Stop), up...))...), true)
	next := up
	if g.cluster.has(func(n *Node) bool { return n.Vote == Voter && slices.Contains(down, n.Name) }) {
		next = slices.Concat(down, g.some(up, (len(up)+len(down))/2+1-len(down)))
	}
	g.endStep(g.apply(story.On(story.Start, next...)), false)
}

// sync brings forward a client agent's periodic gossip sync, which most histories are too short to see.
func (g *generator) sync() {
	servers := g.cluster.Names(func(n *Node) bool { return n.Vote == Voter })
	if len(servers) > 0 {
		g.endStep(g.apply(story.Event{Verb: story.Join, Nodes: []story.Name{"c1"}, Others: g.some(servers, 1), OneWay: true}), false)
	}
}

// step adds a step of at most room events, and often a step that undoes it.
func (g *generator) step(room int) {
	running := g.cluster.Names(func(n *Node) bool { return n.Up })
	var events []story.Event
	for range min(pick(g, 1, 1, 1, 2), room) {
		events = append(events, g.apply(g.event(g.verb()))...)
	}
	if len(events) == 0 {
		return
	}
	stopped := slices.DeleteFunc(running, func(name story.Name) bool { return g.cluster.Node(name).Up })
	restart := len(stopped) > 0 && len(events) < room && g.chance(30)
	g.endStep(events, restart || g.chance(20))
	switch {
	case restart:
		g.endStep(g.apply(story.On(story.Start, stopped...)), g.chance(20))
	case len(events) < room && !g.cluster.Faultless() && g.chance(50):
		g.endStep(g.apply(story.Event{Verb: story.Heal}), g.chance(20))
	}
}

func (g *generator) endStep(events []story.Event, hurried bool) {
	if len(events) == 0 {
		return
	}
	step := story.Step{Events: events, Hurried: hurried}
	g.cluster.EndStep(nil)
	if !hurried {
		step.Wait = pick(g, 0, 0, 0, 0, 0, 2*time.Second, 8*time.Second)
		if slices.ContainsFunc(events, func(e story.Event) bool { return e.Verb.IsBlock() || e.Verb.IsFault() }) {
			step.Wait = pick(g, 0, 3*time.Second, 12*time.Second, 12*time.Second) // only timeouts reveal these
		}
		g.settle()
	}
	g.steps, g.events = append(g.steps, step), g.events+len(events)
}

// verb prefers repairs while the cluster has no quorum, because little can go wrong in that state.
func (g *generator) verb() story.Verb {
	repairs := 25
	if !g.cluster.MustLead() {
		repairs = 55
	}
	if g.chance(repairs) {
		return pick(g, story.Start, story.Start, story.Heal)
	}
	return pick(g, g.verbs...)
}

// settle assumes that the agents find each other, and that autopilot makes all running servers voters.
func (g *generator) settle() {
	c := g.cluster
	if c.Faultless() {
		c.Met(c.Names((*Node).Works))
	}
	if !c.MustLead() {
		return
	}
	c.Observe(Peers{
		Voters:   c.Names(func(n *Node) bool { return n.Name.MayVote() && (n.Up || n.Vote == Voter) }),
		Lost:     c.Count(func(n *Node) bool { return n.Empty && !n.Up }),
		CaughtUp: c.Names((*Node).Works),
	})
}

// apply returns the part of an event that is allowed, after applying it.
func (g *generator) apply(e story.Event) []story.Event {
	var nodes []story.Name
	allowed := false
	for _, single := range (story.Step{Events: []story.Event{e}}).Split() {
		if e.Verb.HasNodes() == (len(single.Nodes) > 0) && g.cluster.Allows(single) {
			g.cluster.Apply(single)
			nodes, allowed = append(nodes, single.Nodes...), true
		}
	}
	if !allowed {
		return nil
	}
	e.Nodes = nodes
	return []story.Event{e}
}
