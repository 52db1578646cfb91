package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/messages"
)

// The defaults of Config.
const (
	DefaultIdleTimeout  = 2 * time.Minute // as in Consul
	DefaultDialTimeout  = 5 * time.Second
	DefaultMaxReply     = memory.MaxAnswer // bytes; Config.Memory limits the replies that are read at the same time
	DefaultStallTimeout = 30 * time.Second
)

// ErrClosed is returned by the methods of a closed pool.
var ErrClosed = errors.New("the server connection pool is closed")

// Config is what a Pool needs.
type Config struct {
	Logger *zap.Logger // required

	// Dial opens a connection to port 8300 of a server, with or without TLS. The pool sends
	// the first byte. Default: TCP without TLS.
	Dial func(ctx context.Context, address string) (net.Conn, error)

	// Gateways opens the connections to the addresses of BehindGateways. Optional.
	Gateways messages.GatewayDial

	// Token returns the secret that the agent's own requests carry. Optional.
	Token func() string

	// DialUnverified opens a connection for requests that need no certificate, such as that for
	// the certificate of this agent, including its first byte. Default: Dial is used, as for other requests.
	DialUnverified func(ctx context.Context, address string) (net.Conn, error)

	// GossipLAN and GossipWAN are told when a connection has ended that the pool has not closed, and Router when a server is stopping.
	// All are optional.
	GossipLAN, GossipWAN ask.Address[messages.Gossip]
	Router               ask.Address[messages.Router]
	Routes               *messages.Published[messages.Routes] // required with Router or Gateways

	// LAN has the ID of this agent's cluster. Another cluster's servers in Datacenter get no requests, and are reported to GossipLAN. Optional.
	LAN        *messages.Published[messages.PoolView]
	Datacenter string

	// Memory is for large replies to requests that have no memory.Account. nil: they have no limit.
	Memory *memory.Budget

	// Zero means the default.
	IdleTimeout  time.Duration // until an unused connection is closed
	DialTimeout  time.Duration // for connecting
	MaxReply     int           // maximum length of a reply, in bytes
	StallTimeout time.Duration // for each read and each write while an archive is transferred

	// Dir is the directory for received archives of snapshots. Each is a temporary file.
	// Default: the directory of the system for temporary files.
	Dir string
}

// Pool is a pool of connections to servers. It is safe for use by several goroutines.
type Pool struct {
	cfg Config
	log *zap.Logger

	ctx context.Context // ends with the pool
	end context.CancelFunc

	diskLatency atomic.Int64 // see DiskLatency

	mu       sync.Mutex
	conns    map[string]*serverConn // by address
	refusals map[string]*refusals   // by address
}

// NewPool returns an empty pool. A connection is made when it is first needed.
func NewPool(cfg Config) *Pool {
	cfg.IdleTimeout = cmp.Or(cfg.IdleTimeout, DefaultIdleTimeout)
	cfg.DialTimeout = cmp.Or(cfg.DialTimeout, DefaultDialTimeout)
	cfg.MaxReply = cmp.Or(cfg.MaxReply, DefaultMaxReply)
	cfg.StallTimeout = cmp.Or(cfg.StallTimeout, DefaultStallTimeout)
	if cfg.Dial == nil {
		cfg.Dial = new(Dialer).dialTCP
	}
	p := &Pool{cfg: cfg, log: cfg.Logger.Named("consul").Named("rpc"), conns: map[string]*serverConn{}, refusals: map[string]*refusals{}}
	p.ctx, p.end = context.WithCancel(context.Background())
	return p
}

func (p *Pool) token() string {
	if p.cfg.Token == nil {
		return ""
	}
	return p.cfg.Token()
}

// Close closes all connections. Calls in flight and later calls fail.
func (p *Pool) Close() {
	p.end()
	p.mu.Lock()
	conns := p.conns
	p.conns = map[string]*serverConn{}
	p.mu.Unlock()
	for _, c := range conns {
		c.close()
	}
}

// stream returns an unused stream to address. After use, the requester releases the connection
// of the stream. A reused connection may be broken without the pool having noticed; stream
// then makes a new one.
func (p *Pool) stream(ctx context.Context, address string) (*stream, error) {
	for {
		c, reused, err := p.conn(ctx, address)
		if err != nil {
			return nil, err
		}
		s, err := c.stream(ctx)
		if err == nil {
			return s, nil
		}
		if ctx.Err() == nil {
			p.remove(c)
			err = cmp.Or(c.mux.Cause(), err) // err says only that the connection has ended
		}
		p.release(c)
		if !reused || ctx.Err() != nil { // no retry if a new connection fails
			return nil, fmt.Errorf("open a stream to %s: %w", address, err)
		}
	}
}

// conn returns the connection to address, and makes it if there is none. The requester calls
// release after use.
func (p *Pool) conn(ctx context.Context, address string) (c *serverConn, reused bool, err error) {
	p.mu.Lock()
	if p.ctx.Err() != nil {
		p.mu.Unlock()
		return nil, false, ErrClosed
	}
	c, reused = p.conns[address]
	if reused && c.broken() {
		delete(p.conns, address)
		go c.close()
		reused = false
	}
	if !reused {
		if err := p.backoff(address); err != nil {
			p.mu.Unlock()
			return nil, false, err
		}
		c = &serverConn{pool: p, address: address, dialed: make(chan struct{})}
		p.conns[address] = c
		go c.dial()
	}
	c.users++
	c.stopIdleTimer()
	p.mu.Unlock()

	select {
	case <-c.dialed:
	case <-ctx.Done():
		p.release(c)
		return nil, reused, context.Cause(ctx)
	}
	if c.err != nil {
		p.release(c)
		return nil, reused, c.err
	}
	return c, reused, nil
}

// release ends the use of a connection. Without users, a connection in the pool is closed after
// the idle timeout, and one that was removed from the pool at once.
func (p *Pool) release(c *serverConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.users--
	if c.users == 0 && p.conns[c.address] == c {
		c.idleTimer = time.AfterFunc(p.cfg.IdleTimeout, func() { p.closeIdle(c) })
	}
	if c.users == 0 && p.conns[c.address] != c {
		go c.close()
	}
}

// closeIdle closes a connection that is still unused after the idle timeout.
func (p *Pool) closeIdle(c *serverConn) {
	p.mu.Lock()
	if c.users > 0 || p.conns[c.address] != c {
		p.mu.Unlock()
		return
	}
	delete(p.conns, c.address)
	p.mu.Unlock()
	c.close()
}

// remove takes a broken or retired connection out of the pool. It is closed when its users have released it.
func (p *Pool) remove(c *serverConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns[c.address] == c {
		delete(p.conns, c.address)
	}
	if c.users == 0 {
		c.stopIdleTimer()
		go c.close()
	}
}
