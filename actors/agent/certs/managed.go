package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"

	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

var errRevoked = errors.New("the peer's certificate belongs to a node that was removed from the cluster")

// useManaged activates the latest certificate and CAs of a secure agent.
func (a *certsActor) useManaged() error {
	c := a.cfg.Credentials.Load()
	if c == nil {
		return nil
	}
	cert, err := newAutoCert(&wire.SignedResponse{
		IssuedCert: wire.IssuedCert{CertPEM: c.Cert, PrivateKeyPEM: secret.Text(c.Key)}, ManualCARoots: c.Roots, VerifyServerHostname: true,
	}, 0)
	if err != nil {
		return err
	}
	return a.useAuto(cert)
}

// useAuto activates a certificate from the servers. It reads no files, so a hung disk or an expired HTTPS certificate cannot prevent that.
func (a *certsActor) useAuto(cert *autoCert) error {
	a.loads.auto = cert
	current := a.cfg.Keychain.newest.Load()
	if current == nil { // the first load uses it
		return nil
	}
	next, err := current.withAuto(cert)
	if err == nil {
		a.cfg.Keychain.newest.Publish(next)
	}
	return err
}

func (s *set) withAuto(cert *autoCert) (*set, error) {
	from := s.source
	if from.rules.auto == cert {
		return s, nil
	}
	from.rules.auto = cert
	next, _, err := from.build()
	return next, err
}

// rejectRevoked returns a VerifyConnection function.
func rejectRevoked(revoked func(*x509.Certificate) bool) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		if len(state.PeerCertificates) > 0 && revoked(state.PeerCertificates[0]) {
			return errRevoked
		}
		return nil
	}
}
