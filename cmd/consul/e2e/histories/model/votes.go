package model

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// A voter can lose its vote only if there is a reason, and if the servers that respond to the leader are a quorum without it. The
// leader's lease is no substitute for their responses.

const (
	minVoters = 3 // autopilot keeps at least these

	cleanupDelay    = 30 * time.Second // after this, autopilot also removes a failed voter from an odd number of voters
	earliestCleanup = 20 * time.Second // cleanupDelay, less the time that the leader may need to notice a server's return
	staleHealth     = 10 * time.Second // after this, the leader no longer promotes a server that is down
)

// Advance records the time since the history began. The cluster has been in its present state since the previous call.
func (c *Cluster) Advance(now time.Duration) {
	c.now = now
	c.update()
}

// update draws the conclusions from the cluster's present state.
func (c *Cluster) update() {
	for _, n := range c.Nodes {
		n.down = n.down.update(c.now, !n.Up)
		n.suspect = n.suspect.update(c.now, n.suspect.holds || c.mayLookFailed(n))
	}
	c.doubtVoters()
	c.trackMajorities()
}

// doubtVoters marks the voters that a leader may remove or demote from now on. Each doubt can lead to another.
func (c *Cluster) doubtVoters() {
	for {
		spare := c.mayHaveSpareVoter()
		for _, n := range c.Nodes {
			n.lostVoter = n.lostVoter && !n.Up && !n.dismissed && !spare
			n.sought = n.sought && (!spare || n.Works() && len(c.Blocks) == 0)
		}
		doubted := c.Names(func(n *Node) bool {
			reason := n.dismissed || spare && (c.mayLookFailed(n) || c.sharesZone(n))
			return n.Vote == Voter && reason && c.mayDoWithout(n)
		})
		if len(doubted) == 0 {
			return
		}
		for _, name := range doubted {
			c.Node(name).Vote = MaybeVoter
		}
	}
}

func (c *Cluster) mayLookFailed(n *Node) bool { return !n.Works() || len(c.Blocks) > 0 || c.stray(n) }

func (c *Cluster) sharesZone(n *Node) bool {
	return c.Shape.Zones && c.has(func(o *Node) bool { return o != n && o.Vote == Voter && o.Name.Zone() == n.Name.Zone() })
}

// mayHaveSpareVoter reports whether autopilot might remove a failed voter. It does so immediately from an even number of voters. From an
// odd number, it waits, and keeps bootstrap_expect voters.
func (c *Cluster) mayHaveSpareVoter() bool {
	certain := c.Count(func(n *Node) bool { return n.Vote == Voter })
	possible := c.Count(func(n *Node) bool { return n.Vote != NoVoter }) + c.lost
	overdue := c.has(func(n *Node) bool { return n.Vote == Voter && n.suspect.lasted(c.now, earliestCleanup) })
	return possible > minVoters && (possible != certain || possible%2 == 0 || c.Shape.Zones || overdue && possible > c.expect)
}

// mayDoWithout reports whether some leader may get responses from a quorum of the voters other than n. It assumes the best peer set: of
// the uncertain servers, only those that respond vote. Consul does not need the responses.
func (c *Cluster) mayDoWithout(n *Node) bool {
	return c.hasConsulServer() || c.has(func(leader *Node) bool {
		responds := func(o *Node) bool {
			cutOff := c.blocked(story.BlockRPC, leader, o) && c.blocked(story.BlockRPC, o, leader)
			return o.Vote != NoVoter && c.mayRespond(o) && !cutOff
		}
		responding := c.Count(func(o *Node) bool { return o != n && responds(o) })
		silent := c.Count(func(o *Node) bool { return o != n && (o.Vote == Voter && !responds(o) || o.lostVoter) })
		return responds(leader) && responding > silent
	})
}

// mayRespond reports whether a server's process may be running. A graceful exit lasts until the end of its step.
func (c *Cluster) mayRespond(n *Node) bool {
	return n.Up && n.Fault != story.Pause || slices.ContainsFunc(c.step, func(e story.Event) bool {
		return (e.Verb == story.Stop || e.Verb.IsLeave()) && e.Nodes[0] == n.Name
	})
}
