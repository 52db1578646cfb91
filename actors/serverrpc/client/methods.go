package client

import (
	"context"
	"errors"

	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/messages/wire"
)

// AskPeers returns the addresses in the peer set of the server at address. The result is empty
// if that server has no peer set yet.
func (p *Pool) AskPeers(ctx context.Context, address string) ([]string, error) {
	var peers []string
	err := p.Call(ctx, address, "Status.Peers", &wire.DCSpecificRequest{}, &peers)
	return peers, err
}

// RaftStats returns the position of the server at address in the raft log. WithPeers distinguishes the request from Consul's.
func (p *Pool) RaftStats(ctx context.Context, address string) (*wire.RaftStats, error) {
	var stats wire.RaftStats
	if err := p.Call(ctx, address, "Status.RaftStats", &wire.ProbeRequest{WithPeers: true}, &stats); err != nil {
		return nil, err
	}
	return &stats, nil
}

// RaftConfiguration returns the peer set of the server at address. It needs no leader.
func (p *Pool) RaftConfiguration(ctx context.Context, address, datacenter string) (*wire.RaftConfigurationResponse, error) {
	// A restarted server cannot check a token until it hears from a leader: its ACL tables are missing or outdated.
	var stats wire.RaftStats
	err := p.Call(ctx, address, "Status.RaftStats", &wire.ProbeRequest{WithPeers: true}, &stats)
	if err == nil && stats.LastContact == "never" && stats.Peers != nil && len(stats.Peers.Servers) > 0 {
		return stats.Peers, nil
	}
	args := &wire.DCSpecificRequest{Datacenter: datacenter, QueryOptions: wire.QueryOptions{AllowStale: true, Token: p.token()}}
	var set wire.RaftConfigurationResponse
	if err := p.Call(ctx, address, "Operator.RaftGetConfiguration", args, &set); err != nil {
		return nil, err
	}
	return &set, nil
}

// RemovePeer asks the leader, which is at address, to remove the server with an ID from the peer
// set.
func (p *Pool) RemovePeer(ctx context.Context, address, id string) error {
	args := &wire.RemovePeerRequest{ID: id, ReadsReply: true}
	args.SetTokenSecret(p.token())
	var reply wire.RemovePeerReply
	err := p.Call(ctx, address, "Peer.Remove", args, &reply)
	if err == nil && reply.NoQuorum || errors.Is(err, errNoQuorumText) {
		return peerset.ErrNoQuorum
	}
	return err
}

// errNoQuorumText is what a leader of 0.9.0 sends instead of RemovePeerReply.NoQuorum.
var errNoQuorumText = wire.NewErrorAfter(`with(out)? server "" .* voters would be healthy, `, "too few to elect a leader")

// AliveMembers asks the server at address which of the named members are alive in its LAN pool.
func (p *Pool) AliveMembers(ctx context.Context, address string, names []string) (*wire.AliveMembers, error) {
	var view wire.AliveMembers
	if err := p.Call(ctx, address, "Peer.AliveMembers", &wire.AliveMembersRequest{Names: names}, &view); err != nil {
		return nil, err
	}
	return &view, nil
}
