package gossip

import (
	"context"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// deregisterTimeout limits how long it takes to deregister a node.
const deregisterTimeout = 10 * time.Second

// memberRemoved reports that Serf has broadcast a force-leave.
type memberRemoved struct {
	*bridge
	req      *messages.ForceLeave
	serverID string // empty unless the member was a server
}

// deregisterTried reports a result of Config.Deregister.
type deregisterTried struct {
	*bridge
	entry  *deregistration
	health string
	err    error
}

// deregisterLater deregisters the node of a member that was forced to leave, unless the leader has done so by then.
func (a *gossipActor) deregisterLater(req *messages.ForceLeave, serverID string) {
	if a.cfg.Deregister != nil {
		a.shared.deregistrations.force(req.Node, serverID, req.Token, time.Now())
		a.deregisterNext()
	}
}

// deregisterNext starts or schedules the queue's next attempt. One attempt runs at a time.
func (a *gossipActor) deregisterNext() {
	if a.deregistering {
		return
	}
	now := time.Now()
	d := a.shared.deregistrations.next(a.cfg.View.Load(), now)
	switch {
	case d == nil:
	case d.due.After(now):
		a.startTimer(deregisterTimer, d.due.Sub(now))
	default:
		a.deregistering = true
		cfg, b, attempt := a.cfg, a.bridge, *d
		go func() {
			health, err := cfg.deregisterNode(b, attempt)
			b.send(&deregisterTried{b, d, health, err})
		}()
	}
}

func (a *gossipActor) deregisterTried(msg *deregisterTried) {
	d, prefix := msg.entry, a.cfg.logPrefix()
	again := a.shared.deregistrations.tried(d, msg.health, msg.err, time.Now())
	switch {
	case msg.err != nil && d.forced && !again:
		a.log.Warn(fmt.Sprintf("%s node %q may still be in the catalog; run force-leave again once there is a leader, with a token that has node:write", prefix, d.node), zap.Error(msg.err),
			logfield.Node(d.node))
	case msg.err != nil, msg.health != wire.HealthCritical:
	case d.forced:
		a.log.Info(fmt.Sprintf("%s node %q was still in the catalog, deregistered it", prefix, d.node), logfield.Node(d.node))
	default:
		a.log.Info(fmt.Sprintf("%s node %q left while no server was up and was still in the catalog, deregistered it", prefix, d.node),
			logfield.Node(d.node))
	}
	a.deregistering = false
	a.deregisterNext()
}

// deregisterNode blocks. A stop of the actor cancels it.
func (c Config) deregisterNode(b *bridge, d deregistration) (health string, err error) {
	running, release := b.untilStop()
	defer release()
	ctx, cancel := context.WithTimeout(running, deregisterTimeout)
	defer cancel()
	if d.forced && c.RemovePeer != nil {
		removed, err := c.RemovePeer(ctx, d.node, d.serverID, d.token)
		if err != nil {
			return "", err
		}
		if removed {
			c.Logger.Info(fmt.Sprintf("%s server %q was still in the peer set, removed it", c.logPrefix(), d.node), logfield.Node(d.node))
		}
	}
	return c.Deregister(ctx, d.node, d.token)
}
