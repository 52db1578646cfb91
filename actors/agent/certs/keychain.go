package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Keychain gives each connection the newest certificates. The actor updates it. It is
// safe for concurrent use.
type Keychain struct {
	newest             messages.Published[set]
	datacenter, domain string

	// MeshRoots returns the authorities of the service mesh in PEM, and the index of their last
	// change. A server that has certificates signed for client agents trusts them. Set it before
	// the first use. Optional.
	MeshRoots func() (index uint64, roots []string)
	withMesh  atomic.Pointer[meshConfig]
}

// meshConfig is the configuration of the listener on port 8300 with the authorities of the mesh.
type meshConfig struct {
	set   *set
	index uint64
	conf  *tls.Config
}

// NewKeychain returns an empty keychain for an agent of the given datacenter. domain
// is the DNS domain of the agent.
func NewKeychain(datacenter, domain string) *Keychain {
	return &Keychain{datacenter: datacenter, domain: domain}
}

func (k *Keychain) serverName() string { return agentca.ServerName(k.datacenter, k.domain) }

// Incoming returns the TLS configuration for the listener on port 8300, or nil if
// there is no certificate for it.
func (k *Keychain) Incoming() *tls.Config {
	s := k.newest.Load()
	switch {
	case s == nil:
		return nil
	case s.incoming == nil || !s.autoEncrypt.Signs() || k.MeshRoots == nil || s.rpc.roots == nil:
		return s.incoming
	}
	index, roots := k.MeshRoots()
	if last := k.withMesh.Load(); last != nil && last.set == s && last.index == index {
		return last.conf
	}
	conf := s.incoming.Clone()
	conf.ClientCAs = s.rpc.roots.Clone()
	for _, pem := range roots {
		conf.ClientCAs.AppendCertsFromPEM([]byte(pem))
	}
	conf.VerifyConnection = s.verifyAgent
	k.withMesh.Store(&meshConfig{s, index, conf})
	return conf
}

// verifyAgent rejects the certificates that the mesh CA has issued to anything but a client agent.
func (s *set) verifyAgent(state tls.ConnectionState) error {
	if len(state.VerifiedChains) == 0 { // no certificate is required
		return nil
	}
	if peer := state.PeerCertificates[0]; !isClientAgent(peer) && verifyPeer(&state, s.rpc.roots, "", x509.ExtKeyUsageClientAuth) != nil {
		return fmt.Errorf("the peer's certificate is for the service mesh %v, not for an agent", peer.URIs)
	}
	if checkRevocation := s.incoming.VerifyConnection; checkRevocation != nil {
		return checkRevocation(state)
	}
	return nil
}

func isClientAgent(cert *x509.Certificate) bool {
	if len(cert.URIs) != 1 {
		return false
	}
	id, err := identity.ParseID(cert.URIs[0])
	return err == nil && id.Kind == identity.KindClient
}

// IncomingUnverified returns the TLS configuration for clients that have no certificate yet, and
// want one (auto_encrypt, auto_config). It is nil if this server has none signed for them.
func (k *Keychain) IncomingUnverified() *tls.Config {
	s := k.newest.Load()
	if s == nil || s.incoming == nil || !s.autoEncrypt.Signs() && !s.source.rules.managed {
		return nil
	}
	conf := s.incoming.Clone()
	conf.ClientAuth = tls.NoClientCert
	return conf
}

// AutoEncrypt returns what the servers tell a client agent together with its certificate: which
// authorities theirs come from, and whether to check their names. It is nil if this server has no
// certificates signed for client agents.
func (k *Keychain) AutoEncrypt() *wire.SignedResponse {
	s := k.newest.Load()
	if s == nil || !s.autoEncrypt.Allow {
		return nil
	}
	return &wire.SignedResponse{ManualCARoots: s.rpc.pems, VerifyServerHostname: s.rpc.VerifyServerHostname}
}

// Identified reports whether this agent has a certificate for port 8300 that is still valid.
func (k *Keychain) Identified(now time.Time) bool {
	s := k.newest.Load()
	return s != nil && s.rpc.cert != nil && s.rpc.info.check(now) == nil
}

// Policy returns how clients of port 8300 must use TLS, and the authorities of this server in PEM.
func (k *Keychain) Policy() (rule messages.TLSSection, authorities []string) {
	s := k.newest.Load()
	if s == nil {
		return rule, nil
	}
	return s.rpc.TLSSection, s.rpc.pems
}

// Unverified returns the TLS configuration for the connection on which this client agent asks a
// server for its certificate. It verifies the server as far as the configuration says how.
func (k *Keychain) Unverified(datacenter string) (*tls.Config, error) {
	s := k.newest.Load()
	switch {
	case s == nil:
		return nil, errNotLoaded
	case s.outgoing == nil:
		return &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true}, nil //nolint:gosec // as in Consul: neither verify_outgoing nor an authority is configured
	}
	conf := s.outgoing.Clone()
	if s.rpc.VerifyServerHostname {
		conf.ServerName = agentca.ServerName(datacenter, k.domain)
	}
	return conf, nil
}

// AllowsPlain reports whether port 8300 accepts connections without TLS.
func (k *Keychain) AllowsPlain() bool {
	s := k.newest.Load()
	return s != nil && !s.rpc.VerifyIncoming
}

// AuthorizeServer returns an error if the peer of a connection has no certificate of
// a server of this datacenter. Without verify_server_hostname it accepts every peer.
// state is nil for a connection without TLS.
//
// Consul makes this check only if verify_incoming is set as well; see CVE-2021-37219.
func (k *Keychain) AuthorizeServer(state *tls.ConnectionState) error {
	s := k.newest.Load()
	switch {
	case s == nil:
		return errNotLoaded
	case !s.rpc.VerifyServerHostname:
		return nil
	case state == nil || len(state.PeerCertificates) == 0:
		return fmt.Errorf("the peer did not present a certificate, and verify_server_hostname requires one for %s", k.serverName())
	}
	peer := state.PeerCertificates[0]
	usages := []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if !s.rpc.VerifyIncoming { // Consul then needs no clientAuth, and this certificate can already act as a server on incoming connections
		usages = append(usages, x509.ExtKeyUsageServerAuth)
	}
	if err := verifyPeer(state, s.rpc.roots, k.serverName(), usages...); err != nil {
		return fmt.Errorf("the peer's certificate (%s) is not a server certificate: %w", peer.Subject.CommonName, err)
	}
	return nil
}

// Outgoing returns the TLS configuration for connections to port 8300 of servers in a
// datacenter, or nil to connect without TLS. It includes the expected server name, if
// verify_server_hostname is in effect.
func (k *Keychain) Outgoing(datacenter string) (*tls.Config, error) {
	s := k.newest.Load()
	switch {
	case s == nil:
		return nil, errNotLoaded
	case s.awaitsAuto:
		return nil, errAwaitsAuto
	case s.implied && datacenter != k.datacenter:
		return s.remote, nil
	case s.outgoing == nil || !s.rpc.VerifyServerHostname:
		return s.outgoing, nil
	}
	conf := s.outgoing.Clone()
	conf.ServerName = agentca.ServerName(datacenter, k.domain)
	return conf, nil
}

// Checks returns the TLS configuration for checks of services. It has the authorities
// and the certificate of port 8300, and always verifies the service. Without
// configured authorities, those of the system apply. The caller sets the server name.
func (k *Keychain) Checks() *tls.Config {
	if s := k.newest.Load(); s != nil {
		return s.checks
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool()} // trusts no certificate
}

// HTTPS returns the TLS configuration for the HTTPS listener. The listener uses it
// until it closes, and each connection gets the newest certificates.
func (k *Keychain) HTTPS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		NextProtos: protocols,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			switch s := k.newest.Load(); {
			case s == nil:
				return nil, errNotLoaded
			case s.web != nil:
				return s.web, nil
			case s.awaitsAuto:
				return nil, errAwaitsAuto
			default:
				return nil, errNoHTTPS
			}
		},
	}
}

var (
	errNotLoaded  = errors.New("the certificates are not loaded yet")
	errAwaitsAuto = errors.New("no server has issued this agent's certificate yet (auto_encrypt, auto_config)")
	errNoHTTPS    = errors.New("this agent has no certificate for HTTPS: set tls.https.cert_file and key_file, or set them in tls.defaults")
)
