package dispatch

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/actors/lib/enroll"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ask"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/lib/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The operations on a secure cluster's credentials. The leader executes them. Changes need acl:write, because a server's join token gives
// full access.
var (
	// CredentialsSync is authorized by the node secret or join token in its request.
	CredentialsSync = &Operation[credentialrpc.SyncRequest, credentialrpc.SyncResponse]{
		method: wire.CredentialsSyncMethod, needs: needs[credentialrpc.SyncRequest](acl.Anyone), run: credentialsSync,
	}
	CredentialsStatus = &Operation[wire.DCSpecificRequest, credentialrpc.Status]{
		method: "Credentials.Status", needs: needs[wire.DCSpecificRequest](acl.ACLRead),
		run: func(ctx context.Context, a Access, _ *wire.DCSpecificRequest, reply *credentialrpc.Status) error {
			return askIssuer(ctx, a, &credentialrpc.GetStatus{}, reply)
		},
	}
	CredentialsRotate = &Operation[credentialrpc.RotateRequest, struct{}]{
		method: "Credentials.Rotate", needs: needs[credentialrpc.RotateRequest](acl.ACLWrite),
		run: func(ctx context.Context, a Access, args *credentialrpc.RotateRequest, reply *struct{}) error {
			return askIssuer(ctx, a, &credentialrpc.Rotate{Keys: args.Keys, Skip: args.Skip}, reply)
		},
	}
	CredentialsRemove = &Operation[credentialrpc.RemoveRequest, credentialrpc.RemoveResponse]{
		method: "Credentials.Remove", needs: needs[credentialrpc.RemoveRequest](acl.ACLWrite), run: credentialsRemove,
	}
	JoinTokenCreate = &Operation[credentialrpc.CreateTokenRequest, credentialrpc.JoinToken]{
		method: "JoinToken.Create", needs: needs[credentialrpc.CreateTokenRequest](acl.ACLWrite),
		run: func(ctx context.Context, a Access, args *credentialrpc.CreateTokenRequest, reply *credentialrpc.JoinToken) error {
			return askIssuer(ctx, a, &credentialrpc.CreateToken{Request: *args, Accessor: a.Accessor(args.Token)}, reply)
		},
	}
	JoinTokenList = &Operation[wire.DCSpecificRequest, []credentialrpc.JoinToken]{
		method: "JoinToken.List", needs: needs[wire.DCSpecificRequest](acl.ACLRead), run: joinTokenList,
	}
	JoinTokenRevoke = &Operation[credentialrpc.RevokeTokenRequest, struct{}]{
		method: "JoinToken.Revoke", needs: needs[credentialrpc.RevokeTokenRequest](acl.ACLWrite),
		run: func(ctx context.Context, a Access, args *credentialrpc.RevokeTokenRequest, reply *struct{}) error {
			return askIssuer(ctx, a, &credentialrpc.RevokeToken{ID: args.ID}, reply)
		},
	}
)

// mayIssue returns an error unless this server is the confirmed leader of a secure cluster.
func (a Access) mayIssue(ctx context.Context) error {
	if err := a.mayUseCA(ctx); err != nil || a.cfg.Issuer.PID() != nil {
		return err
	}
	return credentialrpc.ErrNotSecure
}

// AdmitEphemeral returns an error if a server of this datacenter would treat ephemeral nodes as permanent ones.
func (a Access) AdmitEphemeral() error {
	if a.cfg.LAN == nil || a.cfg.LAN.Load() == nil || a.May(acl.ACLWrite) != nil { // the leader denies that request
		return nil
	}
	for _, m := range a.cfg.LAN.Load().Members {
		_, isServer := m.Server()
		if isServer && m.Status != messages.MemberLeft && strings.HasPrefix(m.Tags[messages.VersionTag], "0.5.") {
			return credentialrpc.Rejectf("the server %s runs release 0.5, which does not support ephemeral nodes; upgrade all servers first", m.Name)
		}
	}
	return nil
}

func askIssuer[R any](ctx context.Context, a Access, request ask.Request[R], reply *R) (err error) {
	if err = a.mayIssue(ctx); err == nil {
		*reply, err = ask.Do(ctx, a.cfg.Issuer, request)
	}
	return err
}

const (
	// maxSyncs limits the Credentials.Sync calls that wait for the issuer, so that no caller can fill its queue.
	maxSyncs    = 256
	syncTimeout = 10 * time.Second
)

func credentialsSync(ctx context.Context, a Access, args *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) error {
	caller := a.share.Caller()
	if !a.syncs.Take(caller) {
		return a.cfg.Refusals.Reject("credential_syncs", caller, wire.ErrRetryLater)
	}
	defer a.syncs.Release(caller)
	// A request stays in the issuer's queue when its caller disconnects, so it also keeps its slot.
	if a.share != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), syncTimeout)
		defer cancel()
	}
	return askIssuer(ctx, a, &credentialrpc.Sync{
		Request:    *args,
		OwnsNode:   args.Token != "" && a.May(acl.NodeWrite(args.Node)) == nil,
		Privileged: args.Token != "" && a.May(acl.ACLWrite) == nil,
	}, reply)
}

func joinTokenList(ctx context.Context, a Access, _ *wire.DCSpecificRequest, reply *[]credentialrpc.JoinToken) error {
	if err := a.mayIssue(ctx); err != nil {
		return err
	}
	stored, err := enroll.Tokens.All(a.cfg.View())
	for _, t := range stored {
		*reply = append(*reply, t.JoinToken)
	}
	slices.SortFunc(*reply, func(a, b credentialrpc.JoinToken) int { return a.Created.Compare(b.Created) })
	return err
}

func credentialsRemove(ctx context.Context, a Access, args *credentialrpc.RemoveRequest, reply *credentialrpc.RemoveResponse) error {
	if err := a.mayIssue(ctx); err != nil {
		return err
	}
	node, err := enroll.Nodes.Get(a.cfg.View(), args.Node)
	if err == nil && node != nil && node.Server {
		err = a.removeServer(ctx, node)
	}
	if err != nil {
		return err
	}
	return askIssuer(ctx, a, &credentialrpc.Remove{Node: args.Node, KeepJoinToken: args.KeepJoinToken}, reply)
}

// rejectOwnRemoval keeps an agent from forwarding its own removal, because the leader would disconnect it before responding.
func (r *invocation) rejectOwnRemoval() error {
	args, ok := r.args.(*credentialrpc.RemoveRequest)
	switch {
	case !ok || r.cfg.LAN == nil || r.cfg.LAN.Load() == nil || !identity.Equal(args.Node, r.cfg.LAN.Load().Local):
		return nil
	case r.forAgent: // only the text, so that the calling agent retries elsewhere and this server does not
		return errors.New(messages.ErrNotLeader.Error())
	}
	return credentialrpc.Rejectf("an agent cannot remove itself; run this command on a different node")
}

// removeServer takes a server out of the peer set. If it is the leader, its successor gets the request.
func (a Access) removeServer(ctx context.Context, node *enroll.Node) error {
	status, id := a.cfg.Status.Load(), node.NodeID
	isNode := func(p messages.RaftServer) bool { return p.ID == id }
	if !slices.ContainsFunc(status.Peers(), isNode) { // its node ID may have changed since it enrolled
		member, _ := a.cfg.LAN.Load().Member(node.Name)
		id = member.Tags["id"]
	}
	peers := status.Peers()
	i := slices.IndexFunc(peers, isNode)
	if i < 0 {
		return nil
	}
	if !slices.ContainsFunc(peers, func(p messages.RaftServer) bool { return p.Voter && !isNode(p) }) {
		return credentialrpc.Rejectf("%s is the only voting server; add a server first", node.Name)
	}
	health, err := a.checkServers(ctx, new(wire.DCSpecificRequest))
	if err != nil {
		return err
	}
	if err := checkQuorum(health, peers[i]); err != nil {
		return credentialrpc.Rejectf("%v", err) // final, or a client's retry would remove the server whenever the others return
	}
	if status.LeaderID != id {
		_, err := ask.Do(ctx, a.cfg.Raft, &messages.RemovePeer{ID: id})
		return err
	}
	if _, err := ask.Do(ctx, a.cfg.Raft, &messages.TransferLeadership{}); err != nil {
		return err
	}
	return messages.ErrNotLeader
}
