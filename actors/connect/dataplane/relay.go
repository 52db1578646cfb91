package dataplane

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/consul/api"
	"go.uber.org/zap"
	"golang.org/x/net/http/httpguts"

	"github.com/actor-consul/consul/actors/connect/dataplane/http1"
	"github.com/actor-consul/consul/actors/connect/dataplane/meter"
	"github.com/actor-consul/consul/actors/connect/dataplane/tracing"
	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
)

// exchange is one request and its response as they pass through the proxy.
type exchange struct {
	accessEntry
	w               http.ResponseWriter
	r               *http.Request
	from            *downstream
	plan            *activePlan
	counted         []*statSet
	responseChanges []*api.HTTPHeaderModifiers // the route's
	resends         int                        // attempts after the first
	span            *tracing.Span              // nil unless the request is traced
	admission       *admission                 // nil unless intentions apply

	pair      meter.Key   // zero if the request is not part of the traffic figures
	opened    *meter.Pair // nil until the request is forwarded
	truncated bool        // the instance did not complete its response
}

// count adds the request to a listener's metrics.
func (x *exchange) count(s *statSet) {
	s.start()
	x.counted = append(x.counted, s)
}

func (x *exchange) end(log *zap.Logger, m *meter.Meter) {
	took := time.Since(x.begun)
	for _, s := range x.counted {
		s.finish(x.status, took)
	}
	x.record(m, took)
	x.endSpan()
	if x.plan.logAccess(&x.accessEntry); x.err != nil {
		log.Debug("a request was not forwarded", zap.String("to", x.cluster), zap.String("path", x.r.URL.Path), zap.Error(x.err))
	}
}

// prepare sets and removes hop-by-hop and proxy headers before any rule sees the request. A header that is not forwarded must not
// affect a decision, and a client must not be able to strip a header that the proxy adds. It returns false if it has responded.
func (x *exchange) prepare() bool {
	h := x.r.Header
	if !wellFormed(x.r) {
		x.fail(errMalformed)
		return false
	}
	if u := x.r.URL; u.Path == "" && u.Scheme != "" { // as in "GET http://host"
		u.Path = "/"
	}
	if !strings.HasPrefix(x.r.URL.Path, "/") {
		x.fail(errNoRoute)
		return false
	}
	upgrade, trailers := upgradeOf(h), httpguts.HeaderValuesContainsToken(h["Te"], "trailers")
	removeHopHeaders(h)
	removeEnvoyControlHeaders(h)
	if upgrade != "" && x.r.ContentLength == 0 && !carriesRequests(upgrade) {
		h["Connection"], h["Upgrade"] = []string{"Upgrade"}, []string{upgrade}
	}
	if trailers {
		h["Te"] = []string{"trailers"}
	}
	if h["X-Forwarded-Proto"] == nil {
		h["X-Forwarded-Proto"] = []string{"http"}
		if x.from.secure {
			h["X-Forwarded-Proto"][0] = "https"
		}
	}
	if h["X-Request-Id"] == nil {
		h["X-Request-Id"] = []string{requestID()}
	}
	return true
}

// requestID returns a random UUID.
func requestID() string {
	var id [16]byte
	binary.BigEndian.PutUint64(id[:], rand.Uint64()&^0xf000|0x4000)
	binary.BigEndian.PutUint64(id[8:], rand.Uint64()>>2|1<<63)
	text := hex.EncodeToString(id[:])
	return text[:8] + "-" + text[8:12] + "-" + text[12:16] + "-" + text[16:20] + "-" + text[20:]
}

// upgradeOf returns the protocol that a message upgrades its connection to, or "".
func upgradeOf(h http.Header) string {
	if !httpguts.HeaderValuesContainsToken(h["Connection"], "upgrade") {
		return ""
	}
	return h.Get("Upgrade")
}

// carriesRequests reports whether an upgrade would let a client send further requests, which no intention could check.
func carriesRequests(upgrade string) bool {
	for protocol := range strings.SplitSeq(strings.ToLower(upgrade), ",") {
		if name, _, _ := strings.Cut(strings.TrimSpace(protocol), "/"); name == "h2c" || name == "h2" || name == "http" || name == "tls" {
			return true
		}
	}
	return false
}

// removeHopHeaders removes the hop-by-hop headers.
func removeHopHeaders(h http.Header) {
	for _, list := range h["Connection"] {
		for name := range strings.SplitSeq(list, ",") {
			h.Del(strings.TrimSpace(name))
		}
	}
	for _, name := range [...]string{"Connection", "Keep-Alive", "Proxy-Connection", "Te", "Transfer-Encoding", "Upgrade"} {
		delete(h, name)
	}
}

// relay sends the request once the circuit breaker admits it, and copies the response to the client. An overflow is counted in metrics.
func (p *sidecar) relay(x *exchange, limits timeouts, breaker *traffic.CircuitBreaker, metrics *statSet, send func(*http.Request) (*reply, error)) {
	x.opened = p.meter.Open(x.pair)
	r, timer := withTimeouts(x.r, limits, &x.received)
	defer timer.stop()
	if x.admission != nil {
		defer p.track(x, timer.deny).release()
	}
	leave, ok := breaker.Acquire(r.Context().Done())
	if !ok {
		metrics.overflow.Inc()
		x.fail(cmp.Or(context.Cause(r.Context()), errOverloaded))
		return
	}
	defer leave()
	resp, err := send(r)
	if err != nil {
		x.fail(cmp.Or(context.Cause(r.Context()), err))
		return
	}
	defer func() {
		timer.stop() // otherwise HTTP/2 waits for the rest of the request
		resp.close()
	}()
	if timer.responseStarted(); resp.StatusCode == http.StatusSwitchingProtocols {
		timer.disarm()
		x.switchProtocols(resp.Response)
		return
	}
	removeHopHeaders(resp.Header)
	x.begin(resp.Response)
	if x.err = x.copyBody(resp.Response, timer); x.err != nil {
		resp.incomplete, resp.truncated = true, x.truncated
		panic(http.ErrAbortHandler) // the client must not mistake the response for complete
	}
	for name, values := range resp.Trailer {
		if len(values) > 0 { // net/http never ends an HTTP/2 stream whose trailers are all empty
			x.w.Header()[http.TrailerPrefix+name] = values
		}
	}
}

// begin writes the response's status and headers.
func (x *exchange) begin(resp *http.Response) {
	if !http1.AdoptHeader(x.w, resp.Header) {
		prependHeaders(x.w.Header(), resp.Header)
	}
	h := x.w.Header()
	if len(resp.Trailer) > 0 && h["Trailer"] == nil { // the HTTP/2 client has moved the announcement there
		h["Trailer"] = []string{strings.Join(slices.Sorted(maps.Keys(resp.Trailer)), ", ")}
	}
	if x.r.ProtoMajor == 2 {
		for _, name := range [...]string{"Content-Type", "Content-Length", "Date"} {
			if h[name] == nil {
				h[name] = nil // otherwise net/http generates one
			}
		}
	}
	x.status = resp.StatusCode
	x.w.WriteHeader(resp.StatusCode)
}

// prependHeaders adds headers before the values that h already has.
func prependHeaders(h, added http.Header) {
	for name, values := range added {
		if own := h[name]; own != nil {
			values = append(values, own...)
		}
		h[name] = values
	}
}

// bufferSize is the size of the buffers used to copy response bodies.
const bufferSize = 32 << 10

// buffers pools them.
var buffers = sync.Pool{New: func() any { return new([bufferSize]byte) }}

// copyBody copies a response body. It flushes the headers and each part before it waits for more.
func (x *exchange) copyBody(resp *http.Response, timer *requestTimer) error {
	if resp.StatusCode == http.StatusNotModified {
		return nil // its Content-Length is not that of a body
	}
	buf := buffers.Get().(*[bufferSize]byte)
	defer buffers.Put(buf)
	client := http.NewResponseController(x.w)
	for {
		if resp.ContentLength < 0 || x.sent < resp.ContentLength && http1.Buffered(resp.Body) == 0 {
			if err := client.Flush(); err != nil {
				return err
			}
		}
		n, err := resp.Body.Read(buf[:])
		if timer.denied.Load() {
			return errDenied
		}
		if timer.touch(); n > 0 {
			if _, err := x.w.Write(buf[:n]); err != nil {
				return err
			}
			x.sent += int64(n)
		}
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			x.truncated = x.r.Context().Err() == nil
			return err
		}
	}
}

var errUpgrade = errors.New("the service upgraded to a protocol that the client did not request")

// switchProtocols proxies the raw connection after a 101 response.
func (x *exchange) switchProtocols(resp *http.Response) {
	remote, ok := resp.Body.(net.Conn)
	chosen := upgradeOf(resp.Header)
	if !ok || chosen == "" || !httpguts.HeaderValuesContainsToken(x.r.Header["Upgrade"], chosen) {
		x.fail(errUpgrade)
		return
	}
	x.begin(resp)
	client, _, err := http.NewResponseController(x.w).Hijack() // a peekedConn, which still holds any data that was read ahead
	if x.err = err; err == nil {
		received, sent := join(client, remote)
		x.received.Store(received)
		x.sent = sent
	}
}
