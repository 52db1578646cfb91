package http

import (
	"net/http"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes below /v1/operator/autopilot for the state of the servers:
// https://developer.hashicorp.com/consul/api-docs/operator/autopilot. The leader answers them.
var (
	autopilotHealth = operation[wire.DCSpecificRequest, wire.AutopilotHealthReply]{
		do: dispatch.ServerHealth, args: leaderArgs, show: showHealth,
	}.handle

	autopilotState = operation[wire.DCSpecificRequest, wire.AutopilotState]{
		do: dispatch.AutopilotState, args: leaderArgs, show: showState,
	}.handle
)

// leaderArgs ignores ?stale, as Consul does: no other server than the leader has an answer.
func leaderArgs(r *request, args *wire.DCSpecificRequest) error {
	args.AllowStale = false
	return datacenterArgs(r, args)
}

// serverHealth is the health of a server in the API.
type serverHealth struct {
	ID          string
	Name        string
	Address     string
	SerfStatus  string
	Version     string
	Leader      bool
	LastContact duration
	LastTerm    uint64
	LastIndex   uint64
	Healthy     bool
	Voter       bool
	StableSince time.Time
}

// clusterHealth is the health of all servers.
type clusterHealth struct {
	Healthy          bool
	FailureTolerance int
	Servers          []serverHealth
}

// showHealth answers with the health of all servers. The status is 429 if one is unhealthy, for
// monitoring that only looks at the status.
func showHealth(_ *request, reply *wire.AutopilotHealthReply) (*answer, error) {
	shown := clusterHealth{reply.Healthy, reply.FailureTolerance, []serverHealth{}}
	for _, s := range reply.Servers {
		shown.Servers = append(shown.Servers, serverHealth{
			ID:          s.ID,
			Name:        s.Name,
			Address:     s.Address,
			SerfStatus:  string(messages.MemberStatusOf(s.SerfStatus)),
			Version:     s.Version,
			Leader:      s.Leader,
			LastContact: duration(s.LastContact),
			LastTerm:    s.LastTerm,
			LastIndex:   s.LastIndex,
			Healthy:     s.Healthy,
			Voter:       s.Voter,
			StableSince: s.StableSince,
		})
	}
	ans := jsonAnswer(shown)
	if !shown.Healthy {
		ans.status = http.StatusTooManyRequests
	}
	return ans, nil
}

// serverState is a raft peer in the API.
type serverState struct {
	ID          string
	Name        string
	Address     string
	NodeStatus  string
	Version     string
	LastContact duration
	LastTerm    uint64
	LastIndex   uint64
	Healthy     bool
	StableSince time.Time

	RedundancyZone string `json:",omitempty"`
	UpgradeVersion string `json:",omitempty"`
	// UnhealthyReason is not in Consul's answer.
	UnhealthyReason string `json:",omitempty"`

	ReadReplica bool
	Status      wire.RaftSuffrage
	Meta        map[string]string
	NodeType    string
}

// clusterState is autopilot's view of the cluster.
type clusterState struct {
	Healthy                    bool
	FailureTolerance           int
	OptimisticFailureTolerance int
	Servers                    map[string]serverState
	Leader                     string
	Voters                     []string
	ReadReplicas               []string                       `json:",omitempty"`
	RedundancyZones            map[string]*wire.AutopilotZone `json:",omitempty"`
	Upgrade                    *wire.AutopilotUpgrade         `json:",omitempty"`
}

func showState(_ *request, reply *wire.AutopilotState) (*answer, error) {
	servers := make(map[string]serverState, len(reply.Servers))
	for id, s := range reply.Servers {
		servers[id] = serverState{
			ID:          s.Server.ID,
			Name:        s.Server.Name,
			Address:     s.Server.Address,
			NodeStatus:  s.Server.NodeStatus,
			Version:     s.Server.Version,
			LastContact: duration(s.Stats.LastContact),
			LastTerm:    s.Stats.LastTerm,
			LastIndex:   s.Stats.LastIndex,
			Healthy:     s.Health.Healthy,
			StableSince: s.Health.StableSince,
			ReadReplica: s.Server.NodeType == wire.NodeReadReplica,
			Status:      s.State,
			Meta:        s.Server.Meta,
			NodeType:    s.Server.NodeType,

			RedundancyZone: s.Server.RedundancyZone,
			UpgradeVersion: s.Server.UpgradeVersion,

			UnhealthyReason: s.Health.Reason,
		}
	}
	return jsonAnswer(clusterState{
		reply.Healthy, reply.FailureTolerance, max(reply.FailureTolerance, reply.OptimisticFailureTolerance), servers, reply.Leader, reply.Voters,
		reply.ReadReplicas, reply.RedundancyZones, reply.Upgrade,
	}), nil
}
