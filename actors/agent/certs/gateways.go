package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages"
)

var errNoMutualTLS = errors.New("servers need TLS to reach each other through mesh gateways: set ca_file, cert_file and key_file in tls.internal_rpc or tls.defaults")

// ThroughGateways returns the TLS configuration for reaching a server, or messages.AnyServer, in another datacenter through mesh
// gateways. Gateways route by SNI, so the server's certificate must have that name regardless of verify_server_hostname.
func (k *Keychain) ThroughGateways(server, datacenter string) (*tls.Config, error) {
	s := k.newest.Load()
	switch {
	case s == nil:
		return nil, errNotLoaded
	case s.rpc.cert == nil || s.rpc.roots == nil:
		return nil, errNoMutualTLS
	}
	conf := clientConfig(&s.rpc)
	conf.ServerName = agentca.ServerName(datacenter, k.domain)
	if server != messages.AnyServer {
		conf.ServerName = server + "." + conf.ServerName
	}
	return conf, nil
}

// AuthorizeAnyServer returns an error unless the peer has a server certificate from any datacenter. Without
// verify_server_hostname, any certificate from the agent CA is accepted. A mesh certificate never is.
func (k *Keychain) AuthorizeAnyServer(state *tls.ConnectionState) error {
	s := k.newest.Load()
	switch {
	case s == nil:
		return errNotLoaded
	case state == nil || len(state.PeerCertificates) == 0:
		return errors.New("the peer did not present a certificate")
	}
	peer := state.PeerCertificates[0]
	if err := verifyPeer(state, s.rpc.roots, "", x509.ExtKeyUsageClientAuth); err != nil {
		return fmt.Errorf("the peer's certificate (%s) is not an agent certificate: %w", peer.Subject.CommonName, err)
	}
	ofServer := func(name string) bool {
		datacenter, _, _ := strings.Cut(strings.TrimPrefix(name, "server."), ".")
		return strings.EqualFold(name, agentca.ServerName(datacenter, k.domain))
	}
	if s.rpc.VerifyServerHostname && !slices.ContainsFunc(peer.DNSNames, ofServer) {
		return fmt.Errorf("the peer's certificate (%s) is not a server certificate", peer.Subject.CommonName)
	}
	return nil
}
