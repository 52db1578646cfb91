package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"
)

// Peers describes the other servers that a server connects to.
type Peers struct {
	Expected        bool // it cannot form a cluster alone (bootstrap_expect)
	ThroughGateways bool // it reaches other datacenters through mesh gateways
}

// checkUsages reports an extended key usage that other agents need in the certificate for port 8300, assuming that they share this
// agent's settings. That is an error only for a server that expects peers: a single server needs no clientAuth, and a client agent cannot
// know the servers' settings.
func checkUsages(s *section, r rules, now time.Time, warnings *[]string) error {
	permits := func(usage x509.ExtKeyUsage) bool {
		return verify(s.cert.Leaf, s.cert.Certificate[1:], s.roots, "", now, usage) == nil
	}
	if s.cert == nil || s.roots == nil || r.issued || !permits(x509.ExtKeyUsageAny) { // load warns about an untrusted certificate
		return nil
	}
	verifiesServers := s.VerifyOutgoing || s.VerifyServerHostname
	usage, rejecting, fatal := "clientAuth", "", r.server && r.peers.Expected
	switch {
	case r.server && verifiesServers && !permits(x509.ExtKeyUsageServerAuth):
		usage, rejecting = "serverAuth", "agents with verify_outgoing"
	case permits(x509.ExtKeyUsageClientAuth):
		return nil
	case s.VerifyIncoming && (r.server || verifiesServers):
		rejecting = "servers with verify_incoming"
	case r.server && r.peers.ThroughGateways:
		rejecting, fatal = "servers behind mesh gateways", false
	default:
		return nil
	}
	text := fmt.Sprintf("the certificate in %s or its CA lacks the extended key usage %s, so %s reject it; "+
		"issue a certificate with both serverAuth and clientAuth", s.CertFile, usage, rejecting)
	if fatal {
		return errors.New(text)
	}
	*warnings = append(*warnings, text)
	return nil
}
