package traffic

import (
	"net/url"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/messages/identity"
)

// CertHeader identifies the caller to a service.
const CertHeader = "X-Forwarded-Client-Cert"

// Caller returns the service that a SPIFFE ID belongs to. ok is false unless it is in this mesh, or in a cluster peer that the
// service is exported to.
func (i *Inbound) Caller(id *url.URL) (caller identity.Service, ok bool) {
	if id == nil {
		return caller, false
	}
	who, err := identity.ParseServiceID(id)
	if err != nil {
		return caller, false
	}
	if i.ours(who.TrustDomain) {
		return identity.Local(who.Name), true
	}
	for _, peer := range i.peers {
		if identity.Equal(who.TrustDomain, peer.TrustDomain) {
			return identity.Service{Peer: peer.Name, Name: who.Name}, true
		}
	}
	return caller, false
}

func (i *Inbound) ours(domain string) bool {
	return slices.ContainsFunc(i.domains, func(own string) bool { return identity.Equal(domain, own) })
}

// Sender returns the service that sent a request on a connection from id. Requests from cluster peers arrive through a local mesh
// gateway, which names the sender in CertHeader.
func (i *Inbound) Sender(id *url.URL, r *Request) (sender identity.Service, ok bool) {
	if id == nil || !identity.IsGateway(id) || !i.ours(id.Host) {
		return i.Caller(id)
	}
	named, err := url.Parse(mesh.ForwardedURI(strings.Join(r.Header.Values(CertHeader), ",")))
	if err != nil {
		return sender, false
	}
	sender, ok = i.Caller(named)
	return sender, ok && sender.Peer != ""
}
