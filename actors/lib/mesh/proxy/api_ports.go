package proxy

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/messages/wire"
)

// APIPort is what an API gateway serves on one port. Both proxies build their listeners from it, so they enforce the same rules.
type APIPort struct {
	Port     int
	Protocol string
	// Refused explains why the port closes every connection. nil: it serves.
	Refused error

	TLS          apigateway.TLS
	Certificates []APICertificate // none: the port does not use TLS

	MaxRequestHeadersKB int // the largest limit of its listeners; 0: the gateway's

	Hosts []VirtualHost // of an HTTP port
	To    *Upstream     // of a TCP port
}

// APICertificate is the certificate for some server names. If it has no source, it is the gateway's mesh certificate.
type APICertificate struct {
	Name  string
	Hosts []string // none: all other server names

	Inline *api.InlineCertificateConfigEntry
	Files  []*api.FileSystemCertificateConfigEntry // only the proxy can read them, so it picks one by the server name
	SDS    *api.GatewayTLSSDSConfig

	invalid bool // Inline has expired, or is not valid yet
}

// Providers returns the names of the JWT providers that the port's rules require, sorted.
func (p *APIPort) Providers() (names []string) {
	for _, host := range p.Hosts {
		for _, policy := range host.Policies {
			for _, required := range policy.JWT {
				for _, provider := range required.Providers {
					names = append(names, provider.Name)
				}
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Restricted reports whether some rule of the port denies requests.
func (p *APIPort) Restricted() bool {
	return slices.ContainsFunc(p.Hosts, func(h VirtualHost) bool {
		return slices.ContainsFunc(h.Policies, func(policy apigateway.Policy) bool { return !policy.Open() && !policy.GuardsRewrite })
	})
}

// APIPorts returns the ports of an API gateway. Listeners that share a port are merged. problems explains each port and rule that
// refuses traffic, and each setting that has no effect.
func (snap *Snapshot) APIPorts() (ports []*APIPort, problems []error) {
	if snap.API == nil || snap.API.Entry == nil {
		return nil, nil
	}
	byPort := map[int][]*APIListener{}
	for _, l := range snap.API.Listeners {
		byPort[l.Port] = append(byPort[l.Port], l)
	}
	b := newAPIBuilder(snap)
	b.protected = newProtection(snap)
	for _, l := range snap.API.Listeners {
		if listeners := byPort[l.Port]; listeners[0] == l {
			if p := b.port(listeners); p != nil {
				ports = append(ports, p)
			}
		}
	}
	return ports, b.problems
}

// apiBuilder collects problems while the ports are built.
type apiBuilder struct {
	*Snapshot
	problems []error

	reported  map[string]bool // the texts of the problems
	budgets   map[*Upstream]*routerBudget
	protected *protection
	narrowed  map[string]narrowedNode // by their new names
}

func newAPIBuilder(snap *Snapshot) *apiBuilder {
	return &apiBuilder{Snapshot: snap, reported: map[string]bool{}, budgets: map[*Upstream]*routerBudget{}, narrowed: map[string]narrowedNode{}}
}

func (b *apiBuilder) report(err error) {
	if text := err.Error(); !b.reported[text] {
		b.problems, b.reported[text] = append(b.problems, err), true
	}
}

// port merges the listeners of one port. It returns nil for a TCP port without a destination.
func (b *apiBuilder) port(listeners []*APIListener) *APIPort {
	first := listeners[0]
	p := &APIPort{Port: first.Port, Protocol: first.Protocol, TLS: apigateway.TLSOf(b.API.Entry, first.APIGatewayListener)}
	for _, l := range listeners {
		if err := cmp.Or(apigateway.CheckListener(b.API.Entry, l.APIGatewayListener), l.unresolved(b.API.Entry)); err != nil {
			p.Refused = Refusal(fmt.Sprintf("listener %q", l.Name), err)
			b.report(p.Refused)
		}
		if l.MaxRequestHeadersKB != nil {
			kb, err := headerLimit(int(*l.MaxRequestHeadersKB))
			if p.MaxRequestHeadersKB = max(p.MaxRequestHeadersKB, kb); err != nil {
				b.report(fmt.Errorf("listener %q: %w", l.Name, err))
			}
		}
	}
	if p.Protocol == "tcp" {
		if p.To = b.tcpTarget(listeners); p.To == nil && p.Refused == nil {
			return nil
		}
	} else if p.Refused == nil {
		p.Hosts = b.hosts(listeners)
	}
	if p.TLS.Enabled {
		p.Certificates = b.certificates(listeners, p.TLS.SDS)
	} else if p.TLS.MinVersion != "" || p.TLS.MaxVersion != "" || len(p.TLS.CipherSuites) > 0 {
		b.report(fmt.Errorf("listener %q does not use TLS, so its TLS versions and cipher suites have no effect: add a certificate", first.Name))
	}
	return p
}

// tcpTarget returns the service of a port's only TCP route. Several routes are a conflict, which the gateway's status reports.
func (b *apiBuilder) tcpTarget(listeners []*APIListener) *Upstream {
	var only *api.TCPRouteConfigEntry
	for _, l := range listeners {
		for _, route := range l.TCPRoutes {
			if only != nil && only.Name != route.Name {
				return nil
			}
			only = route
		}
	}
	if only == nil || len(only.Services) == 0 {
		return nil
	}
	if err := wire.CheckTenancy(only); err != nil { // stored by an earlier release
		b.report(Refusal("tcp-route/"+only.Name, err))
		return nil
	}
	u := b.UpstreamTo(only.Services[0].Name)
	if u == nil {
		return nil
	}
	closed := b.closedInChain(apiRule{HTTPRouteRule: &api.HTTPRouteRule{}}, u)
	if closed.why != nil { // connections use the whole chain, so no target can be omitted
		b.report(Refusal("tcp-route/"+only.Name, closed.why))
		return nil
	}
	return u
}

// MissingCertificate returns an error if a certificate entry of the listener does not exist.
func (l *APIListener) MissingCertificate() error {
	for _, ref := range l.TLS.Certificates {
		found := slices.ContainsFunc(l.Certificates, func(c *api.InlineCertificateConfigEntry) bool { return c.Name == ref.Name })
		if ref.Kind == api.FileSystemCertificate {
			found = slices.ContainsFunc(l.Files, func(c *api.FileSystemCertificateConfigEntry) bool { return c.Name == ref.Name })
		}
		if !found {
			return fmt.Errorf("%s %q not found", cmp.Or(ref.Kind, api.InlineCertificate), ref.Name)
		}
	}
	return nil
}

// unresolved returns an error unless every certificate that the listener or its TCP route refers to is usable.
func (l *APIListener) unresolved(g *api.APIGatewayConfigEntry) error {
	if err := l.MissingCertificate(); err != nil {
		return err
	}
	for _, c := range l.Files {
		if c.Certificate == "" || c.PrivateKey == "" {
			return fmt.Errorf("%s %q needs the paths of both Certificate and PrivateKey", api.FileSystemCertificate, c.Name)
		}
	}
	for _, route := range l.TCPRoutes {
		for _, s := range route.Services {
			if _, err := apigateway.ServiceSDS(g, l.APIGatewayListener, s.TLS); err != nil {
				return err
			}
		}
	}
	return nil
}

// certificates returns the certificates of a TLS port. No two have the same server name, and the last one serves all other names.
func (b *apiBuilder) certificates(listeners []*APIListener, sds api.GatewayTLSSDSConfig) (all []APICertificate) {
	var inline []*api.InlineCertificateConfigEntry
	rest, taken := APICertificate{Name: "default"}, map[string]bool{}
	for _, l := range listeners {
		inline, rest.Files = union(inline, l.Certificates), union(rest.Files, l.Files)
	}
	add := func(c APICertificate) {
		c.Hosts = slices.DeleteFunc(c.Hosts, func(host string) bool { return taken[host] })
		for _, host := range c.Hosts {
			taken[host] = true
		}
		if len(c.Hosts) > 0 {
			all = append(all, c)
		}
	}
	named, fallback, err := assignNames(inline, time.Unix(b.API.now, 0))
	if err != nil {
		b.report(fmt.Errorf("the certificates of listener %q: %w", listeners[0].Name, err))
	}
	if len(rest.Files) > 0 || sds.CertResource != "" { // these may hold a valid certificate for the same names
		named = slices.DeleteFunc(named, func(c APICertificate) bool { return c.invalid })
	}
	switch {
	case len(rest.Files) > 0:
	case sds.CertResource != "":
		rest.SDS = &sds
	case len(inline) == 1:
		rest, named = APICertificate{Name: fallback.Name, Inline: fallback}, nil
	default:
		rest.Inline = fallback
	}
	for _, c := range b.serviceCertificates(listeners) {
		if slices.Contains(c.Hosts, "*") {
			rest = APICertificate{Name: c.Name, SDS: c.SDS}
		} else {
			add(c)
		}
	}
	for _, c := range named {
		add(c)
	}
	return append(all, rest)
}

// serviceCertificates returns the SDS certificates of the routes' services, each for its route's host names. "*" stands for all names.
func (b *apiBuilder) serviceCertificates(listeners []*APIListener) (all []APICertificate) {
	for _, l := range listeners {
		add := func(tls *api.GatewayServiceTLSConfig, hosts []string) {
			if sds, _ := apigateway.ServiceSDS(b.API.Entry, l.APIGatewayListener, tls); sds != nil { // after an error, the rule refuses traffic
				all = append(all, APICertificate{Name: sds.CertResource, Hosts: ServerNames(hostnames(hosts, cmp.Or(l.Hostname, "*"))), SDS: sds})
			}
		}
		for _, route := range l.TCPRoutes {
			for _, s := range route.Services {
				add(s.TLS, nil)
			}
		}
		for _, route := range l.HTTPRoutes {
			for _, rule := range route.Rules {
				for _, s := range rule.Services {
					add(s.TLS, route.Hostnames)
				}
			}
		}
	}
	return all
}

// union appends the entries whose names are not in the list yet.
func union[E interface{ GetName() string }](list, more []E) []E {
	for _, e := range more {
		if !slices.ContainsFunc(list, func(have E) bool { return have.GetName() == e.GetName() }) {
			list = append(list, e)
		}
	}
	return list
}
