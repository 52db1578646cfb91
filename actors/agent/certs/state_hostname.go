package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
)

// implyHostname enables verify_server_hostname on a server whose certificate has the server name and that has verify_incoming. Otherwise
// any client agent's certificate could join as a server, and receive the Raft log.
//
// The certificate says nothing about the names in other datacenters, so there it only rejects certificates that are meant for clients.
func (s *set) implyHostname(r rules) {
	rpc := &s.rpc
	if !r.server || !rpc.VerifyIncoming || rpc.VerifyServerHostname || rpc.AnyServerName || rpc.cert == nil {
		return
	}
	if rpc.cert.Leaf.VerifyHostname(r.serverName) != nil {
		return
	}
	if s.remote = rpcClientConfig(rpc); s.remote != nil {
		verifyChain := s.remote.VerifyConnection
		s.remote.VerifyConnection = func(state tls.ConnectionState) error {
			if peer := state.PeerCertificates[0]; isOnlyForClients(peer) {
				err := fmt.Errorf("the certificate of %s is for a client; give that server a certificate from `consul tls cert create -server`", peer.DNSNames[0])
				return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
			}
			return verifyChain(state)
		}
	}
	rpc.VerifyServerHostname, s.implied = true, true
}

// isOnlyForClients reports whether a certificate has a name from `consul tls cert create -client` or -cli, and no server name.
func isOnlyForClients(cert *x509.Certificate) bool {
	has := func(prefix string) bool {
		return slices.ContainsFunc(cert.DNSNames, func(name string) bool { return strings.HasPrefix(name, prefix) })
	}
	return (has("client.") || has("cli.")) && !has("server.")
}
