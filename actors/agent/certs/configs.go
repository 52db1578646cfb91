package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"time"

	"github.com/actor-consul/consul/messages"
)

// protocols are the protocols of the HTTPS listener.
var protocols = []string{"h2", "http/1.1"}

// baseConfig returns the settings that all configurations share. Sessions are not
// resumed: otherwise an old ticket would replace the check of a certificate that is
// no longer trusted.
func (s *section) baseConfig() *tls.Config {
	version, _ := messages.TLSVersion(s.MinVersion)
	suites, _ := messages.CipherSuites(s.CipherSuites)
	curves, _ := messages.ECDHCurves(s.ECDHCurves)
	conf := &tls.Config{
		MinVersion: cmp.Or(version, tls.VersionTLS12), CipherSuites: suites, CurvePreferences: curves,
		RootCAs: s.roots, ClientCAs: s.roots, SessionTicketsDisabled: true,
	}
	if s.cert != nil {
		conf.Certificates = []tls.Certificate{*s.cert}
	}
	return conf
}

// rpcServerConfig returns the configuration of the listener on port 8300. It requests
// a client certificate even if none is required, since AuthorizeServer needs it from
// peers that act as servers.
func rpcServerConfig(s *section) *tls.Config {
	if s.cert == nil {
		return nil
	}
	conf := s.baseConfig()
	switch {
	case s.VerifyIncoming:
		conf.ClientAuth = tls.RequireAndVerifyClientCert
	case s.roots != nil:
		conf.ClientAuth = tls.RequestClientCert
	}
	return conf
}

// clientConfig returns the configuration for outgoing connections. The agent always
// presents its certificate, even if the server lists other authorities: an error from
// the server says more than a missing certificate.
func clientConfig(s *section) *tls.Config {
	conf := s.baseConfig()
	conf.Certificates = nil
	conf.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if s.cert == nil {
			return &tls.Certificate{}, nil
		}
		return s.cert, nil
	}
	return conf
}

func rpcClientConfig(s *section) *tls.Config {
	if !s.VerifyOutgoing && !s.VerifyServerHostname {
		return nil
	}
	conf := clientConfig(s)
	if !s.VerifyServerHostname { // accept a certificate for any name
		conf.InsecureSkipVerify = true //nolint:gosec // VerifyConnection verifies the certificate
		conf.VerifyConnection = func(state tls.ConnectionState) error {
			if err := cmp.Or(verifyPeer(&state, s.roots, "", x509.ExtKeyUsageServerAuth), s.checkNotClient(state.PeerCertificates[0])); err != nil {
				return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
			}
			return nil
		}
	}
	return conf
}

func httpsConfig(s *section) *tls.Config {
	if s.cert == nil {
		return nil
	}
	conf := s.baseConfig()
	conf.NextProtos = protocols
	if s.VerifyIncoming {
		conf.ClientAuth = tls.RequireAndVerifyClientCert
	}
	return conf
}

// grpcConfig returns the configuration of the listener for gRPC. Without a certificate in files, GRPC finds another one.
func grpcConfig(s *section) *tls.Config {
	conf := s.baseConfig()
	conf.NextProtos = []string{"h2"}
	if s.VerifyIncoming {
		conf.ClientAuth = tls.RequireAndVerifyClientCert
	}
	return conf
}

func verifyPeer(state *tls.ConnectionState, roots *x509.CertPool, name string, usages ...x509.ExtKeyUsage) error {
	chain := make([][]byte, 0, len(state.PeerCertificates))
	for _, c := range state.PeerCertificates[1:] {
		chain = append(chain, c.Raw)
	}
	return verify(state.PeerCertificates[0], chain, roots, name, time.Now(), usages...)
}
