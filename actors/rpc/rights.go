package rpc

import (
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/agentrpc"
)

// caller returns the identity whose rights apply to all clients of this port.
func (c *Config) caller() acl.Caller {
	return acl.Token(c.Tokens.Load().Secret(messages.TokenForRequests))
}

// readableMembers removes the members that the clients of this port may not read, as the HTTP API does.
func (c *Config) readableMembers(r agentrpc.MembersResponse) agentrpc.MembersResponse {
	rights := c.Invoker.As(c.caller()).Rights()
	r.Members = slices.DeleteFunc(r.Members, func(m agentrpc.Member) bool { return !rights.Allows(acl.NodeRead(m.Name)) })
	return r
}

// mayMonitor reports whether the clients of this port may still read the log.
func (c *Config) mayMonitor() bool {
	right, _ := needs(agentrpc.Monitor, c.NodeName)
	return c.Invoker.As(c.caller()).May(right) == nil
}

// needs returns the right that a command needs at the agent of a node. ok is false for the
// commands that read and change nothing, and for unknown ones.
func needs(command agentrpc.Command, node string) (right acl.Right, ok bool) {
	switch command {
	case agentrpc.MembersLAN, agentrpc.MembersWAN, agentrpc.Stats, agentrpc.Actors, agentrpc.ActorTree, agentrpc.ActorTrace, agentrpc.Monitor:
		return acl.AgentRead(node), true
	case agentrpc.Join, agentrpc.Reload, agentrpc.ReloadReport, agentrpc.Leave, agentrpc.LeaveProgress, agentrpc.ActorRestart:
		return acl.AgentWrite(node), true
	case agentrpc.ForceLeave:
		return acl.OperatorWrite, true
	case agentrpc.ListKeys:
		return acl.KeyringRead, true
	case agentrpc.InstallKey, agentrpc.UseKey, agentrpc.RemoveKey:
		return acl.KeyringWrite, true
	default:
		return acl.Right{}, false
	}
}
