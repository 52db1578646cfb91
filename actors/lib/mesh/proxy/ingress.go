package proxy

import (
	"cmp"

	"github.com/hashicorp/consul/api"
)

// Served is a service at an ingress listener whose discovery chain is known.
type Served struct {
	*api.IngressService // its settings; the name may be the wildcard
	To                  *Upstream
}

// ServedAt returns the services of the ingress listener with the given index.
func (snap *Snapshot) ServedAt(listener int) (services []Served) {
	for _, s := range snap.Ingress.Services {
		if u := snap.UpstreamTo(s.Name); s.Listener == listener && u != nil {
			services = append(services, Served{s.IngressService, u})
		}
	}
	return services
}

// HostsOf returns the virtual hosts for the services on an ingress port. Each service has its configured hosts, or else its
// ingress DNS name.
func HostsOf(port int, services []Served) (hosts []VirtualHost) {
	d := newDomains(port, len(services))
	for i, s := range services {
		for _, name := range s.Hosts {
			d.add(i, name)
		}
	}
	for i, s := range services {
		if len(s.Hosts) == 0 {
			d.add(i, s.To.ID+".ingress.*")
		}
	}
	domains := d.withPorts()
	for i, s := range services {
		if len(domains[i]) > 0 { // otherwise other services have taken all of its names
			hosts = append(hosts, ingressHost(s, domains[i]).withRewriteGuards())
		}
	}
	return hosts
}

// TLSOf returns a listener's TLS settings, with the gateway's as defaults.
func (i *Ingress) TLSOf(l *api.IngressListener) api.GatewayTLSConfig {
	all, own := i.Entry.TLS, cmp.Or(l.TLS, &api.GatewayTLSConfig{})
	tls := api.GatewayTLSConfig{
		Enabled: own.Enabled || all.Enabled, SDS: sourceOf(own.SDS, all.SDS), CipherSuites: own.CipherSuites,
		TLSMinVersion: cmp.Or(own.TLSMinVersion, all.TLSMinVersion), TLSMaxVersion: cmp.Or(own.TLSMaxVersion, all.TLSMaxVersion),
	}
	if len(tls.CipherSuites) == 0 {
		tls.CipherSuites = all.CipherSuites
	}
	return tls
}

// OwnCertificate returns the SDS source of a service's own certificate, or nil. The SDS cluster may be inherited from the
// listener or the gateway.
func (i *Ingress) OwnCertificate(l *api.IngressListener, s *api.IngressService) *api.GatewayTLSSDSConfig {
	if s.TLS == nil || s.TLS.SDS == nil || s.TLS.SDS.CertResource == "" || len(s.Hosts) == 0 {
		return nil
	}
	return sourceOf(s.TLS.SDS, cmp.Or(l.TLS, &api.GatewayTLSConfig{}).SDS, i.Entry.TLS.SDS)
}

// sourceOf merges SDS settings. For each field, the first level that sets it wins.
func sourceOf(levels ...*api.GatewayTLSSDSConfig) *api.GatewayTLSSDSConfig {
	sds := &api.GatewayTLSSDSConfig{}
	for _, l := range levels {
		if l != nil {
			sds.ClusterName, sds.CertResource = cmp.Or(sds.ClusterName, l.ClusterName), cmp.Or(sds.CertResource, l.CertResource)
		}
	}
	return sds
}
