package dataplane

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// maxProbes is how many instances of each target a report probes.
const maxProbes = 5

// report describes the proxy's current state. It probes instances of the upstream whose ID is try.
func (p *sidecar) report(ctx context.Context, try string) *proxy.Report {
	now := p.active.Load()
	r := &proxy.Report{Service: now.Name()}
	if len(now.certs) > 0 {
		r.Expires = now.certs[0].Leaf.NotAfter
	}
	for _, problem := range slices.Concat(now.Problems, now.accessLog.problems(), now.certificateProblems(p.cfg.Certificates), jwksProblems(now.RequiredProviders())) {
		r.Problems = append(r.Problems, problem.Error())
	}
	if unbound := p.unbound.Load(); unbound != nil {
		r.Problems = append(r.Problems, *unbound...)
	}
	var probes sync.WaitGroup
	defer probes.Wait()
	for _, id := range slices.Sorted(maps.Keys(now.Upstreams)) {
		u := now.Upstreams[id]
		about := proxy.UpstreamReport{ID: id, Protocol: u.Protocol, Addresses: u.Addresses}
		for _, t := range u.Targets() {
			healthy := t.Pool.Addresses()
			var tried []proxy.Probe
			if id == try && t.SNI != "" {
				tried = make([]proxy.Probe, min(len(healthy), maxProbes))
			}
			for i := range tried {
				probes.Go(func() { tried[i] = p.probe(ctx, t, healthy[i]) })
			}
			about.Targets = append(about.Targets, proxy.TargetReport{Service: t.Service, Peer: t.Peer, SNI: t.SNI, Registered: t.Registered, Healthy: len(healthy), Tried: tried})
		}
		r.Upstreams = append(r.Upstreams, about)
	}
	return r
}

// probe performs a TLS handshake with an instance. The ALPN result reveals its proxy's protocol.
func (p *sidecar) probe(ctx context.Context, t *traffic.Target, address string) proxy.Probe {
	conn, err := p.dialTarget(ctx, t, address, []string{"h2", "http/1.1"})
	if err != nil {
		var invalid x509.CertificateInvalidError
		return proxy.Probe{Address: address, Error: err.Error(), Expired: errors.As(err, &invalid) && invalid.Reason == x509.Expired}
	}
	defer conn.Close()
	if t.Native {
		return proxy.Probe{Address: address}
	}
	chosen := conn.(*tls.Conn).ConnectionState().NegotiatedProtocol // upstreams are in the mesh
	return proxy.Probe{Address: address, Protocol: map[string]string{"": "tcp", "http/1.1": "http", "h2": "http2"}[chosen]}
}
