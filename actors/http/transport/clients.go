package transport

import (
	"context"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/actors/lib/util/metric"
)

// clients counts the open connections of each client. A request on a connection beyond the
// limit is answered with status 429, also over TLS. Closing the connection at once would not
// tell the client the reason.
//
// A connection counts towards the limit from its first request. Until then it is unused, and a new connection can evict it.
//
// It has a lock because net/http calls it on the goroutines of the connections.
type clients struct {
	limit    func() int
	refusals *limits.Refusals

	mu     sync.Mutex
	open   map[netip.Addr]int
	used   map[netip.Addr]int
	unused map[netip.Addr][]*countedConn // oldest first
	conns  map[connID]*countedConn
	owned  map[owner]int
}

func newClients(log *zap.Logger, limit func() int) *clients {
	return &clients{
		limit: limit, refusals: limits.New(log), conns: map[connID]*countedConn{}, owned: map[owner]int{},
		open: map[netip.Addr]int{}, used: map[netip.Addr]int{}, unused: map[netip.Addr][]*countedConn{},
	}
}

// connID identifies a connection, whichever wrapper it has.
type connID struct{ remote, local netip.AddrPort }

func idOf(conn net.Conn) connID {
	remote, _ := conn.RemoteAddr().(*net.TCPAddr)
	local, _ := conn.LocalAddr().(*net.TCPAddr)
	return connID{remote.AddrPort(), local.AddrPort()}
}

// owner is a token at an address.
type owner struct {
	address  netip.Addr
	accessor string
}

// countedConn is a client's TCP connection. It belongs to the first valid token that is used on it.
type countedConn struct {
	clients *clients
	socket  net.Conn
	used    atomic.Bool // a request has arrived
	excess  bool        // its address had reached the limit by then
	claimed atomic.Bool // it has an owner

	// These are protected by the mutex of clients.
	owner     owner
	closed    bool
	evicted   bool
	keepUntil time.Time // see protectHandshake
}

// countedKey is the context key of the countedConn.
type countedKey struct{}

// Refused reports whether a request came over a connection beyond the limit of its client.
// The Handler reports it, answers with 429 and closes the connection. accessor identifies the request's token, and is empty without a valid
// one. The applications on a host share an address, so a token with few connections is served beyond the limit.
func Refused(r *http.Request, accessor string) bool {
	conn, ok := r.Context().Value(countedKey{}).(*countedConn)
	if !ok || conn.claimed.Load() || accessor != "" && conn.claim(accessor) || !conn.excess {
		return false
	}
	countRefused()
	return true
}

// InExcess reports whether the result of Refused depends on the request's token.
func InExcess(r *http.Request) bool {
	conn, ok := r.Context().Value(countedKey{}).(*countedConn)
	return ok && conn.excess
}

// claim gives the connection to a token, unless it is in excess and the token has its share.
func (conn *countedConn) claim(accessor string) bool {
	c := conn.clients
	c.mu.Lock()
	defer c.mu.Unlock()
	if conn.closed || conn.excess && c.owned[owner{conn.owner.address, accessor}] >= tokenShare(c.limit()) {
		return false
	}
	if !conn.claimed.Swap(true) {
		conn.owner.accessor = accessor
		c.owned[conn.owner]++
	}
	return true
}

// connOpened counts a new connection, and returns the context of its requests. If the client has too many, it closes an unused
// connection, or else the new one.
func (c *clients) connOpened(ctx context.Context, socket net.Conn) context.Context {
	client, ok := clientOf(socket)
	if !ok {
		return ctx
	}
	limit := c.limit()
	conn := &countedConn{clients: c, socket: socket, owner: owner{address: client}}
	c.mu.Lock()
	c.forget(idOf(socket)) // an earlier connection with these ports may not have been reported as closed yet
	c.conns[idOf(socket)] = conn
	c.open[client]++
	c.unused[client] = append(c.unused[client], conn)
	var evicted *countedConn
	if decide(c.open[client], limit) == drop {
		evicted = c.evict(client)
	}
	c.mu.Unlock()

	if evicted != nil {
		_ = evicted.socket.Close()
		c.logRefusal(client, limit)
	}
	return context.WithValue(ctx, countedKey{}, conn)
}

// evict removes the client's oldest unused connection that is not protected. The caller holds the lock, and has just added one.
func (c *clients) evict(client netip.Addr) *countedConn {
	unused, now := c.unused[client], time.Now()
	oldest := unused[slices.IndexFunc(unused, func(conn *countedConn) bool { return now.After(conn.keepUntil) })]
	oldest.evicted = true
	c.removeUnused(oldest)
	return oldest
}

// closeUnused evicts all connections that have had no request.
func (c *clients) closeUnused() {
	c.mu.Lock()
	all := slices.Concat(slices.Collect(maps.Values(c.unused))...)
	for _, conn := range all {
		conn.evicted = true
	}
	clear(c.unused)
	c.mu.Unlock()
	for _, conn := range all {
		_ = conn.socket.Close()
	}
}

// removeUnused requires the lock.
func (c *clients) removeUnused(conn *countedConn) {
	client := conn.owner.address
	c.unused[client] = slices.DeleteFunc(c.unused[client], func(other *countedConn) bool { return other == conn })
	if len(c.unused[client]) == 0 {
		delete(c.unused, client)
	}
}

// handshakeGrace is how long a connection cannot be evicted after it has begun its TLS handshake.
const handshakeGrace = 2 * time.Second

// protectHandshake starts the grace period. Without it, reconnecting clients could keep evicting each other's handshakes.
func protectHandshake(ctx context.Context) {
	if conn, ok := ctx.Value(countedKey{}).(*countedConn); ok {
		conn.clients.mu.Lock()
		defer conn.clients.mu.Unlock()
		conn.keepUntil = time.Now().Add(handshakeGrace)
	}
}

// markUsed counts a request's connection towards the limit. It returns false if the connection has been evicted.
func markUsed(ctx context.Context) bool {
	conn, ok := ctx.Value(countedKey{}).(*countedConn)
	if !ok || conn.used.Load() {
		return true
	}
	c, client := conn.clients, conn.owner.address
	c.mu.Lock()
	defer c.mu.Unlock()
	if conn.evicted || conn.used.Load() {
		return !conn.evicted
	}
	conn.excess = decide(c.used[client]+1, c.limit()) != serve
	conn.used.Store(true)
	if !conn.closed {
		c.used[client]++
		c.removeUnused(conn)
	}
	return true
}

// counting calls markUsed before each request, and opened.expect for HTTP/1.
func counting(h http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 2 { // each request has a new goroutine, and this is its first handler
			listener.GrowStack[listener.Stack16KiB]()
		} else {
			connOf(r.Context()).opened.expect()
		}
		open := markUsed(r.Context())
		if !open {
			panic(http.ErrAbortHandler) // the client gets no response, so the request must not be executed
		}
		h.ServeHTTP(w, r)
	}
}

// connStateChanged removes a connection from the count when net/http closes it. It is the
// ConnState of net/http.
func (c *clients) connStateChanged(conn net.Conn, state http.ConnState) {
	if state == http.StateClosed {
		c.connClosed(conn)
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
	c.forget(idOf(conn))
}

// forget takes a connection from its owner. The caller holds the lock.
func (c *clients) forget(id connID) {
	conn := c.conns[id]
	if conn == nil {
		return
	}
	delete(c.conns, id)
	conn.closed = true
	if c.owned[conn.owner]--; c.owned[conn.owner] <= 0 {
		delete(c.owned, conn.owner)
	}
	if !conn.used.Load() {
		c.removeUnused(conn)
		return
	}
	c.used[conn.owner.address]--
	if c.used[conn.owner.address] == 0 {
		delete(c.used, conn.owner.address)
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
