package model

import (
	"slices"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// Apply records an event that Allows has accepted. A leave counts as successful until EndStep.
func (c *Cluster) Apply(e story.Event) {
	if e.Verb == story.Stop {
		_, must := c.handsOver(c.Node(e.Nodes[0]))
		if must || c.Shape.LeaveOnTerminate && !e.Nodes[0].IsClient() {
			e.Verb = story.Interrupt
		}
	}
	c.step, c.leaves = append(c.step, e), false
	if (e.Verb == story.Add || e.Verb == story.Wipe) && e.Nodes[0].MayVote() {
		c.expect = 0 // an empty server may start without the setting
	}
	switch {
	case e.Verb.IsBlock():
		c.Blocks = append(c.Blocks, e)
	case e.Verb == story.Heal:
		c.Blocks = nil
		for _, n := range c.Nodes {
			n.Fault = ""
		}
	case e.Verb == story.Restore:
		c.restored = true
		for _, n := range c.Nodes {
			n.Registered, n.Disturbed = false, n.Name.IsClient()
		}
	case e.Verb == story.RotateCA:
		c.rotated++
	case e.Verb == story.Add:
		n := newNode(c.Shape.Recipe, e.Nodes[0])
		n.Empty, n.Vote, n.Settings = true, MaybeVoter, c.SettingsFor(n.Name)
		c.Nodes = append(c.Nodes, n)
		c.readJoinList(n)
	case e.Verb.HasNodes():
		c.applyTo(c.Node(e.Nodes[0]), e.Verb)
	}
	c.doubtContacts(e)
	c.update()
	c.markDisturbed()
	c.trackInstances(e)
}

func (c *Cluster) applyTo(n *Node, verb story.Verb) {
	switch verb {
	case story.Start:
		n.Settings = c.SettingsFor(n.Name)
		n.Up, n.Left, n.Removed = true, false, false
		c.readJoinList(n)
		if n.Name.MayVote() {
			n.Vote = max(n.Vote, MaybeVoter)
		}
	case story.Kill, story.Rename:
		n.exit()
	case story.Stop:
		n.exit()
		mayLeave, _ := c.handsOver(n)
		n.Left = n.Name.IsClient() || mayLeave
	case story.Leave, story.Interrupt:
		n.exit()
		n.Left, n.Repointed = true, false
	case story.Wipe, story.Destroy:
		n.exit()
		n.Destroyed = verb == story.Destroy
		if n.Vote != NoVoter {
			c.lost++
		}
		n.lostVoter = n.lostVoter || n.Vote == Voter
		n.Empty, n.Repointed, n.Vote = !n.Name.IsClient(), false, NoVoter
	case story.Move:
		n.exit()
		n.Moved = true
	case story.Upgrade:
		n.exit()
		n.Previous = false
	case story.ForceLeave, story.RemovePeer:
		n.Removed, n.Repointed = true, false
	case story.Repoint:
		n.Repointed = true
	case story.Merge:
		c.Merged = true
	case story.Rebuild:
		n.Destroyed = true
	case story.FailCheck, story.PassCheck:
		n.Failing, n.Disturbed = verb == story.FailCheck, true
	}
	if verb.IsFault() {
		n.Fault = verb
	}
	n.dismissed = n.dismissed || n.Name.MayVote() && (n.Left || n.Removed)
	n.Registered = n.Registered && !n.Left && !n.Removed
	if !n.Up {
		c.dropContacts(n, verb)
	}
}

func (n *Node) exit() { n.Up, n.Fault = false, "" }

// EndStep records that all events of a step have finished. rejected lists the servers that refused to leave.
func (c *Cluster) EndStep(rejected []story.Name) {
	step, calm := c.step, c.calm
	c.step, c.calm = nil, false
	for _, name := range rejected {
		n := c.Node(name)
		n.Up, n.Left = true, false
	}
	if !calm || slices.ContainsFunc(step, func(e story.Event) bool { return !e.Verb.IsLeave() }) {
		return
	}
	if !c.has(func(n *Node) bool { return n.Up && n.Vote == Voter }) {
		return // the last voter keeps its peer set, and it is unknown which server that was
	}
	c.removeLeavers(step)
	c.leaves = !slices.ContainsFunc(step, func(e story.Event) bool { return e.Verb == story.Interrupt })
}

// removeLeavers takes the vote from the servers that have left, if the remaining voters have a quorum. Otherwise, doubtVoters has
// already decided which of them certainly keep it.
func (c *Cluster) removeLeavers(leaves []story.Event) {
	before := map[*Node]Vote{}
	for _, e := range leaves {
		n := c.Node(e.Nodes[0])
		if !n.Up {
			before[n], n.Vote = n.Vote, NoVoter
		}
	}
	if c.MustLead() {
		return
	}
	for n, vote := range before {
		n.Vote = vote
	}
}

// Peers is an observation of the committed peer set.
type Peers struct {
	Voters   []story.Name
	Lost     int          // voters that are no present server, because their disk is gone
	CaughtUp []story.Name // members that are listed at their present address, and have the log
}

// Observe records the real peer set.
func (c *Cluster) Observe(p Peers) {
	c.lost = p.Lost
	c.majorities = [][]*Node{c.matching(func(n *Node) bool { return n.Name.MayVote() && c.mayRespond(n) })} // they have committed it
	for _, n := range c.Nodes {
		if slices.Contains(p.CaughtUp, n.Name) {
			n.Empty, n.Moved = false, false
		}
		if n.Works() && len(c.Blocks) == 0 && !c.stray(n) {
			n.dismissed, n.suspect = false, period{}
		}
		votes := slices.Contains(p.Voters, n.Name)
		n.lostVoter = n.lostVoter && (votes || p.Lost > 0)
		switch {
		case votes && n.Empty: // with a fixed ID, the entry may still be its predecessor's
			n.Vote = min(n.Vote, MaybeVoter)
			c.lost++
		case votes:
			n.Vote, n.sought = Voter, n.sought || n.Up
		case !n.Up && (n.Left || n.Removed) || n.down.lasted(c.now, staleHealth):
			n.Vote = NoVoter
		default:
			n.Vote = min(n.Vote, MaybeVoter)
		}
	}
	c.update()
	c.calm = c.Faultless() && c.MustLead() && !c.Shape.Slow() && !c.Scattered()
}

// markDisturbed marks the client agents that the leader may rightly consider failed.
func (c *Cluster) markDisturbed() {
	// After an outage of all servers, Consul does not wait for the client agents that its gossip snapshot lacks.
	forgetful := c.hasConsulServer() && !c.has(func(s *Node) bool { return s.Name.MayVote() && s.Up })
	for _, n := range c.Nodes {
		if n.Name.IsClient() && (!n.Works() || !c.hasWitness(n) || forgetful || c.stray(n)) {
			n.Disturbed = true
		}
	}
}

// hasWitness reports whether any leader can learn that a client agent is alive, directly or from a voter.
func (c *Cluster) hasWitness(client *Node) bool {
	everyServer := func(ok func(*Node) bool) bool {
		return !c.has(func(s *Node) bool { return s.Name.MayVote() && s.Up && !ok(s) })
	}
	gossips := func(s *Node) bool { return c.linked(story.BlockGossip, s, client) }
	if everyServer(func(s *Node) bool { return gossips(s) && (s.Fault == "" || s.Fault == story.Pause) }) {
		return true
	}
	return c.has(func(w *Node) bool {
		return w.Vote == Voter && w.Works() && gossips(w) && everyServer(func(s *Node) bool { return gossips(s) || c.linked(story.BlockRPC, s, w) })
	})
}

// Recovering records that an operator replaces the peer set.
func (c *Cluster) Recovering() {
	c.majorities = nil
	for _, n := range c.Nodes {
		n.Vote, n.lostVoter = min(n.Vote, MaybeVoter), false
	}
}
