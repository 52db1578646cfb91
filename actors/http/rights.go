package http

import (
	"errors"
	"fmt"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Every route checks the rights of the client's token. There are three ways:
//
//   - An endpoint of actors/lib/request/endpoint checks them itself.
//   - A route that asks an actor, or reads the view that an actor publishes, names the required
//     right with needing, in the table in routes.go.
//   - A handler calls may or rights if the required right depends on the body, or on each item of
//     a list.

// access returns the Access to execute endpoints with the rights of the client's token.
func (r *request) access() dispatch.Access {
	return r.api.cfg.Invoker.As(acl.Token(r.secret())).Sharing(r.share).Until(r.Request.Context())
}

// secret returns the secret of the client's token. A request without one has the token that the agent
// was given for that.
func (r *request) secret() string { return r.api.secretFor(r.token()) }

// secretFor returns the secret with which a request is answered whose client has sent this token.
func (a *api) secretFor(token string) string {
	if token != "" || a.cfg.TokenView == nil {
		return token
	}
	return a.cfg.TokenView.Load().Secret(messages.TokenForRequests)
}

// rights returns what the client may do. Handlers use it to leave out the items of a list that
// the client may not see.
func (r *request) rights() acl.Rights { return r.confirmed(r.access().Rights()) }

// confirmed corrects permissions that a follower has resolved from an outdated state. It asks the leader at most once per request.
func (r *request) confirmed(rights acl.Rights) acl.Rights {
	if !r.tokenChecked {
		r.tokenChecked = true
		rights, r.tokenDeleted = r.access().ConfirmToken(r.Request.Context(), rights)
		if g, ok := rights.(*acl.Grant); ok && r.accessor == "" { // the token may have been unknown to the auditor
			r.accessor = g.Accessor
		}
	}
	if r.tokenDeleted {
		return &acl.Unresolved{Err: wire.ErrACLNotFound}
	}
	return rights
}

// filter decides which items of a list the client may see.
type filter struct {
	r      *request
	rights acl.Rights
}

// filter returns an error if the client's token cannot be checked.
func (r *request) filter() (*filter, error) {
	rights := r.rights()
	if u, ok := rights.(*acl.Unresolved); ok {
		return nil, u.Err
	}
	return &filter{r, rights}, nil
}

// shows reports whether the client has the right to see an item. If it does not, a header says that
// items are missing, but not to the anonymous token, as in Consul.
func (f *filter) shows(right acl.Right) bool {
	return f.showsIf(f.rights.Allows(right))
}

// showsIf is shows for an item whose permissions have been checked.
func (f *filter) showsIf(allowed bool) bool {
	if allowed {
		return true
	}
	if g, ok := f.rights.(*acl.Grant); !ok || !g.Anonymous {
		f.r.out.Header().Set("X-Consul-Results-Filtered-By-ACLs", "true")
	}
	return false
}

// may returns an error unless the client has the right at this agent.
func (r *request) may(right acl.Right) error {
	if right == acl.Anyone { // the leader's response would not matter
		return r.access().May(right)
	}
	return endpoint.May(r.rights(), right)
}

// mayThere returns an error unless the client has the right in the datacenter that the request is for. The
// servers of another datacenter decide: a policy may be in force in some datacenters only. So does the leader for
// a token that this follower has not applied yet.
func (r *request) mayThere(right acl.Right) error {
	if r.datacenter() == r.api.cfg.Facts.Datacenter {
		err := r.may(right)
		if errors.Is(err, dispatch.ErrTokenNotApplied) {
			return r.authorizeAtServers(right)
		}
		return err
	}
	if err := r.authorizeAtServers(right); !errors.Is(err, wire.ErrACLDisabled) {
		return err
	}
	return nil
}

func (r *request) authorizeAtServers(right acl.Right) error {
	args := &wire.RemoteACLAuthorizationRequest{Datacenter: r.datacenter()}
	args.AllowStale = true
	args.Requests = []wire.ACLAuthorizationRequest{{Resource: string(right.Resource), Access: string(right.Access), Segment: right.Name}}
	var decided []wire.ACLAuthorizationResponse
	err := r.access().Invoke(r.Context(), &endpoint.ACLAuthorize, args, &decided)
	switch {
	case err != nil:
		return err
	case len(decided) != 1 || !decided[0].Allow:
		return fmt.Errorf("%w: the token lacks permission %s in datacenter %q", wire.ErrPermissionDenied, right.Permission(), args.Datacenter)
	}
	return nil
}

// requiredRight returns the right that a client needs for a request.
type requiredRight func(*request) acl.Right

// needing sets the right that is checked before the handler is called.
func (v verb) needing(right requiredRight) verb {
	v.right = right
	return v
}

// fixedRight is the requiredRight of a route that needs the same right for every request.
func fixedRight(right acl.Right) requiredRight { return func(*request) acl.Right { return right } }

// anyone is the requiredRight of a route that shows nothing secret, or whose handler checks the
// rights.
var anyone = fixedRight(acl.Anyone)

// The rights to read or change this agent and its node.
func agentRead(r *request) acl.Right  { return acl.AgentRead(r.api.cfg.Facts.NodeName) }
func agentWrite(r *request) acl.Right { return acl.AgentWrite(r.api.cfg.Facts.NodeName) }
func nodeWrite(r *request) acl.Right  { return acl.NodeWrite(r.api.cfg.Facts.NodeName) }
func nodeRead(r *request) acl.Right   { return acl.NodeRead(r.api.cfg.Facts.NodeName) }

// serviceRight returns the requiredRight of a route whose path ends in the ID of a service of
// this agent. If there is no such service, anyone may call the handler, which then answers that
// the service is unknown.
func serviceRight(right func(name string) acl.Right) requiredRight {
	return func(r *request) acl.Right {
		if s := r.local().Services.Get(r.pathSuffix); s != nil {
			return right(s.Service)
		}
		return acl.AnyToken
	}
}

// checkRight is the requiredRight of a route that changes a check of this agent. The path ends in
// the ID of the check.
func checkRight(r *request) acl.Right {
	if c := r.local().Checks.Get(r.pathSuffix); c != nil {
		return checkWrite(r, c)
	}
	return acl.AnyToken
}

// checkWrite returns the right to change a check: the right to write its service, or the node if
// the check belongs to no service.
func checkWrite(r *request, c *wire.HealthCheck) acl.Right {
	if s := r.local().Services.Get(c.ServiceID); c.ServiceID != "" && s != nil {
		return acl.ServiceWrite(s.Service)
	}
	return nodeWrite(r)
}

// mayRegister returns an error unless the client may register a service. The client needs the
// right to write the service, the service that has the same ID now, and the destination service
// of a proxy.
func (r *request) mayRegister(s *wire.NodeService) error {
	names := []string{s.Service}
	if was := r.local().Services.Get(s.ID); was != nil {
		names = append(names, was.Service)
	}
	if s.Kind == wire.ServiceKindConnectProxy {
		names = append(names, s.Proxy.DestinationServiceName)
	}
	for _, name := range names {
		if err := r.may(acl.ServiceWrite(name)); err != nil {
			return err
		}
	}
	return nil
}
