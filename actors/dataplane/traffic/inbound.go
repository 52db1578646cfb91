package traffic

import (
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/mesh"
	"github.com/actor-consul/consul/messages/mesh/match"
	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Inbound says who may connect to a service.
type Inbound struct {
	Service     string
	Providers   []*Provider // of the JSON web tokens that intentions demand
	domains     []string    // the trust domains of this mesh
	peers       []*proxy.Peer
	decisions   *mesh.Decisions
	permissions map[*api.IntentionPermission]*match.Matcher
	deny        bool
}

func newInbound(d *proxy.Description, in *proxy.Inbound) *Inbound {
	i := &Inbound{
		Service: in.Service, domains: d.Roots.TrustDomains(), peers: in.Peers, deny: d.DefaultDeny,
		decisions: mesh.NewDecisions(in.Intentions.List, d.DefaultDeny), permissions: map[*api.IntentionPermission]*match.Matcher{},
	}
	i.Providers = providersOf(in.Intentions.List, d.Tokens)
	for _, intention := range in.Intentions.List {
		for _, p := range intention.Permissions {
			if p != nil {
				i.permissions[p] = match.ForPermission(p)
			}
		}
	}
	return i
}

// MayConnect reports whether a service may open a connection whose requests nobody looks at. An intention with permissions for single
// requests, or one that wants a token, counts as a refusal: neither can be checked.
func (i *Inbound) MayConnect(caller wire.IntentionSource) bool {
	d := i.decide(caller)
	return d.Allowed && (d.By == nil || d.By.JWT == nil)
}

// MaySendSome reports whether a service may send any request.
func (i *Inbound) MaySendSome(caller wire.IntentionSource) bool { return i.decide(caller).AllowsSome() }

// MaySend reports whether a service may send a request.
func (i *Inbound) MaySend(caller wire.IntentionSource, r *Request, tokens Shown) bool {
	d := i.decide(caller)
	switch {
	case d.By == nil:
		return d.Allowed
	case d.By.JWT != nil && !tokens.satisfy(d.By.JWT):
		return false
	case len(d.By.Permissions) == 0:
		return d.Allowed
	}
	for _, path := range readings(r.Path) {
		read := *r
		read.Path = path
		if !i.permitted(d.By.Permissions, &read, tokens) {
			return false
		}
	}
	return true
}

// permitted reports whether the first permission that fits a request allows it. If that one demands a token, no later one makes
// up for it.
func (i *Inbound) permitted(all []*api.IntentionPermission, r *Request, tokens Shown) bool {
	for _, p := range all {
		if m := i.permissions[p]; m != nil && m.Matches(r) {
			return p.Action == api.IntentionActionAllow && (p.JWT == nil || tokens.satisfy(p.JWT))
		}
	}
	return !i.deny
}

func (i *Inbound) decide(caller wire.IntentionSource) mesh.Decision {
	return i.decisions.Decide(caller, i.Service)
}
