package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// handshakeTimeout limits a connection that only tests the TLS settings.
const handshakeTimeout = 2 * time.Second

// The likely reasons why a server closes a new connection.
var (
	errDistrusted  = errors.New("the server closed the connection after the TLS handshake; perhaps it does not trust this agent's certificate")
	errRequiresTLS = errors.New("the server closed the connection immediately; perhaps it requires TLS")
	errLacksTLS    = errors.New("the server closed the connection; perhaps TLS is not configured there")
)

// Diagnose returns why this agent cannot connect to the server at address, or the zero value. err is the result of Check. fresh tests
// a new connection instead, because an open one outlives a change of certificates.
func (p *Pool) Diagnose(ctx context.Context, address string, err error, fresh bool) statusrpc.Condition {
	if errors.Is(err, errForeign) {
		return statusrpc.Condition{Cause: condition.ForeignCluster, Detail: err.Error()}
	}
	if fresh {
		err = p.handshake(ctx, address)
	}
	if errors.As(err, new(notDialed)) && p.cfg.DialUnverified != nil {
		err = p.handshakeUnverified(ctx, address)
	}
	if err == nil || errors.As(err, new(notDialed)) || errors.Is(err, messages.ErrImpaired) {
		return statusrpc.Condition{}
	}
	cause, detail := classify(err)
	return statusrpc.Condition{Cause: cause, Detail: detail}
}

// handshake opens and closes a connection. Success ends the pool's backoff.
func (p *Pool) handshake(ctx context.Context, address string) error {
	err := p.connectAndClose(ctx, address, handshakeTimeout)
	if err == nil {
		p.accepted(address)
	}
	return err
}

// handshakeUnverified tests the connection on which this agent requests its certificate.
func (p *Pool) handshakeUnverified(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	conn, err := p.cfg.DialUnverified(ctx, address)
	if err == nil {
		_ = conn.Close()
	} else if errors.Is(err, errLacksTLS) { // the server issues no certificates, which the certs actor reports
		return nil
	}
	return err
}

// classify returns a detail without times or source ports, so that it stays the same while the fault does.
func classify(err error) (cause statusrpc.Cause, detail string) {
	var (
		authority x509.UnknownAuthorityError
		invalid   x509.CertificateInvalidError
		name      x509.HostnameError
		op        *net.OpError
	)
	alert := errors.As(err, &op) && op.Op == "remote error" // crypto/tls does not export the type of received alerts
	switch {
	case errors.As(err, &authority):
		return condition.CAMismatch, fmt.Sprintf("its certificate is signed by the unknown CA %q", authority.Cert.Issuer.CommonName)
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return condition.ServerCertificateInvalid, fmt.Sprintf("its certificate is valid from %s to %s",
			invalid.Cert.NotBefore.UTC().Format(time.RFC3339), invalid.Cert.NotAfter.UTC().Format(time.RFC3339))
	case errors.As(err, &invalid):
		return condition.TLSMismatch, invalid.Error()
	case errors.As(err, &name):
		return condition.TLSMismatch, name.Error()
	case errors.Is(err, agentca.ErrClientCertificate):
		return condition.TLSMismatch, agentca.ErrClientCertificate.Error()
	case alert && strings.Contains(op.Err.Error(), "certificate"):
		return condition.CertificateRejected, op.Error()
	case alert:
		return condition.TLSMismatch, op.Error()
	case errors.Is(err, errLacksTLS), errors.Is(err, errRequiresTLS), errors.As(err, new(tls.RecordHeaderError)):
		return condition.TLSMismatch, "it closes new connections; only one side uses TLS, or limits.rpc_max_conns_per_client is reached"
	case errors.Is(err, errDistrusted):
		return condition.CertificateRejected, "it closes the connection after the TLS handshake"
	case errors.Is(err, platform.ErrConnRefused):
		return condition.ServersUnreachable, "connection refused"
	default:
		return condition.ServersUnreachable, "no response"
	}
}
