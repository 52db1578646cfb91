package gossip

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/serf/serf"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/lib/secret"
)

// forceLeave makes the pool treat a member as left.
func (a *gossipActor) forceLeave(ctx actor.Context, msg *messages.ForceLeave) {
	if !a.inPool(msg) {
		return
	}
	s, b := a.lib.serf, a.bridge
	member, known := a.cfg.View.Load().Member(msg.Node)
	remove := s.RemoveFailedNode
	if msg.Prune {
		remove = s.RemoveFailedNodePrune
	}
	if msg.Prune && msg.Expected() { // otherwise, the name may already be in use again
		remove = func(node string) error { return pruneRepeatedly(s, node) }
	}
	if a.beforeRestart.forceLeave(msg.Node, msg.Prune) {
		a.refresh(ctx, nil)
	} else if !known {
		runAsync(b, msg, func() (messages.Unit, error) {
			return messages.Unit{}, a.cfg.forceLeaveUnknown(msg.Node, msg.Token, remove)
		})
		return
	}
	a.log.Info(fmt.Sprintf("%s force leaving node %q", a.cfg.logPrefix(), msg.Node), zap.Bool("prune", msg.Prune))
	if _, pending := a.forcedLeaves[msg.Node]; pending {
		a.forcedLeaves[msg.Node] = a.forcedLeaves[msg.Node] || msg.Prune
		a.refresh(ctx, nil)
		msg.Answer(messages.Unit{})
		return
	}
	if announcedStatus(member.Status) == messages.MemberAlive {
		a.forceLeaveAlive(msg, member)
		return
	}
	runAsync(b, msg, func() (messages.Unit, error) {
		err := remove(msg.Node)
		if err == nil {
			a.deregisterLater(msg.Node, msg.Token)
		}
		return messages.Unit{}, err
	})
}

// A full sync repairs a missed leave, but not a missed prune.
const (
	// pruneRepetitions also reach a member whose Lamport clock is slightly ahead, and which therefore ignores the first broadcast.
	pruneRepetitions = 2
	// pruneRecipients is how many members also get a prune over TCP. In a small pool with failed members, every broadcast can miss one.
	pruneRecipients = 16
)

// pruneRepeatedly blocks. It stops if the member returns.
func pruneRepeatedly(s *serf.Serf, node string) error {
	if err := s.RemoveFailedNodePrune(node); err != nil {
		return err
	}
	for i := 0; i < pruneRepetitions && !listed(s, node); i++ {
		_ = s.RemoveFailedNodePrune(node) // the first broadcast has succeeded
	}
	if listed(s, node) {
		return nil
	}
	self := s.LocalMember().Name
	others := slices.DeleteFunc(membersOf(s.Members()), func(m messages.Member) bool { return m.Name == self || m.Status != messages.MemberAlive })
	for _, m := range others[:min(len(others), pruneRecipients)] {
		go sendLeaveIntent(s, m, leaveIntent{Node: node, Prune: true})
	}
	return nil
}

func listed(s *serf.Serf, node string) bool {
	return slices.ContainsFunc(s.Members(), func(m serf.Member) bool { return m.Name == node })
}

// leaderGrace is how long to wait for the leader to deregister the node of a member
// that has left.
const leaderGrace = time.Second

// deregisterLater deregisters the node of a member that was forced to leave, unless the
// leader has done so by then. The leader does not if the member failed or left while
// all servers were down: the servers then do not know the member, but this agent does.
// Any goroutine may call it.
func (a *gossipActor) deregisterLater(node string, token secret.Text) {
	if a.cfg.Deregister != nil {
		a.cfg.deregisterAfter(leaderGrace, node, token, a.log)
	}
}

// lastDeregisterDelay outlasts the minute after a restore, in which the leader keeps missing nodes healthy.
const lastDeregisterDelay = time.Minute

// deregisterAfter retries with a growing delay, because only a node that the leader has marked as failed is deregistered.
// It stops if the member returns.
func (c Config) deregisterAfter(delay time.Duration, node string, token secret.Text, log *zap.Logger) {
	time.AfterFunc(delay, func() {
		first := delay == leaderGrace
		if m, known := c.View.Load().Member(node); !first && known && m.Status != messages.MemberLeft {
			return
		}
		found, err := c.deregisterNode(node, token)
		switch {
		case err != nil && (first || found):
			log.Warn(fmt.Sprintf("%s node %q may still be in the catalog; run force-leave again once there is a leader, with a token that has node:write", c.logPrefix(), node), zap.Error(err))
		case found:
			log.Info(fmt.Sprintf("%s node %q was still in the catalog, deregistered it", c.logPrefix(), node))
		case delay < lastDeregisterDelay:
			c.deregisterAfter(2*delay, node, token, log)
		}
	})
}

// deregisterTimeout limits how long it takes to deregister a node.
const deregisterTimeout = 10 * time.Second

// forceLeaveUnknown deregisters a node that this agent's pool does not list, and broadcasts its removal. Members that joined before
// it failed still list it, and would keep dialling its address.
func (c Config) forceLeaveUnknown(node string, token secret.Text, remove func(string) error) error {
	found, err := false, error(nil)
	if c.Deregister != nil {
		found, err = c.deregisterNode(node, token)
	}
	if err == nil && !found {
		err = fmt.Errorf("agent: No node found with name '%s'", node) // clients match the text
	}
	if err != nil {
		return err
	}
	return remove(node)
}

func (c Config) deregisterNode(node string, token secret.Text) (found bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), deregisterTimeout)
	defer cancel()
	return c.Deregister(ctx, node, token)
}

// forceLeaveAlive forces a member to leave that seems to be up. If it is up, it refutes
// that and stays. The member is pruned only if it cannot be reached: otherwise Serf
// would forget a running member, and would not learn of it again.
func (a *gossipActor) forceLeaveAlive(msg *messages.ForceLeave, member messages.Member) {
	s, b := a.lib.serf, a.bridge
	runAsync(b, msg, func() (messages.Unit, error) {
		err := s.RemoveFailedNode(msg.Node)
		b.requestRefutation(s, member, msg) // in a pool of two, Serf does not send the intent
		return messages.Unit{}, err
	})
}
