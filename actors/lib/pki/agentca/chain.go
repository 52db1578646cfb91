package agentca

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
)

// Parse returns the first certificate in a PEM string.
func Parse(text string) (*x509.Certificate, error) {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			return x509.ParseCertificate(block.Bytes)
		}
	}
	return nil, errors.New("no PEM certificate found")
}

// ParseAll returns the certificates in a PEM file, or an error if one is truncated or does not start on a new line. Package pem skips
// such blocks silently, so a missing CA would be noticed only when a peer presents one of its certificates.
func ParseAll(text []byte) (all []*x509.Certificate, err error) {
	begun := bytes.Count(text, []byte("-----BEGIN CERTIFICATE-----"))
	for {
		var block *pem.Block
		if block, text = pem.Decode(text); block == nil {
			if lost := begun - len(all); lost > 0 {
				return nil, fmt.Errorf("%d of %d certificates are truncated, or do not start on a new line", lost, begun)
			}
			return all, nil
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
}

// Encode returns a DER certificate as PEM.
func Encode(der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// Pin returns the SHA-256 hash of a certificate's public key (RFC 7469) in hex. A CA's cross-signed certificate has the same pin.
func Pin(cert *x509.Certificate) string {
	sum := sha256.Sum256(cert.RawSubjectPublicKeyInfo)
	return hex.EncodeToString(sum[:])
}

// CrossSign certifies a successor, so that peers that trust only this CA accept the successor's certificates.
func (a *Authority) CrossSign(next *x509.Certificate) (string, error) {
	template := *next
	template.SignatureAlgorithm, template.AuthorityKeyId = x509.UnknownSignatureAlgorithm, nil // both depend on the signer
	der, err := x509.CreateCertificate(rand.Reader, &template, a.Cert, next.PublicKey, a.key)
	if err != nil {
		return "", fmt.Errorf("cross-sign the new CA: %w", err)
	}
	return Encode(der), nil
}

// JoinChain returns the PEM that follows a certificate from this CA. links holds the CA and its predecessors, each signed by the next.
//
// GnuTLS looks only for a trusted CA that is the subject or issuer of a chain's last certificate. So the chain ends with a certificate
// from this CA, which has the name of the last link's issuer. It grants nothing: it is not a CA, and its key is discarded.
func (a *Authority) JoinChain(links []string) (string, error) {
	if len(links) < 2 {
		return strings.Join(links, ""), nil
	}
	last, err := Parse(links[len(links)-1])
	if err != nil {
		return "", err
	}
	key, _, serial, err := newKey()
	if err != nil {
		return "", err
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: serial, RawSubject: last.RawIssuer, SubjectKeyId: last.AuthorityKeyId,
		NotBefore: a.Cert.NotBefore, NotAfter: a.Cert.NotAfter, BasicConstraintsValid: true,
	}, a.Cert, key.Public(), a.key)
	if err != nil {
		return "", fmt.Errorf("create the chain's last certificate: %w", err)
	}
	return strings.Join(links, "") + Encode(der), nil
}
