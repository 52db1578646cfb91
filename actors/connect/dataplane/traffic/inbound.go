package traffic

import (
	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Inbound authorizes connections and requests to a service.
type Inbound struct {
	Service   string
	Providers []*Provider // of the JWTs that intentions require
	// Normalization must be applied to a request before MaySend.
	Normalization match.Normalization

	domains []string // the trust domains of this mesh
	peers   []*proxy.Peer
	policy  *mesh.Policy
}

func newInbound(snap *proxy.Snapshot, in *proxy.Inbound) *Inbound {
	settings := mesh.Settings{DefaultDeny: snap.DefaultDeny, Normalization: match.NormalizationOf(snap.Mesh), TrustDomains: map[string]string{}}
	for _, p := range in.Peers {
		settings.TrustDomains[p.Name] = p.TrustDomain
	}
	normalization := settings.Normalization
	if snap.Service.Kind == wire.ServiceKindConnectProxy {
		normalization = snap.SidecarNormalization()
	}
	return &Inbound{
		Service: in.Service, Normalization: normalization, domains: snap.Roots.TrustDomains(), peers: in.Peers,
		Providers: providersOf(in.Intentions.List, snap.Tokens), policy: mesh.NewPolicy(in.Intentions.List, settings),
	}
}

// MayConnect reports whether a service may open a connection whose requests the proxy does not inspect.
func (i *Inbound) MayConnect(caller wire.IntentionSource) bool {
	return i.policy.Decide(caller).Allowed
}

// MaySendSome reports whether a service may send any request.
func (i *Inbound) MaySendSome(caller wire.IntentionSource) bool {
	return i.policy.Decide(caller).AllowsSome()
}

// MaySend reports whether a service may send a request, which must be normalized.
func (i *Inbound) MaySend(caller wire.IntentionSource, r *Request, claims JWTClaims) bool {
	return i.policy.Evaluate(caller, r, claims.satisfy).Allowed
}
