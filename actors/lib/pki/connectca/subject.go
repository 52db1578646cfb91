package connectca

import (
	"crypto/x509"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// subject is the workload that a certificate identifies.
type subject identity.ID

func (s *subject) uri() *url.URL { return identity.ID(*s).URI() }

// admit checks that this authority may issue a certificate for the subject of a request. It
// changes the subject of a client agent, which does not know the trust domain yet.
func (s *subject) admit(csr *x509.CertificateRequest, trustDomain, datacenter string, others []string) error {
	if s.Kind == identity.KindClient {
		s.TrustDomain = trustDomain
	}
	if s.TrustDomain != trustDomain || s.Datacenter != datacenter {
		return fmt.Errorf("the certificate is for %s in datacenter %s, but this is %s in datacenter %s", s.TrustDomain, s.Datacenter, trustDomain, datacenter)
	}
	for _, name := range csr.DNSNames {
		if !IsPlainName(name) {
			return fmt.Errorf("the CSR contains the DNS name %.100q, which is not a valid host name", name)
		}
		if (s.Kind == identity.KindClient || s.Kind == identity.KindServer) && !s.mayHave(name, others) {
			return fmt.Errorf("this subject's certificate must not include the name %q", name)
		}
	}
	return nil
}

// mayHave reports whether a certificate of the subject may be for a DNS name. Client agents use
// theirs for HTTPS, too, and gateways for the host names of services. With a name that begins with
// server.DATACENTER, other agents would take them for a server. That also holds for the other datacenters, which trust the same root.
func (s *subject) mayHave(name string, others []string) bool {
	name = strings.ToLower(name)
	host, wildcard := strings.CutPrefix(name, "*.")
	switch {
	case s.Kind == identity.KindServer:
		return name == s.peeringName()
	case s.Kind == identity.KindGateway, !isCertificateName(name), anyServer().MatchString(name):
		return false
	case wildcard:
		return s.Kind == identity.KindService && !s.isServer("server."+host, others) // the wildcard covers that name
	default:
		return !s.isServer(name, others)
	}
}

// anyServer matches the names of servers in any datacenter, including one that has not joined yet.
var anyServer = lazyregexp.New(`(^|\.)server\.[^.]+\.consul\.?$|^(server|\*)\.[^.]+\.peering\.[^.]+\.consul\.?$`)

// isServer reports whether a DNS name is one of a server of this datacenter, or of the others.
func (s *subject) isServer(name string, others []string) bool {
	isIn := func(datacenter string) bool {
		return strings.Contains("."+name+".", ".server."+strings.ToLower(datacenter)+".")
	}
	return isIn(s.Datacenter) || slices.ContainsFunc(others, isIn)
}

// peeringName is the name under which cluster peers know the servers.
func (s *subject) peeringName() string {
	return identity.PeeringSNI(strings.ToLower(s.Datacenter), s.TrustDomain)
}

// names copies the DNS names and addresses of a request into a certificate, except those that the subject must not have.
func (s *subject) names(csr *x509.CertificateRequest, into *x509.Certificate, others []string) {
	for _, name := range csr.DNSNames {
		if s.mayHave(name, others) {
			into.DNSNames = append(into.DNSNames, name)
		}
	}
	if s.Kind == identity.KindClient || s.Kind == identity.KindServer {
		into.IPAddresses = csr.IPAddresses
	}
}

// describe writes the subject into the answer to a request.
func (s *subject) describe(cert *wire.IssuedCert) {
	uri := s.uri().String()
	switch s.Kind {
	case identity.KindClient:
		cert.Agent, cert.AgentURI = s.Name, uri
	case identity.KindServer:
		cert.ServerURI = uri
	case identity.KindGateway:
		cert.Kind, cert.KindURI = wire.ServiceKindMeshGateway, uri
	default:
		cert.Service, cert.ServiceURI = s.Name, uri
	}
}
