package dispatch

import (
	"context"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/actors/lib/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// Operations lists the methods that are neither a Read nor a Write. An actor of a server, in
// most cases of the leader, answers them.
var Operations = []endpoint.Method{
	AutopilotState, ServerHealth, RaftGetConfiguration, RaftRemovePeerByAddress, RaftRemovePeerByID, TransferLeader,
	SessionRenew, CoordinateUpdate, Maintenance, ReportProxyErrors, ProxyErrors, ReportTraffic, Traffic, serviceDigests,
	PreparedQueryExecute, PreparedQueryExecuteRemote, PreparedQueryExplain,
	ConnectCAConfigurationSet, ConnectCARotate, ConnectCASign, ConnectCASignIntermediate, ConnectCAStatus, IntentionApply,
	PeeringEstablish, PeeringDescribe,
	ACLBootstrap, ACLLogin, ACLOIDCAuthURL, ACLOIDCCallback, AutoConfigure,
	CredentialsSync, CredentialsStatus, CredentialsRotate, CredentialsRemove, JoinTokenCreate, JoinTokenList, JoinTokenRevoke,
}

// Reports lists the operations that every server executes itself, with or without a leader:
// what it knows about the cluster, and what it does in its gossip pools. A client uses them to
// find out that there is no leader.
var Reports = []endpoint.Method{
	StatusLeader, StatusPeers, ListDatacenters, DatacenterMaps, EventFire, KeyringOperation, AutoEncryptSign, operatorTop,
	operatorStatus, reportStatus, catalogProxies,
}

// Operation is one of Operations or Reports. Do executes it.
type Operation[A, R any] struct {
	method string
	endpoint.Placement
	// needs returns the right that the caller must have. nil: run checks the rights itself,
	// because they depend on the state.
	needs func(args *A) acl.Right
	run   func(ctx context.Context, a Access, args *A, reply *R) error

	anywhere bool // it is one of Reports
}

// needs returns the needs function of an operation whose right does not depend on its
// arguments.
func needs[A any](right acl.Right) func(*A) acl.Right { return func(*A) acl.Right { return right } }

// operation is an Operation without its types.
type operation interface {
	endpoint.Method
	runAny(ctx context.Context, a Access, args wire.Request, reply any) error
	answeredAnywhere() bool
}

// answeredAnywhere reports whether every server executes the method itself.
func answeredAnywhere(m endpoint.Method) bool {
	op, ok := m.(operation)
	return ok && op.answeredAnywhere()
}

// Name implements endpoint.Method.
func (o *Operation[A, R]) Name() string { return o.method }

// NewArgs implements endpoint.Method.
func (o *Operation[A, R]) NewArgs() wire.Request { return any(new(A)).(wire.Request) }

// NewReply implements endpoint.Method.
func (o *Operation[A, R]) NewReply() any { return new(R) }

func (o *Operation[A, R]) answeredAnywhere() bool { return o.anywhere }

func (o *Operation[A, R]) runAny(ctx context.Context, access Access, args wire.Request, reply any) error {
	a, ok := any(args).(*A)
	if !ok {
		return fmt.Errorf("%s: arguments are a %T, want a %T", o.method, args, a)
	}
	r, ok := reply.(*R)
	if !ok {
		return fmt.Errorf("%s: reply is a %T, want a %T", o.method, reply, r)
	}
	if o.needs != nil {
		if err := access.May(o.needs(a)); err != nil {
			return err
		}
	}
	return o.run(ctx, access, a, r)
}
