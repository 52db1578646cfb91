package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/outbound"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages"
)

// A Dialer opens connections to port 8300 of servers, with or without TLS.
type Dialer struct {
	// TLS returns the configuration for a connection to the server at address; nil: no TLS.
	// The configuration verifies the server by ServerName or by a function of its own.
	TLS func(address string) (*tls.Config, error)
	// Unverified is like TLS, for the connection on which this agent asks for its certificate.
	// Required for DialUnverified.
	Unverified func(address string) (*tls.Config, error)
	// Source is the local address of the connections; see outbound.Dial. Optional.
	Source netip.Addr
	// Revoked reports whether open connections with a server certificate must be closed. Optional.
	Revoked func(*x509.Certificate) bool
}

// notDialed is an error for which no connection was attempted.
type notDialed struct{ error }

// Unwrap returns the reason.
func (n notDialed) Unwrap() error { return n.error }

// Dial opens a connection, including the TLS handshake. The next byte that is sent selects the
// protocol.
func (d *Dialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	conf, err := d.TLS(address)
	if err != nil {
		return nil, notDialed{err}
	}
	return d.dialTLS(ctx, address, conf, frame.TLS)
}

// DialUnverified opens a connection on which this agent can only ask for its certificate.
func (d *Dialer) DialUnverified(ctx context.Context, address string) (net.Conn, error) {
	conf, err := d.Unverified(address)
	if err != nil {
		return nil, notDialed{err}
	}
	return d.dialTLS(ctx, address, conf, frame.TLSInsecure)
}

// dialTLS opens a connection, with TLS unless conf is nil. kind is the byte before the handshake.
func (d *Dialer) dialTLS(ctx context.Context, address string, conf *tls.Config, kind frame.Kind) (net.Conn, error) {
	conn, err := d.dialTCP(ctx, address)
	if err != nil || conf == nil {
		return conn, err
	}
	revocable := &frame.RevocableConn{Conn: conn, Revoked: d.Revoked}
	tlsConn, err := startTLS(ctx, revocable, conf, kind)
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("TLS with %s: %w", address, explainTLSError(err))
	}
	revocable.Watch(tlsConn.ConnectionState().PeerCertificates)
	return tlsConn, nil
}

func (d *Dialer) dialTCP(ctx context.Context, address string) (net.Conn, error) {
	return outbound.Dial(ctx, net.Dialer{Control: setUserTimeout}, d.Source, address)
}

// Raft opens a connection for raft's own protocol.
func (d *Dialer) Raft(ctx context.Context, address string) (net.Conn, error) {
	conn, err := d.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	if err := sendKind(ctx, conn, frame.Raft); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("open a raft connection to %s: %w", address, err)
	}
	return conn, nil
}

const throughGateways = " (through mesh gateways)"

// BehindGateways returns the address of a server that is reached through mesh gateways.
func BehindGateways(server, datacenter string) string {
	return server + "." + datacenter + throughGateways
}

// Locate returns a server's key in the pool. Behind gateways, servers in different datacenters may have the same IP address.
func (p *Pool) Locate(datacenter, address string) string {
	if p.cfg.Gateways == nil || datacenter == p.cfg.Datacenter {
		return address
	}
	name := messages.AnyServer // it has just failed or left
	for _, s := range p.cfg.Routes.Load().Servers[datacenter] {
		if s.Addr.String() == address {
			name = s.Name
		}
	}
	return BehindGateways(name, datacenter)
}

// dialKind opens a connection of its own for a protocol.
func (p *Pool) dialKind(ctx context.Context, address string, kind frame.Kind) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, p.cfg.DialTimeout)
	defer cancel()
	if name, far := strings.CutSuffix(address, throughGateways); far && p.cfg.Gateways != nil {
		dot := strings.LastIndexByte(name, '.')
		return p.cfg.Gateways(ctx, name[:dot], name[dot+1:], kind.Protocol())
	}
	conn, err := p.cfg.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	if err := sendKind(ctx, conn, kind); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

func startTLS(ctx context.Context, conn net.Conn, conf *tls.Config, kind frame.Kind) (*tls.Conn, error) {
	if err := sendKind(ctx, conn, kind); err != nil {
		return nil, err
	}
	tlsConn := tls.Client(conn, conf)
	return tlsConn, tlsConn.HandshakeContext(ctx)
}

// sendKind sends the first byte of a connection, which selects the protocol.
func sendKind(ctx context.Context, conn net.Conn, kind frame.Kind) error {
	if deadline, ok := ctx.Deadline(); ok {
		_ = conn.SetWriteDeadline(deadline)
		defer conn.SetWriteDeadline(time.Time{}) //nolint:errcheck // fails only on a broken connection
	}
	_, err := conn.Write([]byte{byte(kind)})
	return err
}

// explainTLSError adds to the error of a failed handshake what is wrong with the configuration
// of the agents.
func explainTLSError(err error) error {
	var verification *tls.CertificateVerificationError
	var record tls.RecordHeaderError
	switch {
	case errors.As(err, &verification):
		return fmt.Errorf("the server's certificate was rejected: %w", verification.Err)
	case errors.As(err, &record):
		return fmt.Errorf("the server does not speak TLS: %w", err)
	case errors.Is(err, io.EOF), errors.Is(err, platform.ErrConnReset):
		return fmt.Errorf("%w: %w", errLacksTLS, err)
	default:
		return err
	}
}
