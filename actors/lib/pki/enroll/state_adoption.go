package enroll

import (
	"slices"

	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/identity"
)

// An operator can undo the adoption of servers, and start again later. The first attempt's records are still in the log then.

// AdoptsAgain reports whether a request with a new node secret comes from the server that holds the name. holder may be nil. The request's
// ACL token could also create a join token for servers, so this grants nothing new.
func (c *Cluster) AdoptsAgain(holder *Node, msg *credentialrpc.Sync) bool {
	r := &msg.Request
	wasAdopted := c.Adopted && holder != nil && holder.Server && holder.JoinTokenID == ""
	return wasAdopted && msg.Privileged && r.Server && r.JoinTokenID == "" && identity.Equal(holder.NodeID, r.NodeID)
}

// Abandoned reports whether the CA or the gossip key has been replaced by hand since an earlier adoption recorded it. The record's keys
// would then separate the servers from all other agents.
func (c *Cluster) Abandoned(leader *Credentials) bool {
	if !c.Adopted || c.Rotation.Step != "" || !leader.Adopted || leader.Version != "" {
		return false
	}
	return !slices.Contains(leader.Roots, c.Roots[0]) || !slices.Contains(leader.GossipKeys, c.GossipKeys[0])
}
