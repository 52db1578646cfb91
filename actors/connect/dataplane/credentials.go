package dataplane

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/curves"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
)

// activePlan is the plan that a proxy currently runs, with its parsed certificates.
type activePlan struct {
	*traffic.Plan
	certs []tls.Certificate         // the service's leaf certificate, if it has one
	id    string                    // its SPIFFE ID
	roots map[string]*x509.CertPool // CA roots by trust domain

	roles map[listenerSpec]bool // of its listeners

	inboundTLS *tls.Config
	accessLog  *accessLog // nil if access logging is off
	otelLogs   []*otelLog
	chainTLS   func(*traffic.ServerTLS) (*tls.Config, error) // returns the TLS config of a gateway's filter chain
}

// newActivePlan parses a plan's certificates. certificates is the directory with user-supplied certificates.
func newActivePlan(p *traffic.Plan, certificates string) (*activePlan, error) {
	own := x509.NewCertPool()
	a := &activePlan{Plan: p, roots: map[string]*x509.CertPool{}}
	for _, domain := range p.Roots.TrustDomains() {
		a.roots[identity.Fold(domain)] = own
	}
	if leaf := p.Leaf(); leaf != nil {
		cert, err := tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM))
		if err != nil {
			return nil, fmt.Errorf("invalid leaf certificate: %w", err)
		}
		a.certs = []tls.Certificate{cert}
		if len(cert.Leaf.URIs) > 0 {
			a.id = cert.Leaf.URIs[0].String()
		}
	}
	for _, r := range p.Roots.Roots {
		own.AppendCertsFromPEM([]byte(r.RootCert))
	}
	for _, in := range p.Inbound {
		for _, peer := range in.Peers {
			a.trust(peer)
		}
	}
	for _, u := range p.Snapshot.Upstreams {
		for _, t := range u.Targets {
			a.trust(t.Peer)
		}
	}
	if p.Mesher != nil {
		for _, e := range p.Mesher.Exports {
			for _, peer := range e.Peers {
				a.trust(peer)
			}
		}
	}
	a.inboundTLS = a.serviceTLS()
	a.prepareGatewayTLS(certificates)
	return a, nil
}

// trust adds a cluster peer's CA roots. They are valid only for the peer's own trust domain.
func (a *activePlan) trust(peer *proxy.Peer) {
	if peer == nil || a.roots[identity.Fold(peer.TrustDomain)] != nil {
		return
	}
	pool := x509.NewCertPool()
	for _, root := range peer.Roots {
		pool.AppendCertsFromPEM([]byte(root))
	}
	a.roots[identity.Fold(peer.TrustDomain)] = pool
}

var errNoIdentity = errors.New("the certificate has no SPIFFE ID")

// verify checks that the peer's certificate chains to a root of its trust domain, and returns its SPIFFE ID.
func (a *activePlan) verify(state tls.ConnectionState) (*url.URL, error) {
	if len(state.PeerCertificates) == 0 || len(state.PeerCertificates[0].URIs) == 0 {
		return nil, errNoIdentity
	}
	if err := checkNames(state.PeerCertificates[0]); err != nil {
		return nil, err
	}
	id := state.PeerCertificates[0].URIs[0]
	roots := a.roots[identity.Fold(id.Host)]
	if roots == nil {
		return nil, fmt.Errorf("%s belongs neither to this mesh nor to a cluster peer", id)
	}
	return id, verifyChain(state, roots)
}

// checkNames rejects a certificate whose names could be read as a second identity, here or in X-Forwarded-Client-Cert. This cluster's CA
// signs no such certificate, but a peer's CA might.
func checkNames(cert *x509.Certificate) error {
	if len(cert.URIs) != 1 || strings.ContainsAny(cert.URIs[0].String(), `;,"`) {
		return fmt.Errorf("the certificate must have exactly one valid SPIFFE ID, but has %.300q", fmt.Sprint(cert.URIs))
	}
	for _, name := range cert.DNSNames {
		if !connectca.IsPlainName(name) {
			return fmt.Errorf("the certificate of %s has the DNS name %.100q, which is not a valid host name", cert.URIs[0], name)
		}
	}
	return nil
}

// verifyChain checks that the peer's certificate chains to one of the roots.
func verifyChain(state tls.ConnectionState, roots *x509.CertPool) error {
	intermediates := x509.NewCertPool()
	for _, c := range state.PeerCertificates[1:] {
		intermediates.AddCert(c)
	}
	_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	return err
}

// meshTLS returns the TLS versions, ciphers and curves that the mesh config entry allows in one direction.
func (a *activePlan) meshTLS(incoming bool) *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12, SessionTicketsDisabled: true}
	if a.Mesh == nil || a.Mesh.TLS == nil {
		return config
	}
	wanted, groups := a.Mesh.TLS.Outgoing, a.Curves.Outgoing
	if incoming {
		wanted, groups = a.Mesh.TLS.Incoming, a.Curves.Incoming
	}
	config.CurvePreferences = curves.IDs[tls.CurveID](groups)
	if wanted != nil {
		minVersion, _ := messages.TLSVersion(wanted.TLSMinVersion)
		config.MinVersion, config.CipherSuites = max(minVersion, config.MinVersion), suites(wanted.CipherSuites)
		config.MaxVersion, _ = messages.TLSVersion(wanted.TLSMaxVersion)
	}
	return config
}

// serviceTLS returns the TLS config for inbound connections.
func (a *activePlan) serviceTLS() *tls.Config {
	config := a.meshTLS(true)
	config.NextProtos, config.Certificates = proxy.ALPN[a.Own.Protocol], a.certs
	if a.Own.Protocol == "http" { // a caller may use a different protocol than the service, and crypto/tls requires a common one
		config.NextProtos = []string{"http/1.1", "h2"}
	}
	config.ClientAuth = tls.RequireAnyClientCert // VerifyConnection checks it
	config.VerifyConnection = func(state tls.ConnectionState) error {
		_, err := a.verify(state)
		return err
	}
	return config
}

// clientTLS returns the TLS config for connections to a target.
func (a *activePlan) clientTLS(to *traffic.Target) *tls.Config {
	config := a.meshTLS(false)
	config.ServerName = to.SNI
	if len(a.certs) > 0 { // present it regardless of which CAs the server lists
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &a.certs[0], nil }
	}
	config.InsecureSkipVerify = true // VerifyConnection checks the identity instead of a host name
	config.VerifyConnection = func(state tls.ConnectionState) error {
		id, err := a.verify(state)
		if err == nil && !slices.Contains(to.Identities, id.String()) {
			err = fmt.Errorf("the instance presented the identity %s, expected one of %v", id, to.Identities)
		}
		return err
	}
	return config
}
