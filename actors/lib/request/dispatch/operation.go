package dispatch

import (
	"context"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// Operations lists this package's operations. New ones belong in actors/lib/request/operations.
var Operations = []endpoint.Method{
	AutopilotState, ServerHealth, RaftGetConfiguration, RaftRemovePeerByAddress, RaftRemovePeerByID, TransferLeader,
	SessionRenew, CoordinateUpdate, serviceDigests, PreparedQueryExecute, PreparedQueryExecuteRemote, PreparedQueryExplain,
	ConnectCAConfigurationSet, ConnectCARotate, ConnectCASign, ConnectCASignIntermediate, ConnectCAStatus, IntentionApply, ACLBootstrap,
	StatusLeader, StatusPeers, ListDatacenters, DatacenterMaps, EventFire, KeyringOperation, AutoEncryptSign,
}

// Operation is a method that is neither a Read nor a Write, usually because it calls an actor. Do executes it on the leader, unless it
// is a stale read or has the trait AnyServer. If Run returns messages.ErrNotLeader, a stale read also goes to the leader.
type Operation[A, R any] struct {
	Method string
	endpoint.Traits
	// Credentials reports whether the arguments hold a valid secret that replaces a token, for the trait UrgentWithToken. Optional.
	Credentials func(view *state.View, args *A) bool
	// Admit may reject a request before this agent forwards it, or executes it as the leader. Optional.
	Admit func(a Access, args *A, hop Hop) error
	// Needs returns the right that the caller must have. nil: Run checks the rights itself,
	// because they depend on the state.
	Needs func(args *A) acl.Right
	Run   func(ctx context.Context, a Access, args *A, reply *R) error
}

// Hop is this agent's position on a request's path.
type Hop struct {
	FromAgent bool // a different agent has forwarded the request
	Forwards  bool // this agent is about to forward it
}

// Needs returns the Needs function of an operation whose right does not depend on its
// arguments.
func Needs[A any](right acl.Right) func(*A) acl.Right { return func(*A) acl.Right { return right } }

// operation is an Operation without its types.
type operation interface {
	endpoint.Method
	runAny(ctx context.Context, a Access, args wire.Request, reply any) error
	hasCredentials(view *state.View, args wire.Request) bool
	admitAny(a Access, args wire.Request, hop Hop) error
}

// admit runs the operation's Admit function.
func (r *invocation) admit(forwards bool) error {
	if op, ok := r.method.(operation); ok {
		return op.admitAny(r.Access, r.args, Hop{FromAgent: r.forAgent, Forwards: forwards})
	}
	return nil
}

// Name implements endpoint.Method.
func (o *Operation[A, R]) Name() string { return o.Method }

// NewArgs implements endpoint.Method.
func (o *Operation[A, R]) NewArgs() wire.Request { return any(new(A)).(wire.Request) }

// NewReply implements endpoint.Method.
func (o *Operation[A, R]) NewReply() any { return new(R) }

func (o *Operation[A, R]) hasCredentials(view *state.View, args wire.Request) bool {
	a, ok := any(args).(*A)
	return ok && o.Credentials != nil && o.Credentials(view, a)
}

func (o *Operation[A, R]) admitAny(access Access, args wire.Request, hop Hop) error {
	if a, ok := any(args).(*A); ok && o.Admit != nil {
		return o.Admit(access, a, hop)
	}
	return nil
}

func (o *Operation[A, R]) runAny(ctx context.Context, access Access, args wire.Request, reply any) error {
	a, ok := any(args).(*A)
	if !ok {
		return fmt.Errorf("%s: arguments are a %T, want a %T", o.Method, args, a)
	}
	r, ok := reply.(*R)
	if !ok {
		return fmt.Errorf("%s: reply is a %T, want a %T", o.Method, reply, r)
	}
	if o.Needs != nil {
		if err := access.May(o.Needs(a)); err != nil {
			return err
		}
	}
	return o.Run(ctx, access, a, r)
}
