package dispatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// The operations on the peer set. Consul has all of them, but TransferLeader by gRPC only.
var (
	// AutopilotState returns the state of the servers, as the leader sees it.
	AutopilotState = &Operation[wire.DCSpecificRequest, wire.AutopilotState]{Method: "Operator.AutopilotState", Traits: endpoint.BeforeRestore, Needs: Needs[wire.DCSpecificRequest](acl.OperatorRead), Run: autopilotState}
	// ServerHealth returns the same in the older format.
	ServerHealth = &Operation[wire.DCSpecificRequest, wire.AutopilotHealthReply]{Method: "Operator.ServerHealth", Traits: endpoint.BeforeRestore, Needs: Needs[wire.DCSpecificRequest](acl.OperatorRead), Run: serverHealth}
	// RaftGetConfiguration returns the peer set of the leader or, where there is none, of this
	// server.
	RaftGetConfiguration = &Operation[wire.DCSpecificRequest, wire.RaftConfigurationResponse]{Method: "Operator.RaftGetConfiguration", Traits: endpoint.BeforeRestore | endpoint.AnyPeerSet, Needs: Needs[wire.DCSpecificRequest](acl.OperatorRead), Run: raftGetConfiguration}
	// RaftRemovePeerByAddress and RaftRemovePeerByID remove a server from the peer set.
	RaftRemovePeerByAddress = &Operation[wire.RaftRemovePeerRequest, struct{}]{Method: "Operator.RaftRemovePeerByAddress", Traits: endpoint.BeforeRestore, Needs: Needs[wire.RaftRemovePeerRequest](acl.OperatorWrite), Run: removePeerByAddress}
	RaftRemovePeerByID      = &Operation[wire.RaftRemovePeerRequest, struct{}]{Method: "Operator.RaftRemovePeerByID", Traits: endpoint.BeforeRestore, Needs: Needs[wire.RaftRemovePeerRequest](acl.OperatorWrite), Run: removePeerByID}
	// TransferLeader has the leader transfer its leadership. It is answered when the other
	// server leads.
	TransferLeader = &Operation[wire.TransferLeaderRequest, struct{}]{Method: "Operator.TransferLeader", Traits: endpoint.BeforeRestore, Needs: Needs[wire.TransferLeaderRequest](acl.OperatorWrite), Run: transferLeader}
)

// Unknown stands for the name of a server of the peer set that the pool does not know.
// Clients match the text.
const Unknown = "(unknown)"

// autopilot returns the state that the autopilot of this server has published. There is none
// before the server leads and its autopilot has asked the other servers.
func (inv *Invoker) autopilot() (*wire.AutopilotState, error) {
	if inv.cfg.Autopilot == nil {
		return nil, errors.New("autopilot is not running on this server")
	}
	if s := inv.cfg.Autopilot.Load(); s != nil {
		return s, nil
	}
	return nil, messages.ErrNotLeader
}

// CheckServers polls the servers, unless the client accepts the result of autopilot's last periodic poll.
func (inv *Invoker) CheckServers(ctx context.Context, args *wire.DCSpecificRequest) (*wire.AutopilotState, error) {
	if args.UseCache || !inv.cfg.AutopilotActor.Exists() {
		return inv.autopilot()
	}
	return ask.Do(ctx, inv.cfg.AutopilotActor, &messages.CheckServers{})
}

func autopilotState(ctx context.Context, a Access, args *wire.DCSpecificRequest, reply *wire.AutopilotState) error {
	state, err := a.CheckServers(ctx, args)
	if err == nil {
		*reply = *state
	}
	return err
}

// healthyAlone returns autopilot's published state if a poll would have the same result: this server is the only one, is still healthy,
// and has written nothing since. Otherwise it returns nil.
func (inv *Invoker) healthyAlone() *wire.AutopilotState {
	status := inv.cfg.Status.Load()
	state, err := inv.autopilot()
	if err != nil || !state.Healthy || len(state.Servers) != 1 || !status.Leads() || status.Peers == nil || len(status.Peers()) != 1 {
		return nil
	}
	if now := status.CurrentProgress(); now.Problem != "" || now.Leaving || now.Stopping || status.WhyUnwritable() != nil {
		return nil
	}
	if own := state.Servers[state.Leader]; own == nil || status.AppliedIndex() > own.Stats.LastIndex {
		return nil
	}
	return state
}

func serverHealth(ctx context.Context, a Access, args *wire.DCSpecificRequest, reply *wire.AutopilotHealthReply) (err error) {
	state := a.healthyAlone()
	if state == nil {
		if state, err = a.CheckServers(ctx, args); err != nil {
			return err
		}
	}
	reply.Healthy, reply.FailureTolerance = state.Healthy, state.FailureTolerance
	for _, s := range state.Servers {
		reply.Servers = append(reply.Servers, wire.AutopilotHealth{
			ID:          s.Server.ID,
			Name:        s.Server.Name,
			Address:     s.Server.Address,
			SerfStatus:  messages.MemberStatus(s.Server.NodeStatus).Code(),
			Version:     s.Server.Version,
			Leader:      s.State == wire.RaftLeader,
			LastContact: s.Stats.LastContact,
			LastTerm:    s.Stats.LastTerm,
			LastIndex:   s.Stats.LastIndex,
			Healthy:     s.Health.Healthy,
			Voter:       s.State != wire.RaftNonVoter,
			StableSince: s.Health.StableSince,
		})
	}
	slices.SortFunc(reply.Servers, func(a, b wire.AutopilotHealth) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return nil
}

// raftGetConfiguration returns the peer set with what this server knows of each member: its
// name while it is alive, and its last index if this server leads.
func raftGetConfiguration(ctx context.Context, a Access, args *wire.DCSpecificRequest, reply *wire.RaftConfigurationResponse) error {
	if !args.AllowStale && a.awaitElection(ctx) {
		return messages.ErrNotLeader // the retry goes to the new leader
	}
	set, err := ask.Do(ctx, a.cfg.Raft, &messages.GetRaftConfiguration{})
	if err != nil {
		return err
	}
	status := a.cfg.Status.Load()
	var state *wire.AutopilotState
	if status.Leads() {
		state, _ = a.autopilot()
	}
	alive := map[string]messages.Server{}
	for _, s := range a.servers(a.cfg.Datacenter) {
		alive[s.ID] = s
	}
	reply.Index, reply.Servers, reply.NoLeaderBecause = set.Index, []*wire.RaftServer{}, status.WhyNoLeader()
	for _, p := range set.Servers {
		one := &wire.RaftServer{ID: p.ID, Node: Unknown, Address: p.Address, Voter: p.Voter, ProtocolVersion: "unknown"}
		if status != nil && status.LeaderID != "" {
			one.Leader = p.ID == status.LeaderID
		}
		if state != nil && state.Servers[p.ID] != nil {
			known := state.Servers[p.ID]
			one.LastIndex = known.Stats.LastIndex
			name(one, known.Server.Name, known.Server.RaftVersion)
		}
		if s, ok := alive[p.ID]; ok {
			name(one, s.Name, s.RaftVsn)
		}
		if one.Leader && status.Leads() && status.AppliedIndex != nil {
			one.LastIndex = max(one.LastIndex, status.AppliedIndex())
		}
		reply.Servers = append(reply.Servers, one)
	}
	return nil
}

// name fills in the name of a server, if it is known.
func name(s *wire.RaftServer, node string, protocol int) {
	if node != "" {
		s.Node, s.ProtocolVersion = node, strconv.Itoa(protocol)
	}
}

func removePeerByAddress(ctx context.Context, a Access, args *wire.RaftRemovePeerRequest, _ *struct{}) error {
	return a.removePeer(ctx, fmt.Sprintf("address %q was not found in the Raft configuration", args.Address), func(p messages.RaftServer) bool { return p.Address == args.Address })
}

func removePeerByID(ctx context.Context, a Access, args *wire.RaftRemovePeerRequest, _ *struct{}) error {
	return a.removePeer(ctx, fmt.Sprintf("id %q was not found in the Raft configuration", args.ID), func(p messages.RaftServer) bool { return p.ID == args.ID })
}

// removePeer removes the server that fits from the peer set. missing is the error if there is none.
func (inv *Invoker) removePeer(ctx context.Context, missing string, fits func(messages.RaftServer) bool) error {
	p, err := inv.peer(ctx, missing, fits)
	if err != nil {
		return err
	}
	_, err = ask.Do(ctx, inv.cfg.Raft, &messages.RemovePeer{ID: p.ID})
	return err
}

// peer finds a server in the peer set of this server, if it leads. missing is the error if there is none.
func (inv *Invoker) peer(ctx context.Context, missing string, fits func(messages.RaftServer) bool) (p messages.RaftServer, err error) {
	if !inv.cfg.Status.Load().Leads() {
		return p, messages.ErrNotLeader
	}
	set, err := ask.Do(ctx, inv.cfg.Raft, &messages.GetRaftConfiguration{})
	if err != nil {
		return p, err
	}
	if i := slices.IndexFunc(set.Servers, fits); i >= 0 {
		return set.Servers[i], nil
	}
	return p, errors.New(missing)
}

func transferLeader(ctx context.Context, a Access, args *wire.TransferLeaderRequest, _ *struct{}) error {
	if !a.cfg.Status.Load().Leads() {
		return messages.ErrNotLeader
	}
	to := &messages.TransferLeadership{}
	if args.ID != "" {
		p, err := a.peer(ctx, "Could not find address for server id "+args.ID, func(p messages.RaftServer) bool { return p.ID == args.ID })
		if err != nil {
			return err
		}
		if !p.Voter {
			return fmt.Errorf("server %s (%s) is a non-voter and cannot become leader", p.ID, p.Address)
		}
		to.ID, to.Address = p.ID, p.Address
	}
	_, err := ask.Do(ctx, a.cfg.Raft, to)
	return err
}
