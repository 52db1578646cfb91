package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages/wire"
)

// autoCert is the certificate that this client agent has got from the servers (auto_encrypt, auto_config).
type autoCert struct {
	pair                 *tls.Certificate
	info                 certInfo
	authorities          []*x509.Certificate // of the servers
	verifyServerHostname bool                // the servers have this setting
	renewAt              time.Time
}

// newAutoCert reads the answer of a server, to which the key was added. chance is in [0, 1), and makes agents that started
// together renew their certificates at different times.
func newAutoCert(signed *wire.SignedResponse, chance float64) (*autoCert, error) {
	pair, err := tls.X509KeyPair([]byte(signed.IssuedCert.CertPEM), []byte(signed.IssuedCert.PrivateKeyPEM.Reveal()))
	if err != nil {
		return nil, fmt.Errorf("the certificate from the servers cannot be used: %w", err)
	}
	c := &autoCert{pair: &pair, info: infoOf(pair.Leaf, "auto_encrypt", true), verifyServerHostname: signed.VerifyServerHostname}
	for _, text := range signed.ManualCARoots {
		all, err := agentca.ParseAll([]byte(text))
		if err != nil {
			return nil, fmt.Errorf("cannot parse a CA certificate from the servers: %w", err)
		}
		c.authorities = append(c.authorities, all...)
	}
	life := c.info.until.Sub(c.info.from)
	c.renewAt = c.info.from.Add(time.Duration((renewFrom + chance*(renewUntil-renewFrom)) * float64(life)))
	return c, nil
}

// use has a section use the certificate, and verify servers as they want it. c may be nil.
func (c *autoCert) use(sec *section) {
	if c == nil {
		return
	}
	sec.cert, sec.info = c.pair, c.info
	if len(c.authorities) > 0 {
		if sec.roots == nil {
			sec.roots = x509.NewCertPool()
		}
		for _, a := range c.authorities {
			sec.roots.AddCert(a)
			sec.pems = append(sec.pems, agentca.Encode(a.Raw))
		}
	}
	sec.VerifyServerHostname = sec.VerifyServerHostname || c.verifyServerHostname
	sec.VerifyOutgoing = sec.VerifyOutgoing || sec.roots != nil
}
