package messages

import "github.com/actor-consul/consul/messages/wire"

// CheckServers asks for the health of the servers, based on a poll that starts after this request arrives.
//
// From:  dispatch
// Reply: the state. ErrNotLeader unless this server leads
type CheckServers struct {
	ToAutopilot
	Asked[*wire.AutopilotState]
}
