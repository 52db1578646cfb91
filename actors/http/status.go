package http

import (
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/status: https://developer.hashicorp.com/consul/api-docs/status.
// This server answers them itself, or a client agent forwards them to a server. They need no
// leader, because an operator uses them to find out whether there is one.
var (
	// statusLeader answers with the address of the leader, or "" if the server knows none.
	statusLeader = operation[wire.DCSpecificRequest, string]{
		do: dispatch.StatusLeader, args: datacenterArgs,
		show: func(_ *request, reply *string) (*answer, error) { return jsonAnswer(*reply), nil },
	}.handle

	// statusPeers answers with the addresses of the raft peers.
	statusPeers = operation[wire.DCSpecificRequest, []string]{
		do: dispatch.StatusPeers, args: datacenterArgs,
		show: func(_ *request, reply *[]string) (*answer, error) { return jsonAnswer(orEmpty(*reply)), nil },
	}.handle
)

// servers returns the servers of a pool that are alive.
func servers(view *messages.PoolView) []messages.Member {
	if view == nil {
		return nil
	}
	var found []messages.Member
	for _, m := range view.Members {
		if m.Tags["role"] == "consul" && m.Status == messages.MemberAlive {
			found = append(found, m)
		}
	}
	return found
}
