package supervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const registrationPoll = 5 * time.Millisecond

// AwaitRegistration waits until the leader has added this node to the catalog, which sessions require. A client agent whose token
// cannot read its node waits only for a leader. The first three servers also wait for their vote. It fails if start_join reaches no agent.
func (a *Agent) AwaitRegistration(ctx context.Context) error {
	if a.registered == nil {
		return errors.New("a tree of proxies has no node to register")
	}
	poll := time.NewTicker(registrationPoll)
	defer poll.Stop()
	for {
		done, err := a.registered(ctx)
		if done || err != nil {
			return err
		}
		select {
		case <-poll.C:
		case <-a.done:
			return errors.New("the agent stopped before its node was registered")
		case <-ctx.Done():
			return fmt.Errorf("the node is not registered yet; check that the cluster has a leader: %w", context.Cause(ctx))
		}
	}
}

func (b *builder) registered(ctx context.Context) (bool, error) {
	if len(b.cfg.LAN.Join) > 0 && len(b.lan.Load().Members) < 2 { // the start only logs a failed join
		_, err := ask.Do(ctx, b.address(toLAN, Name), &messages.JoinPool{Addresses: b.cfg.LAN.Join, Automatic: true})
		return false, err
	}
	return b.inCatalog(ctx) && !b.awaitsVote(), nil
}

// awaitsVote reports whether autopilot is about to promote this server.
func (b *builder) awaitsVote() bool {
	status := b.raft.Load()
	if status == nil || b.cfg.Raft.ReadReplica || b.cfg.Autopilot.RedundancyZoneTag != "" {
		return false
	}
	others := 0
	for _, peer := range status.Peers() {
		if peer.Voter && peer.ID == b.cfg.Node.ID {
			return false
		}
		if peer.Voter {
			others++
		}
	}
	return others < 3
}

func (b *builder) inCatalog(ctx context.Context) bool {
	alive := func(c *wire.HealthCheck) bool { return c.CheckID == wire.SerfCheckID && c.Status == wire.HealthPassing }
	if b.cfg.Server {
		_, checks := b.fsm.View().NodeChecks(nil, b.cfg.Node.Name)
		return slices.ContainsFunc(checks, alive)
	}
	var reply wire.IndexedHealthChecks
	args := &wire.NodeSpecificRequest{Datacenter: b.cfg.Node.Datacenter, Node: b.cfg.Node.Name}
	args.RequireConsistent = true
	err := dispatch.Read(ctx, b.access(Name), endpoint.NodeChecks, args, &reply)
	if err != nil {
		return wire.IsDenied(err)
	}
	hidden := reply.ResultsFilteredByACLs || b.serversHaveACLs() && b.resolver.AgentSecret() == "" // an anonymous request is not told
	return hidden || slices.ContainsFunc(reply.HealthChecks, alive)
}
