package dns

import (
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/actors/lib/util/throttle"
)

// maxPendingAnswers is the number of answers that can wait until the goroutine that reads
// the socket adds them to its cache.
const maxPendingAnswers = 64

// warnEvery is the minimum time between two log lines about the same limit.
const warnEvery = time.Minute

// reader reads one UDP socket for miekg/dns. It answers a query itself if its cache has
// the packed answer. It returns all other queries to miekg/dns, and caches the answers to
// them. Only one goroutine reads, so the cache needs no lock.
type reader struct {
	dns.Reader // for TCP; ReadUDP is below
	server     *server
	cache      *packedCache
	pending    chan pendingAnswer
	rates      *rates
	warnings   throttle.Lines[string]

	in, keyBuf, out []byte
}

// pendingAnswer is a response that waits to be added to the cache.
type pendingAnswer struct {
	req *dns.Msg
	to  route
	*cachedResponse
}

func newReader(s *server) *reader {
	return &reader{
		server: s, cache: newPackedCache(rand.IntN), pending: make(chan pendingAnswer, maxPendingAnswers), rates: newRates(),
		warnings: throttle.Lines[string]{Every: warnEvery},
		in:       make([]byte, udpBuffer), keyBuf: make([]byte, maxKey), out: make([]byte, dns.MaxMsgSize),
	}
}

// decorate is called by miekg/dns on the goroutine that reads the socket.
func (r *reader) decorate(base dns.Reader) dns.Reader {
	r.Reader = base
	return r
}

// ServeDNS implements dns.Handler for the queries that have no packed answer.
func (r *reader) ServeDNS(w dns.ResponseWriter, req *dns.Msg) {
	to := r.server.udpRoute(addressOf(w.RemoteAddr()), time.Now())
	r.server.serveDNS(chargedWriter{w, r}, req, func(lower *dns.Msg, response *cachedResponse) { r.cacheLater(lower, to, response) }, nil)
}

// chargedWriter charges the size of each answer to the rate limit of the client's
// network.
type chargedWriter struct {
	dns.ResponseWriter
	reader *reader
}

// Write implements dns.ResponseWriter.
func (c chargedWriter) Write(raw []byte) (int, error) {
	c.reader.charge(addressOf(c.RemoteAddr()), len(raw))
	return c.ResponseWriter.Write(raw)
}

// cacheLater is called on the goroutines of queries.
func (r *reader) cacheLater(req *dns.Msg, to route, response *cachedResponse) {
	select {
	case r.pending <- pendingAnswer{req, to, response}:
	default: // the channel is full; the answer can be cached after a later query
	}
}

// ReadUDP implements dns.Reader. It returns the next packet that has no packed answer.
// The timeout is ignored; only a shutdown sets a deadline.
func (r *reader) ReadUDP(conn *net.UDPConn, _ time.Duration) ([]byte, *dns.SessionUDP, error) {
	for {
		n, from, err := dns.ReadFromSessionUDP(conn, r.in)
		if errors.Is(err, platform.ErrMessageSize) {
			continue // no query is that long
		}
		if err != nil {
			return nil, nil, err
		}
		r.fillCache()
		now := time.Now()
		client := from.RemoteAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
		answer := r.limitRate(r.in[:n], client, now)
		if answer == nil {
			answer = r.answer(r.in[:n], client, now)
		}
		if answer == nil {
			return append([]byte(nil), r.in[:n]...), from, nil
		}
		if len(answer) == 0 {
			continue
		}
		r.charge(client, len(answer))
		_, err = dns.WriteToSessionUDP(conn, answer, from)
		if err != nil { // see server.write
			_, _ = dns.WriteToSessionUDP(conn, r.slip(r.in[:nameEnd(r.in[:n])+4]), from) // the client may be gone
		}
	}
}

// limitRate applies the rate limit of the client's network. It returns nil if the query
// is to be answered, an empty slice if it is dropped, and otherwise a truncated answer.
func (r *reader) limitRate(raw []byte, from netip.Addr, now time.Time) []byte {
	v := r.rates.take(from, r.server.settings.Load().UDPResponseRate, now)
	if v == verdictAnswer {
		return nil
	}
	metric.DNSLimited.Add(1)
	const text = "too many queries from one network; dropping some and truncating others so that clients retry over TCP (dns_config.udp_response_rate)"
	if _, ok := r.warnings.Allow(text, now); ok {
		r.server.log.Warn(text, zap.Stringer("client", from))
	}
	if v == verdictSlip {
		if key, end := packedKey(raw, routePublic, r.keyBuf); key != nil {
			return r.slip(raw[:end+4])
		}
	}
	return r.out[:0]
}

// charge is called on any goroutine.
func (r *reader) charge(to netip.Addr, size int) {
	r.rates.charge(to, r.server.settings.Load().UDPResponseRate, size)
}

// slip turns the header and the question of a query into a truncated answer, so that the
// client repeats the query over TCP.
func (r *reader) slip(raw []byte) []byte {
	r.out = append(r.out[:0], raw...)
	r.out[2] = r.out[2]&0x79 | 0x82 // QR and TC are set; the opcode and RD are the client's
	r.out[3] &= 0x10                // CD is the client's
	clear(r.out[6:headerSize])
	return r.out
}

// fillCache adds the pending answers to the cache.
func (r *reader) fillCache() {
	for {
		select {
		case p := <-r.pending:
			r.cache.put(p.req, p.to, p.cachedResponse)
		default:
			return
		}
	}
}

// answer returns the packed answer to a packet, or nil if the cache has none. The result
// is valid until the next call.
func (r *reader) answer(raw []byte, client netip.Addr, now time.Time) (answer []byte) {
	defer func() {
		if p := recover(); p != nil {
			metric.DNSPanic.Add(1)
			panics.Log(r.server.log, "the DNS listener panicked on a cached response", p)
			r.cache = newPackedCache(rand.IntN)
			answer = nil
		}
	}()
	key, end := packedKey(raw, r.server.udpRoute(client, now), r.keyBuf)
	if key == nil {
		return nil
	}
	set := r.server.currentSettings()
	age := r.server.age(set, now)
	if set.tooOld(age) {
		return nil
	}
	packed, response := r.cache.get(key, r.server.cfg.View(), set, now)
	if packed == nil {
		return nil
	}
	r.server.cfg.Served.Count()
	countStale(age)
	response.duration.Since(now)
	r.out = append(r.out[:0], packed...)
	copy(r.out, raw[:idSize])
	copy(r.out[headerSize:end], raw[headerSize:end])
	if r.server.logsQueries() {
		var m dns.Msg
		_ = m.Unpack(r.out) // this agent has packed it
		r.server.logQuery(&m, client, "udp", now)
	}
	return r.out
}
