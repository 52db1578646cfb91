package operations

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/peerset"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Credentials configures the operations on a secure cluster's credentials. With the zero value, they fail.
type Credentials struct {
	issuer ask.Address[messages.Issuer] // manages the credentials while this server leads
	raft   ask.Address[messages.Raft]   // removes servers

	syncs *fair.Pool // see maxSyncs
}

// NewCredentials returns the settings for a server of a secure cluster.
func NewCredentials(issuer ask.Address[messages.Issuer], raft ask.Address[messages.Raft]) *Credentials {
	return &Credentials{issuer: issuer, raft: raft, syncs: fair.NewPool(maxSyncs)}
}

// The operations on a secure cluster's credentials. The leader executes them. Changes need acl:write, because a server's join token gives
// full access.
var (
	// CredentialsSync is authorized by the node secret or join token in its request.
	CredentialsSync = &dispatch.Operation[credentialrpc.SyncRequest, credentialrpc.SyncResponse]{
		Method: wire.CredentialsSyncMethod, Needs: dispatch.Needs[credentialrpc.SyncRequest](acl.Anyone), Credentials: enroll.Recognizes, Admit: admitSync, Run: credentialsSync,
		// Agents poll it, and it writes only during a join or a rotation.
		Traits: endpoint.UrgentWithToken | endpoint.Background | endpoint.LimitedAsRead | endpoint.BeforeRestore,
	}
	CredentialsStatus = &dispatch.Operation[wire.DCSpecificRequest, credentialrpc.Status]{
		Method: "Credentials.Status", Traits: endpoint.UrgentWithToken | endpoint.BeforeRestore,
		Needs: dispatch.Needs[wire.DCSpecificRequest](acl.ACLRead),
		Run: func(ctx context.Context, a dispatch.Access, _ *wire.DCSpecificRequest, reply *credentialrpc.Status) error {
			return askIssuer(ctx, a, &credentialrpc.GetStatus{}, reply)
		},
	}
	CredentialsRotate = &dispatch.Operation[credentialrpc.RotateRequest, struct{}]{
		Method: "Credentials.Rotate", Traits: endpoint.UrgentWithToken, Needs: dispatch.Needs[credentialrpc.RotateRequest](acl.ACLWrite),
		Run: func(ctx context.Context, a dispatch.Access, args *credentialrpc.RotateRequest, reply *struct{}) error {
			return askIssuer(ctx, a, &credentialrpc.Rotate{Keys: args.Keys, Skip: args.Skip}, reply)
		},
	}
	CredentialsRemove = &dispatch.Operation[credentialrpc.RemoveRequest, credentialrpc.RemoveResponse]{
		Method: "Credentials.Remove", Needs: dispatch.Needs[credentialrpc.RemoveRequest](acl.ACLWrite), Run: credentialsRemove,
		Traits: endpoint.UrgentWithToken, Admit: rejectOwnRemoval,
	}
	JoinTokenCreate = &dispatch.Operation[credentialrpc.CreateTokenRequest, credentialrpc.JoinToken]{
		Method: "JoinToken.Create", Traits: endpoint.UrgentWithToken | endpoint.BeforeRestore,
		Needs: dispatch.Needs[credentialrpc.CreateTokenRequest](acl.ACLWrite),
		Run: func(ctx context.Context, a dispatch.Access, args *credentialrpc.CreateTokenRequest, reply *credentialrpc.JoinToken) error {
			return askIssuer(ctx, a, &credentialrpc.CreateToken{Request: *args, Accessor: a.Accessor(args.Token)}, reply)
		},
	}
	JoinTokenList = &dispatch.Operation[wire.DCSpecificRequest, []credentialrpc.JoinToken]{
		Method: "JoinToken.List", Traits: endpoint.UrgentWithToken | endpoint.BeforeRestore,
		Needs: dispatch.Needs[wire.DCSpecificRequest](acl.ACLRead), Run: joinTokenList,
	}
	JoinTokenRevoke = &dispatch.Operation[credentialrpc.RevokeTokenRequest, struct{}]{
		Method: "JoinToken.Revoke", Traits: endpoint.UrgentWithToken | endpoint.BeforeRestore,
		Needs: dispatch.Needs[credentialrpc.RevokeTokenRequest](acl.ACLWrite),
		Run: func(ctx context.Context, a dispatch.Access, args *credentialrpc.RevokeTokenRequest, reply *struct{}) error {
			return askIssuer(ctx, a, &credentialrpc.RevokeToken{ID: args.ID}, reply)
		},
	}
)

// mayIssue returns an error unless this server is the confirmed leader of a secure cluster.
func mayIssue(ctx context.Context, a dispatch.Access) error {
	if err := a.ConfirmLeader(ctx); err != nil || dispatch.Feature[Credentials](a).issuer.Exists() {
		return err
	}
	return credentialrpc.ErrNotSecure
}

func askIssuer[R any](ctx context.Context, a dispatch.Access, request messages.Request[messages.Issuer, R], reply *R) (err error) {
	if err = mayIssue(ctx, a); err == nil {
		*reply, err = ask.Do(ctx, dispatch.Feature[Credentials](a).issuer, request)
	}
	return err
}

const (
	// maxSyncs limits the Credentials.Sync calls that wait for the issuer, so that no caller can fill its queue.
	maxSyncs    = 256
	syncTimeout = 10 * time.Second
)

// admitSync rejects the calls that a server cannot execute yet. A client agent's enrollment is in the snapshot that the servers wait for.
func admitSync(a dispatch.Access, args *credentialrpc.SyncRequest, hop dispatch.Hop) error {
	switch s := a.Agent().Raft.Load(); {
	case hop.FromAgent && s != nil && s.Peers != nil && len(s.Peers()) == 0:
		return credentialrpc.ErrNotFormed
	case !hop.Forwards && !args.Server && a.AwaitsRestore():
		return messages.ErrNotLeader
	}
	return nil
}

func credentialsSync(ctx context.Context, a dispatch.Access, args *credentialrpc.SyncRequest, reply *credentialrpc.SyncResponse) error {
	caller, syncs := a.Share().Caller(), dispatch.Feature[Credentials](a).syncs
	if syncs == nil {
		return mayIssue(ctx, a)
	}
	if !syncs.Take(caller) {
		return a.Agent().Refusals.Reject("credential_syncs", caller, wire.ErrRetryLater)
	}
	defer syncs.Release(caller)
	// A request stays in the issuer's queue when its caller disconnects, so it also keeps its slot.
	if a.Share() != nil {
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

func joinTokenList(ctx context.Context, a dispatch.Access, _ *wire.DCSpecificRequest, reply *[]credentialrpc.JoinToken) error {
	if err := mayIssue(ctx, a); err != nil {
		return err
	}
	view := a.Agent().View()
	cluster, err := enroll.Clusters.Get(view, "")
	if err != nil {
		return err
	}
	stored, err := enroll.Tokens.All(view)
	for _, t := range stored {
		*reply = append(*reply, cluster.Listed(t))
	}
	slices.SortFunc(*reply, func(a, b credentialrpc.JoinToken) int { return a.Created.Compare(b.Created) })
	return err
}

func credentialsRemove(ctx context.Context, a dispatch.Access, args *credentialrpc.RemoveRequest, reply *credentialrpc.RemoveResponse) error {
	if err := mayIssue(ctx, a); err != nil {
		return err
	}
	node, err := enroll.Nodes.Get(a.Agent().View(), args.Node)
	if err == nil && node != nil && node.Server {
		err = removeServer(ctx, a, node)
	}
	if err != nil {
		return err
	}
	return askIssuer(ctx, a, &credentialrpc.Remove{Node: args.Node, KeepJoinToken: args.KeepJoinToken}, reply)
}

// rejectOwnRemoval keeps an agent from forwarding its own removal, because the leader would disconnect it before responding. A leader
// would forward it after stepping down, so it rejects its own callers first.
func rejectOwnRemoval(a dispatch.Access, args *credentialrpc.RemoveRequest, hop dispatch.Hop) error {
	switch {
	case a.Agent().LAN == nil || a.Agent().LAN.Load() == nil || !identity.Equal(args.Node, a.Agent().LAN.Load().Local):
		return nil
	case !hop.Forwards && (hop.FromAgent || !hasSuccessor(a.Agent().Raft.Load())):
		return nil
	case hop.FromAgent: // only the text, so that the calling agent retries elsewhere and this server does not
		return errors.New(messages.ErrNotLeader.Error())
	}
	return credentialrpc.Rejectf("an agent cannot remove itself; run this command on a different node")
}

// hasSuccessor reports whether this server leads, and another voter could take over.
func hasSuccessor(s *messages.RaftStatus) bool {
	return s.Leads() && hasOtherVoter(s.Peers(), s.LeaderID)
}

func hasOtherVoter(peers []messages.RaftServer, id string) bool {
	return slices.ContainsFunc(peers, func(p messages.RaftServer) bool { return p.Voter && p.ID != id })
}

// removeServer takes a server out of the peer set. If it is the leader, its successor gets the request.
func removeServer(ctx context.Context, a dispatch.Access, node *enroll.Node) error {
	status, id := a.Agent().Raft.Load(), node.NodeID
	isNode := func(p messages.RaftServer) bool { return p.ID == id }
	if !slices.ContainsFunc(status.Peers(), isNode) { // its node ID may have changed since it enrolled
		member, _ := a.Agent().LAN.Load().Member(node.Name)
		id = member.Tags["id"]
	}
	peers := status.Peers()
	if !slices.ContainsFunc(peers, isNode) {
		return nil
	}
	if !hasOtherVoter(peers, id) {
		return credentialrpc.Rejectf("%s is the only voting server; add a server first", node.Name)
	}
	raft := dispatch.Feature[Credentials](a).raft
	if status.LeaderID == id && status.PollVoters(ctx).Without(id).Holds() { // it does not step down for a removal that would be rejected
		_, err := ask.Do(ctx, raft, &messages.TransferLeadership{})
		return cmp.Or(err, messages.ErrNotLeader)
	}
	_, err := ask.Do(ctx, raft, &messages.RemovePeer{ID: id})
	if errors.Is(err, peerset.ErrNoQuorum) {
		return credentialrpc.Rejectf("%v", err) // final, or a client's retry would remove the server whenever the others return
	}
	return err
}
