package enroll

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

// The limits of a certificate's lifetime. The maximum is the default.
const (
	MinCertTTL = 5 * time.Second
	MaxCertTTL = 30 * 24 * time.Hour
)

const (
	day        = 24 * time.Hour
	caLifetime = 10 * 365 * day
	// backdate makes new certificates valid on machines whose clocks are behind.
	backdate = time.Hour
)

// newCA creates a CA that is valid from 1970, so that a wrong clock cannot create one that other machines do not accept yet.
func newCA(expires time.Time) (*agentca.Pair, error) {
	epoch := time.Unix(0, 0).UTC().Add(day) // agentca.New backdates it, and Firefox and rustls reject a date before 1970
	return agentca.New(agentca.Options{Days: int(expires.Sub(epoch)/day) + 1}, epoch)
}

// RotationDue reports whether a CA is in the last third of its lifetime, which counts as ten years at most.
func RotationDue(ca *x509.Certificate, now time.Time) bool {
	return ca.NotAfter.Sub(now) < min(ca.NotAfter.Sub(ca.NotBefore), caLifetime)/3
}

func newGossipKey() string {
	key := make([]byte, 32)
	rand.Read(key)
	return base64.StdEncoding.EncodeToString(key)
}

// NewToken gives a token a new ID and secret, and returns the record that the servers store for it.
func NewToken(t Token, about credentialrpc.JoinToken) (*Token, *StoredToken) {
	t.ID, t.Secret = strings.ToLower(rand.Text()[:credentialrpc.TokenIDLength]), rand.Text()
	about.ID, t.Ephemeral = t.ID, about.FailedTTL > 0
	return &t, &StoredToken{JoinToken: about, Hash: Hash(t.Secret), Pin: t.Pin}
}

// Generate creates the keys for the queued rotation.
func (c *Cluster) Generate(now time.Time) (next NewKeys, err error) {
	if c.Rotation.Queued.GossipKey {
		next.GossipKey = newGossipKey()
	}
	if !c.Rotation.Queued.CA {
		return next, nil
	}
	current, err := signer(c.Bundle(true))
	if err != nil {
		return next, err
	}
	pair, err := newCA(now.Add(max(caLifetime, current.Cert.NotAfter.Sub(now)))) // a clock that is behind cannot shorten it
	if err != nil {
		return next, err
	}
	next.CACert, next.CAKey = string(pair.Cert), string(pair.Key)
	cert, err := agentca.Parse(next.CACert)
	if err == nil {
		next.CrossSigned, err = current.CrossSign(cert)
	}
	return next, err
}

func signer(b credentialrpc.Bundle) (*agentca.Authority, error) {
	return agentca.Read(&agentca.Pair{Cert: []byte(b.Roots[0]), Key: []byte(b.CAKey)})
}

// Sign returns a certificate and its chain for the public key in a CSR. All names come from the template. b must be a server's bundle.
func Sign(b credentialrpc.Bundle, csr string, t agentca.Template, ttl time.Duration, now time.Time) (string, error) {
	key, err := publicKey(csr)
	if err != nil {
		return "", credentialrpc.Rejectf("invalid certificate signing request: %v", err)
	}
	ca, err := signer(b)
	if err != nil {
		return "", err
	}
	if now.Before(ca.Cert.NotBefore) || now.After(ca.Cert.NotAfter) {
		return "", fmt.Errorf("the agent CA is valid from %s to %s, and the signing server's clock is outside that period; %s",
			ca.Cert.NotBefore.Format(time.RFC3339), ca.Cert.NotAfter.Format(time.RFC3339), clockRemedy)
	}
	t.NotBefore, t.NotAfter = now.Add(-backdate), now.Add(min(max(ttl, MinCertTTL), MaxCertTTL))
	der, err := ca.Sign(t, key, now)
	if err != nil {
		return "", err
	}
	chain, err := ca.JoinChain(b.Chain)
	return agentca.Encode(der) + chain, err
}

func publicKey(csr string) (*ecdsa.PublicKey, error) {
	block, _ := pem.Decode([]byte(csr))
	if block == nil {
		return nil, errors.New("it is not PEM")
	}
	request, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return nil, err
	}
	key, ok := request.PublicKey.(*ecdsa.PublicKey)
	if !ok {
		return nil, fmt.Errorf("it has an %v key instead of ECDSA", request.PublicKeyAlgorithm)
	}
	return key, request.CheckSignature()
}
