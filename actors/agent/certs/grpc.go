package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"time"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// GRPC returns the TLS configuration for the listener for gRPC. It may be used until the agent ends, and each connection gets the
// newest certificates. Without a certificate in files, clients get the one that the authority of the mesh has signed for the
// servers. Cluster peers always get that one, and need none of their own. mesh is nil on client agents.
func (k *Keychain) GRPC(mesh *MeshCert) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		NextProtos: []string{"h2"},
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			s := k.newest.Load()
			if s == nil {
				return nil, errNotLoaded
			}
			isPeer := identity.IsPeeringSNI(hello.ServerName)
			if len(s.calls.Certificates) > 0 && !isPeer {
				return s.calls, nil
			}
			if mesh == nil {
				return nil, errNoGRPC
			}
			cert, err := mesh.get(hello.Context())
			if err != nil {
				return nil, err
			}
			conf := s.calls.Clone()
			conf.Certificates = []tls.Certificate{*cert}
			if isPeer {
				conf.ClientAuth = tls.NoClientCert
			}
			return conf, nil
		},
	}
}

var errNoGRPC = errors.New("this agent has no certificate for gRPC: set tls.grpc.cert_file and key_file, or set them in tls.defaults")

const (
	// meshCertRetry is the time between two attempts to get a certificate from the authority of the mesh.
	meshCertRetry = time.Second
	// meshCertTimeout limits the time of an attempt. A client waits that long for its handshake.
	meshCertTimeout = 4 * time.Second
)

// MeshCert is the certificate that the authority of the mesh has signed for the servers of this datacenter. It is issued when a
// client first needs it. Any number of goroutines may use it.
type MeshCert struct {
	issue func(context.Context) (*wire.IssuedCert, error)
	roots func() (index uint64, roots []string)

	turn chan *issuedMeshCert // has the newest one, unless a goroutine is working on it
}

// issuedMeshCert is a certificate, or the failure to get one.
type issuedMeshCert struct {
	cert  *tls.Certificate // nil: none yet
	roots uint64           // the index of the authorities when it was issued
	err   error            // of the last attempt
	tried time.Time
}

// NewMeshCert returns a MeshCert. issue has the leader sign a certificate; roots returns the authorities of the mesh, and the
// index of their last change.
func NewMeshCert(issue func(context.Context) (*wire.IssuedCert, error), roots func() (uint64, []string)) *MeshCert {
	c := &MeshCert{issue: issue, roots: roots, turn: make(chan *issuedMeshCert, 1)}
	c.turn <- &issuedMeshCert{}
	return c
}

// get returns the certificate. It issues another one when half of its life is over, or when the authorities have changed.
func (c *MeshCert) get(ctx context.Context) (*tls.Certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, meshCertTimeout)
	defer cancel()
	var have *issuedMeshCert
	select {
	case have = <-c.turn:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() { c.turn <- have }()
	index, _ := c.roots()
	now := time.Now()
	if have.isFresh(index, now) || now.Sub(have.tried) < meshCertRetry {
		return have.cert, have.err
	}
	next := &issuedMeshCert{cert: have.cert, roots: have.roots, tried: now}
	signed, err := c.issue(ctx)
	if err == nil {
		var pair tls.Certificate
		if pair, err = tls.X509KeyPair([]byte(signed.CertPEM), []byte(signed.PrivateKeyPEM.Reveal())); err == nil {
			next.cert, next.roots = &pair, index
		}
	}
	if next.cert == nil {
		next.err = err
	}
	have = next
	return have.cert, have.err
}

// isFresh reports whether no other certificate is needed yet.
func (c *issuedMeshCert) isFresh(roots uint64, now time.Time) bool {
	if c.cert == nil || c.roots != roots {
		return false
	}
	leaf := c.cert.Leaf
	return now.Before(leaf.NotBefore.Add(leaf.NotAfter.Sub(leaf.NotBefore) / 2))
}
