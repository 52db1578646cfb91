package traffic

import (
	"cmp"
	"net/netip"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// Redirects routes a transparent proxy's outbound connections by their original destination.
type Redirects struct {
	upstreams   map[netip.AddrPort]*Upstream // port 0 matches all ports
	direct      map[netip.Addr]*Target
	pending     map[netip.Addr]bool // see proxy.Interception
	names       map[uint16]map[string]*Upstream
	hosts       map[uint16]*Hosts
	passthrough bool
}

// Redirect is the destination of one connection. The first field that is set and applies to the connection wins.
type Redirect struct {
	To          *Upstream
	Direct      *Target              // the address belongs to an instance that is dialed directly
	Pending     bool                 // the address belongs to a service without a discovery chain, so the connection is closed
	Names       map[string]*Upstream // by lower-case SNI
	Hosts       *Hosts               // by Host header
	Passthrough bool                 // to the original address, without TLS
}

// Find returns the destination for a connection's original address.
func (r *Redirects) Find(address netip.AddrPort) Redirect {
	ip, port := address.Addr().Unmap(), address.Port()
	if to := cmp.Or(r.upstreams[netip.AddrPortFrom(ip, port)], r.upstreams[netip.AddrPortFrom(ip, 0)]); to != nil {
		return Redirect{To: to}
	}
	if to := r.direct[ip]; to != nil {
		return Redirect{Direct: to}
	}
	if r.pending[ip] {
		return Redirect{Pending: true}
	}
	return Redirect{Names: r.names[port], Hosts: r.hosts[port], Passthrough: r.passthrough}
}

// Permissive returns the service port that accepts connections without mTLS, or 0.
func (p *Plan) Permissive() int {
	if p.Redirects == nil || p.Service.Proxy.MutualTLSMode != string(api.MutualTLSModePermissive) {
		return 0
	}
	return p.Service.Proxy.LocalServicePort
}

// addRedirects sets up a transparent proxy.
func (p *Plan) addRedirects() {
	if p.Service.Proxy.Mode != string(api.ProxyModeTransparent) {
		return
	}
	p.Redirects = &Redirects{
		upstreams: map[netip.AddrPort]*Upstream{}, direct: map[netip.Addr]*Target{}, names: map[uint16]map[string]*Upstream{}, hosts: map[uint16]*Hosts{},
		pending: map[netip.Addr]bool{}, passthrough: p.Mesh == nil || !p.Mesh.TransparentProxy.MeshDestinationsOnly,
	}
	intercepted := p.Interception()
	for _, u := range p.Snapshot.Upstreams {
		switch to := p.Upstreams[u.ID]; {
		case u.Destination != nil:
			to.Addresses = intercepted.Addresses[u]
			p.addDestination(to, u.Destination)
		case u.Implicit:
			ports := []int{0}
			if u.Port != nil {
				ports = u.Port.Numbers
			}
			to.Addresses = intercepted.Addresses[u]
			for _, address := range to.Addresses {
				for _, port := range ports {
					p.Redirects.add(address, uint16(port), to)
				}
			}
		}
	}
	for _, address := range intercepted.Pending {
		if ip, err := netip.ParseAddr(address); err == nil {
			p.Redirects.pending[ip] = true
		}
	}
	for _, s := range intercepted.Direct {
		to := &Target{
			Service: s.Service, SNI: s.SNI, Identities: p.Roots.InAllDomains(identityOf(p.Roots.TrustDomain, s.Datacenter, s.Service)),
			ConnectTimeout: cmp.Or(s.ConnectTimeout, DefaultConnectTimeout), Callee: Callee{Service: ServiceIn(p.Snapshot, s.Service, s.Datacenter, "")},
		}
		for _, address := range s.Addresses {
			if ip, err := netip.ParseAddr(address); err == nil {
				p.Redirects.direct[ip.Unmap()] = to
			}
		}
	}
}

func (r *Redirects) add(address string, port uint16, to *Upstream) {
	ip, err := netip.ParseAddr(address)
	if key := netip.AddrPortFrom(ip.Unmap(), port); err == nil && r.upstreams[key] == nil {
		r.upstreams[key] = to
	}
}

// addDestination adds a destination's addresses, which are outside the mesh. Terminating gateways identify each one by its SNI.
func (p *Plan) addDestination(u *Upstream, d *proxy.Destination) {
	r, port := p.Redirects, uint16(d.Port)
	for _, address := range u.Addresses {
		to, target, name := *u, *u.targets[""], strings.ToLower(address)
		target.SNI = p.DestinationSNI(address, u.Settings.DestinationName)
		target.Key += target.SNI
		to.targets = map[string]*Target{"": &target}
		switch {
		case proxy.IsHTTP(u.Protocol):
			r.hosts[port] = cmp.Or(r.hosts[port], &Hosts{exact: map[string]*Upstream{}})
			if r.hosts[port].Find(name) == nil {
				r.hosts[port].add(name, &to)
				r.hosts[port].add(proxy.HostPort(name, d.Port), &to)
			}
		case proxy.IsIP(address):
			r.add(address, port, &to)
		case r.names[port] == nil:
			r.names[port] = map[string]*Upstream{name: &to}
		case r.names[port][name] == nil:
			r.names[port][name] = &to
		}
	}
}
