package gossip

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/serf/serf"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// forceLeave makes the pool treat a member as left.
func (a *gossipActor) forceLeave(ctx actor.Context, msg *messages.ForceLeave) {
	if !a.inPool(msg) {
		return
	}
	s, b := a.lib.serf, a.bridge
	member, known := a.cfg.View.Load().Member(msg.Node)
	remove := s.RemoveFailedNode
	prune := msg.Prune && msg.NodeID == "" // a node that this pool does not list may be running
	if prune {
		remove = s.RemoveFailedNodePrune
	}
	if prune && msg.Expected() { // otherwise, the name may already be in use again
		remove = func(node string) error { return pruneRepeatedly(s, node) }
	}
	if a.beforeRestart.forceLeave(msg.Node, msg.Prune) {
		a.refresh(ctx, nil)
	} else if !known && msg.NodeID == "" {
		runAsync(b, msg, func() (messages.Unit, error) {
			return messages.Unit{}, a.cfg.forceLeaveUnknown(b, msg, remove)
		})
		return
	}
	a.log.Info(fmt.Sprintf("%s force leaving node %q", a.cfg.logPrefix(), msg.Node), zap.Bool("prune", msg.Prune), logfield.Node(msg.Node))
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
	server, _ := member.Server()
	runAsync(b, msg, func() (messages.Unit, error) {
		err := remove(msg.Node)
		if err == nil {
			b.send(&memberRemoved{b, msg, cmp.Or(server.ID, msg.NodeID)})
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

// forceLeaveUnknown deregisters a node that this agent's pool does not list, and broadcasts its removal. Members that joined before
// it failed still list it, and would keep dialling its address.
//
// After a restore, the leader may not have marked the node as failed yet, so its deregistration is queued. Such a node is not pruned,
// because it may be running.
func (c Config) forceLeaveUnknown(b *bridge, req *messages.ForceLeave, remove func(string) error) error {
	health, err := "", error(nil)
	if c.Deregister != nil {
		health, err = c.deregisterNode(b, deregistration{node: req.Node, forced: true, token: req.Token})
	}
	switch {
	case err != nil:
		return err
	case health == wire.HealthCritical:
	case health == "" || req.Prune:
		return fmt.Errorf("%w '%s'", messages.ErrUnknownMember, req.Node)
	default:
		b.send(&memberRemoved{b, req, ""})
	}
	return remove(req.Node)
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
