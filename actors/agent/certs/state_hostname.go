package certs

import (
	"crypto/x509"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
)

// implyHostname keeps a client agent's certificate from passing as a server's if verify_server_hostname is not set. Its holder could
// otherwise receive the Raft log, or other agents' requests with their tokens.
//
// A server enables the setting if it has verify_incoming and its certificate has the server name. That says nothing about the names in
// other datacenters, and a client agent knows none, so these connections only reject certificates that are meant for clients.
func (s *set) implyHostname(r rules) {
	rpc := &s.rpc
	switch {
	case rpc.VerifyServerHostname || rpc.AnyServerName:
	case !r.server:
		rpc.rejectsClients = true
	case rpc.VerifyIncoming && rpc.cert != nil && rpc.cert.Leaf.VerifyHostname(r.serverName) == nil:
		rpc.rejectsClients = true
		s.remote = rpcClientConfig(rpc)
		rpc.VerifyServerHostname, s.implied = true, true
	}
}

// checkNotClient returns an error if a server has presented a client's certificate, unless this agent shares that certificate.
func (s *section) checkNotClient(peer *x509.Certificate) error {
	if !s.rejectsClients || !isOnlyForClients(peer) || s.cert != nil && s.cert.Leaf.Equal(peer) {
		return nil
	}
	return agentca.ErrClientCertificate
}

// isOnlyForClients reports whether a certificate has a name from `consul tls cert create -client` or -cli, and no server name.
func isOnlyForClients(cert *x509.Certificate) bool {
	has := func(prefix string) bool {
		return slices.ContainsFunc(cert.DNSNames, func(name string) bool { return strings.HasPrefix(name, prefix) })
	}
	return (has("client.") || has("cli.")) && !has("server.")
}
