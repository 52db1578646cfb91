package dataplane

import (
	"cmp"
	"context"
	"errors"
	"log"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/connect/dataplane/http1"
	"github.com/actor-consul/consul/actors/connect/dataplane/meter"
	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

// idleTimeout is how long a client may be silent, before a request or within a body.
const idleTimeout = 5 * time.Minute

// httpServer serves a listener's requests over HTTP/1 or HTTP/2, whichever the client speaks.
type httpServer struct {
	ctx context.Context // canceled when the proxy has stopped
	h1  *http1.Server
	h2  func() *listener.Queue // starts the HTTP/2 server on first use

	// sized returns the server with a connection's header limit. nil: this server handles all connections.
	sized func(*downstream) *httpServer
}

// downstream describes the connection that a request arrived on.
type downstream struct {
	client    // empty without a mesh certificate
	conn      net.Conn
	secure    bool           // it uses TLS to a gateway
	port      string         // the named port that it requested; empty: the default port
	server    string         // its SNI
	headersKB int            // its filter chain's limit for request headers; 0: the proxy's
	original  netip.AddrPort // its destination before it was redirected
	pair      meter.Key      // counts its requests until they are routed; zero unless it leads to one upstream
	streams   atomic.Int32   // its open HTTP/2 streams
}

type downstreamKey struct{}

// newProxyServer returns a server that forwards requests through handle. open is canceled when the listener closes.
func (p *sidecar) newProxyServer(open context.Context, handle func(*exchange)) *httpServer {
	return p.newSizedServer(open, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from := r.Context().Value(downstreamKey{}).(*downstream)
		x := &exchange{w: w, r: r, from: from, plan: p.active.Load(), pair: from.pair, accessEntry: accessEntry{begun: time.Now(), conn: from.conn, request: r}}
		defer x.end(p.log, &p.meter)
		if !p.memory.admit() {
			x.fail(errOverloaded)
		} else if x.prepare() {
			handle(x)
		}
	}))
}

// newHTTPServer returns a server for a handler.
func (p *sidecar) newHTTPServer(open context.Context, handler http.Handler) *httpServer {
	w := &httpServer{
		ctx: p.ctx, h1: &http1.Server{Handler: handler, Draining: open, DrainGrace: p.cfg.Lifecycle.grace, HeaderTimeout: p.cfg.headerTimeout(), IdleTimeout: idleTimeout},
	}
	w.h2 = sync.OnceValue(func() *listener.Queue {
		return p.serveHTTP2(open, handler, cmp.Or(w.h1.MaxHeadBytes, http1.MaxHeadBytes))
	})
	return w
}

func (p *sidecar) serveHTTP2(open context.Context, handler http.Handler, maxHeadBytes int) *listener.Queue {
	s := &http.Server{
		Handler: p.http2Handler(handler), ReadHeaderTimeout: p.cfg.headerTimeout(), IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeadBytes,
		ErrorLog: log.New(debugWriter{p.log}, "", 0), Protocols: &http.Protocols{}, HTTP2: http2Config(),
		ConnContext: func(_ context.Context, c net.Conn) context.Context { return c.(*http2Conn).ctx },
	}
	s.Protocols.SetUnencryptedHTTP2(true) // TLS is terminated before this layer
	conns := listener.NewQueue(make(chan net.Conn))
	go func() {
		if err := s.Serve(conns); !errors.Is(err, http.ErrServerClosed) {
			p.log.Error("a listener's HTTP/2 server stopped", zap.Error(err))
		}
	}()
	context.AfterFunc(open, func() {
		wallclock.Pause(p.ctx, p.cfg.Lifecycle.grace()) // for clients to act on the notice from goAwayConn
		_ = s.Shutdown(p.ctx)
	})
	return conns
}

// http2Conn is a connection for the HTTP/2 server.
type http2Conn struct {
	*batchingConn
	ctx context.Context
}

// serveAnonymous serves a connection from an unidentified client.
func (w *httpServer) serveAnonymous(c net.Conn) { w.serve(c, &downstream{}) }

// serve serves a connection until it should be closed.
func (w *httpServer) serve(c net.Conn, from *downstream) {
	if from.conn = c; w.sized != nil {
		w = w.sized(from)
	}
	opened, h1 := peek(c), *w.h1
	if !opened.awaitUse(h1.HeaderTimeout) {
		return
	}
	if accepted, ok := layer[*acceptedConn](c); ok {
		h1.Draining = accepted.open // a connection can also drain while its listener stays open
	}
	ctx := context.WithValue(w.ctx, downstreamKey{}, from)
	switch begin := opened.first(len("PRI"), h1.HeaderTimeout); string(begin) {
	case "PRI": // the HTTP/2 preface
		notice := &goAwayConn{Conn: maskPaths(opened)}
		defer context.AfterFunc(h1.Draining, notice.announce)()
		g := &http2Conn{batch(notice), ctx}
		if !w.h2().Pass(g) {
			g.Close()
		}
		<-g.done
	default:
		h1.Serve(ctx, opened, opened.in)
	}
}

// debugWriter logs net/http's messages about misbehaving clients at debug level.
type debugWriter struct{ log *zap.Logger }

// Write implements io.Writer.
func (w debugWriter) Write(text []byte) (int, error) {
	w.log.Debug("HTTP client error", zap.ByteString("detail", text))
	return len(text), nil
}

// requestOf returns the parts of a request that rules match on.
func requestOf(r *http.Request) *traffic.Request {
	return &traffic.Request{Method: r.Method, Path: match.RawPath(r.URL), Query: match.ParseQuery(r.URL.RawQuery), Header: header{r}}
}

// header exposes a request's headers, including Host and the pseudo-headers.
type header struct{ *http.Request }

// Values returns all values of a header.
func (h header) Values(name string) []string {
	switch name = http.CanonicalHeaderKey(name); name {
	case "Host", ":authority":
		return []string{h.Host}
	case ":method":
		return []string{h.Method}
	case ":path":
		return []string{match.RawTarget(h.URL)}
	case ":scheme":
		return h.Header["X-Forwarded-Proto"]
	}
	return h.Header[name]
}
