package credentialrpc

import "github.com/actor-consul/consul/messages"

// Sync passes an agent's request to the leader's issuer.
//
// From:  dispatch
// Reply: SyncResponse
type Sync struct {
	messages.ToIssuer
	messages.Asked[SyncResponse]
	Request    SyncRequest
	OwnsNode   bool // its ACL token has node:write on the node
	Privileged bool // its ACL token has acl:write, as the servers' own token does
}

// CreateToken creates a join token.
//
// From:  dispatch
// Reply: JoinToken, with its secret
type CreateToken struct {
	messages.ToIssuer
	messages.Asked[JoinToken]
	Request  CreateTokenRequest
	Accessor string // of the caller's ACL token
}

// RevokeToken deletes a join token.
//
// From:  dispatch
// Reply: Unit
type RevokeToken struct {
	messages.ToIssuer
	messages.Asked[messages.Unit]
	ID string
}

// Rotate starts, queues or resumes a rotation.
//
// From:  dispatch
// Reply: Unit, once the request is in the log
type Rotate struct {
	messages.ToIssuer
	messages.Asked[messages.Unit]
	Keys Keys
	Skip []string
}

// Remove revokes a node's credentials. A server must have left the peer set.
//
// From:  dispatch
// Reply: RemoveResponse, once the rotation is queued
type Remove struct {
	messages.ToIssuer
	messages.Asked[RemoveResponse]
	Node          string
	KeepJoinToken bool
}

// GetStatus reads the progress of all nodes.
//
// From:  dispatch
// Reply: Status
type GetStatus struct {
	messages.ToIssuer
	messages.Asked[Status]
}

// ApplyCertificate announces that this agent's published credentials have changed.
//
// From:  credentials
// Reply: Unit, once their certificate is in use
type ApplyCertificate struct {
	messages.ToCerts
	messages.Asked[messages.Unit]
}

// ApplyTokens announces that this agent's published credentials have changed.
//
// From:  credentials
// Reply: Unit, once their tokens are in use
type ApplyTokens struct {
	messages.ToTokens
	messages.Asked[messages.Unit]
}
