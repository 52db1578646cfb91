package frame

import (
	"crypto/x509"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/tick"
)

// revocationInterval is how often an idle RevocableConn checks its certificate.
const revocationInterval = 5 * time.Second

var errRevoked = fmt.Errorf("the peer was removed from the cluster: %w", net.ErrClosed)

// RevocableConn carries a TLS connection, and closes itself when the peer's certificate is revoked. It checks on every read and write,
// because a watch could fire after the log entries that follow the revocation were sent.
type RevocableConn struct {
	net.Conn
	Revoked func(*x509.Certificate) bool // nil: no certificate is ever revoked

	peer   atomic.Pointer[x509.Certificate] // nil before Watch
	closed atomic.Bool
}

// Watch starts checking the certificate that the peer has presented in the handshake, if any.
func (c *RevocableConn) Watch(chain []*x509.Certificate) {
	if c.Revoked != nil && len(chain) > 0 {
		c.peer.Store(chain[0])
		c.poll()
	}
}

func (c *RevocableConn) poll() {
	if !c.closed.Load() && !c.closeIfRevoked() {
		time.AfterFunc(tick.Align(revocationInterval), c.poll)
	}
}

func (c *RevocableConn) closeIfRevoked() bool {
	peer := c.peer.Load()
	if peer == nil || !c.Revoked(peer) {
		return false
	}
	_ = c.Conn.Close()
	return true
}

// Read implements net.Conn.
func (c *RevocableConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.closeIfRevoked() {
		return 0, errRevoked
	}
	return n, err
}

// Write implements net.Conn.
func (c *RevocableConn) Write(b []byte) (int, error) {
	if c.closeIfRevoked() {
		return 0, errRevoked
	}
	return c.Conn.Write(b)
}

// Close implements net.Conn.
func (c *RevocableConn) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}

// CloseWrite closes the sending half of the underlying connection.
func (c *RevocableConn) CloseWrite() error { return CloseWrite(c.Conn) }
