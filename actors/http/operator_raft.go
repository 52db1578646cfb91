package http

import (
	"cmp"
	"net/http"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// transferResponse confirms a leadership transfer.
type transferResponse struct{ Success bool }

// The routes below /v1/operator/raft:
// https://developer.hashicorp.com/consul/api-docs/operator/raft.
var (
	raftConfiguration = operation[wire.DCSpecificRequest, wire.RaftConfigurationResponse]{
		do: dispatch.RaftGetConfiguration, args: datacenterArgs, withoutLeader: true,
		show: func(r *request, reply *wire.RaftConfigurationResponse) (*answer, error) {
			addServerNames(r, reply.Servers)
			return jsonAnswer(reply), nil
		},
	}.handle

	raftTransferLeader = operation[wire.TransferLeaderRequest, struct{}]{
		do: dispatch.TransferLeader,
		args: func(r *request, args *wire.TransferLeaderRequest) error {
			args.Datacenter, args.ID = r.datacenter(), r.param("id")
			return nil
		},
		show: func(*request, *struct{}) (*answer, error) { return jsonAnswer(transferResponse{true}), nil },
	}.handle

	raftRemoveByID = operation[wire.RaftRemovePeerRequest, struct{}]{
		do: dispatch.RaftRemovePeerByID, args: removePeerArgs, show: answerEmpty,
	}.handle
	raftRemoveByAddress = operation[wire.RaftRemovePeerRequest, struct{}]{
		do: dispatch.RaftRemovePeerByAddress, args: removePeerArgs, show: answerEmpty,
	}.handle
)

// raftRemovePeer removes a server from the raft peers. Clients match the error texts.
func raftRemovePeer(r *request) (*answer, error) {
	id, address := r.param("id") != "", r.param("address") != ""
	switch {
	case id && address:
		return nil, newError(http.StatusBadRequest, "Must specify only one of ?id or ?address")
	case id:
		return raftRemoveByID(r)
	case address:
		return raftRemoveByAddress(r)
	default:
		return nil, newError(http.StatusBadRequest, "Must specify either ?id with the server's ID or ?address with IP:port of peer to remove")
	}
}

func removePeerArgs(r *request, args *wire.RaftRemovePeerRequest) error {
	args.Datacenter, args.ID, args.Address = r.datacenter(), r.param("id"), r.param("address")
	return nil
}

func answerEmpty(*request, *struct{}) (*answer, error) { return emptyAnswer, nil }

// raftRecovery returns the handler for the recovery of a cluster that has lost its quorum for good.
// With confirm, it executes the plan of this server; otherwise it only shows the plan. Consul has
// no such route.
func raftRecovery(confirm bool) handler {
	return func(r *request) (*answer, error) {
		if !r.api.cfg.Facts.Server {
			return nil, newError(http.StatusBadRequest, "This agent is a client and has no raft peers; send the request to one of the remaining servers")
		}
		plan, err := ask.Do(r.Context(), r.api.cfg.Raft, &messages.RecoverPeers{Confirm: confirm})
		if err != nil {
			return nil, err
		}
		return jsonAnswer(plan), nil
	}
}

// addServerNames fills in the names that the answering server does not know, if this agent knows
// them. That is the case for servers that have failed.
func addServerNames(r *request, servers []*wire.RaftServer) {
	view := load(r.api.cfg.LANView)
	if view == nil {
		return
	}
	for _, s := range servers {
		if s.Node != dispatch.Unknown {
			continue
		}
		for _, m := range view.Members {
			if m.Tags["role"] == "consul" && m.Tags["id"] == s.ID {
				s.Node, s.ProtocolVersion = m.Name, cmp.Or(m.Tags["raft_vsn"], s.ProtocolVersion)
			}
		}
	}
}
