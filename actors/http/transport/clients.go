package transport

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/limits"
	"github.com/actor-consul/consul/messages/lib/metric"
)

// clients counts the open connections of each client. A request on a connection beyond the
// limit is answered with status 429, also over TLS. Closing the connection at once would not
// tell the client the reason.
//
// It has a lock because net/http calls it on the goroutines of the connections.
type clients struct {
	limit    func() int
	refusals *limits.Refusals

	mu   sync.Mutex
	open map[netip.Addr]int
}

func newClients(log *zap.Logger, limit func() int) *clients {
	return &clients{limit: limit, refusals: limits.New(log), open: map[netip.Addr]int{}}
}

// refusedKey is set in the context of a connection whose requests are refused.
type refusedKey struct{}

// Refused reports whether a request came over a connection beyond the limit of its client.
// The Handler answers it with 429 and closes the connection.
func Refused(r *http.Request) bool { return r.Context().Value(refusedKey{}) != nil }

// connOpened counts a new connection, and returns the context of its requests. It is the ConnContext of
// net/http.
func (c *clients) connOpened(ctx context.Context, conn net.Conn) context.Context {
	client, ok := clientOf(conn)
	if !ok {
		return ctx
	}
	if own, ok := conn.(*Conn); ok && own.ctx != nil {
		return own.ctx // net/http has the connection from a Conn, which has counted it
	}
	limit := c.limit()
	c.mu.Lock()
	c.open[client]++
	open := c.open[client]
	c.mu.Unlock()

	switch decide(open, limit) {
	case refuse:
		ctx = context.WithValue(ctx, refusedKey{}, true)
		c.logRefusal(client, limit)
	case drop:
		conn.Close()
		c.logRefusal(client, limit)
	}
	return ctx
}

// connStateChanged removes a connection from the count when net/http closes it. It is the
// ConnState of net/http.
func (c *clients) connStateChanged(conn net.Conn, state http.ConnState) {
	switch own, _ := conn.(*Conn); {
	case state == http.StateClosed:
		c.connClosed(conn)
	case state == http.StateActive && own != nil:
		own.opened.expect()
	}
}

func (c *clients) connClosed(conn net.Conn) {
	client, ok := clientOf(conn)
	if !ok {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open[client]--; c.open[client] <= 0 {
		delete(c.open, client)
	}
}

func (c *clients) logRefusal(client netip.Addr, limit int) {
	countRefused()
	c.refusals.Refused("http_max_conns_per_client", "rejecting connections from a client that has too many open; see http_max_conns_per_client",
		zap.Stringer("client", client), zap.Int("most", limit))
}

func countRefused() { metric.APIConnectionRefused.Add(1) }

// clientOf returns the address of a client, or false for a unix socket. A unix socket has no
// limit.
func clientOf(conn net.Conn) (netip.Addr, bool) {
	tcp, ok := conn.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return netip.Addr{}, false
	}
	return tcp.AddrPort().Addr().Unmap(), true
}
