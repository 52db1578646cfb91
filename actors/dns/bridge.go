package dns

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/actorkit/panics"
	"github.com/actor-consul/consul/actors/lib/request/fair"
	"github.com/actor-consul/consul/actors/lib/request/limits"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/throttle"
	"github.com/actor-consul/consul/messages/wire"
)

// udpBuffer is the size of the buffer for a UDP packet, in bytes. No query is longer.
const udpBuffer = 4096

// server serves the sockets from a start of the actor to its stop. Each socket has a
// goroutine of miekg/dns, and each query has its own. The methods are called by the actor
// unless they say otherwise.
type server struct {
	cfg         Config
	log         *zap.Logger
	zone        *zone
	settings    *atomic.Pointer[settings]
	recursors   *recursors
	remote      *remoteClient
	remoteCache *remoteCache
	responses   *responseCache
	self        ask.Own
	durations   struct{ domain, ptr metric.Timer } // of the queries for names, and for addresses

	ctx      context.Context // ends with the server, and so do all requests to recursors and other servers
	end      context.CancelFunc
	inFlight listener.InFlight

	stateAge      cachedAge
	localNetworks localNetworks
	refusalLogged atomic.Bool // the log has reported a client to which recursion is refused
	warnings      *throttle.Shared[string]

	refusals     *limits.Refusals
	executeSlots *fair.Pool    // one for each prepared query that is being executed
	lateSlots    chan struct{} // one for each late answer over TCP

	accepting     context.Context // ends when no more queries are taken
	stopAccepting context.CancelFunc

	sockets []socketSet
	conns   *tcpConns
	servers []*dns.Server
}

func newServer(cfg Config, log *zap.Logger, set *atomic.Pointer[settings], self ask.Own) *server {
	refusals := limits.New(log).ReportTo(cfg.Conditions)
	s := &server{
		cfg: cfg, log: log, refusals: refusals, zone: newZone(cfg), settings: set,
		recursors: newRecursors(log, cfg.Limits.Recursions, refusals), remote: newRemoteClient(cfg, log, refusals),
		remoteCache: newRemoteCache(log), responses: newResponseCache(maxResponseCache), self: self,
		executeSlots:  fair.NewPool(cfg.Limits.PreparedQueries),
		lateSlots:     make(chan struct{}, cfg.Limits.TCPLateAnswers),
		localNetworks: localNetworks{interfaceAddrs: net.InterfaceAddrs},
		warnings:      throttle.Share(throttle.Lines[string]{Every: warnEvery}),
	}
	s.durations.domain, s.durations.ptr = metric.DNSQuery.With(cfg.NodeName).Kept(), metric.DNSPTRQuery.With(cfg.NodeName).Kept()
	s.ctx, s.end = context.WithCancel(context.Background())
	s.accepting, s.stopAccepting = context.WithCancel(s.ctx)
	return s
}

// serve starts to serve the sockets. The server closes them.
func (s *server) serve(sockets []socketSet) {
	s.sockets = sockets
	s.conns = &tcpConns{slots: newConnSlots(s.cfg.Limits.TCPConns, s.cfg.Limits.TCPConnsPerAddress)}
	for _, group := range sockets {
		for _, conn := range group.udp {
			r := newReader(s)
			s.start(&dns.Server{PacketConn: conn, Handler: r, DecorateReader: r.decorate, UDPSize: udpBuffer}, "UDP "+group.addr().String())
		}
		s.start(&dns.Server{
			Handler:        dns.HandlerFunc(s.serveTCP),
			Listener:       &limitedListener{Listener: group.tcp, conns: s.conns, timeout: s.cfg.Limits.WriteTimeout, evicted: s.connEvicted, refused: s.connRefused},
			DecorateReader: func(base dns.Reader) dns.Reader { return idleReader{base, s.accepting} },
			ReadTimeout:    s.cfg.Limits.ReadTimeout,
			IdleTimeout:    func() time.Duration { return s.cfg.Limits.IdleTimeout },
			MaxTCPQueries:  s.cfg.Limits.TCPQueries,
		}, "TCP "+group.addr().String())
	}
}

func (s *server) start(srv *dns.Server, name string) {
	srv.MsgInvalidFunc, srv.MsgAcceptFunc = s.invalid, s.accept
	s.servers = append(s.servers, srv)
	go func() {
		err := srv.ActivateAndServe()
		s.self.Tell(&serveEnded{server: s, socket: name, err: err})
	}()
}

// drain stops taking queries and waits until those in flight are answered, within the
// budget. Then it reports. It runs on its own goroutine.
func (s *server) drain(budget time.Duration, report listener.Report) {
	ctx, cancel := context.WithTimeout(s.ctx, budget-budget/10) // leaves time for the report
	defer cancel()
	before := s.inFlight.Count()
	s.shutdown(ctx)
	left := s.inFlight.Count()
	var err error
	if left > 0 {
		err = fmt.Errorf("%d queries were still waiting for recursors", left)
	}
	report.Done(fmt.Sprintf("completed %d queries in flight", max(0, before-left)), err)
}

// close closes everything at once.
func (s *server) close() {
	s.end()
	now, cancel := context.WithCancel(context.Background())
	cancel()
	s.shutdown(now)
}

// shutdown stops the listeners, and waits for their queries until ctx ends.
func (s *server) shutdown(ctx context.Context) {
	s.stopAccepting()
	for _, group := range s.sockets {
		// miekg/dns cannot shut down a server whose goroutine has not started to listen. The
		// server would accept connections for as long as the others wait for their queries.
		_ = group.tcp.Close()
	}
	var stopping sync.WaitGroup
	for _, srv := range s.servers {
		stopping.Go(func() {
			_ = srv.ShutdownContext(ctx) // it fails for a server that has not started
		})
	}
	stopping.Wait()
	for _, group := range s.sockets {
		group.close()
	}
}

// The methods below run on the goroutines of queries.

// ServeDNS implements dns.Handler.
func (s *server) ServeDNS(w dns.ResponseWriter, req *dns.Msg) { s.serveDNS(w, req, nil, nil) }

// serveDNS answers a query. It passes the response to cache, if that is not nil and the
// response may be used again. It calls beforeWait, if that is not nil, each time before
// the query waits for another server.
func (s *server) serveDNS(w dns.ResponseWriter, req *dns.Msg, cache func(*dns.Msg, *cachedResponse), beforeWait func()) {
	s.inFlight.Enter()
	defer s.inFlight.Leave()
	defer s.recoverPanic(w, req)
	s.cfg.Served.Count()
	client, network, began := addressOf(w.RemoteAddr()), w.RemoteAddr().Network(), time.Now()
	m, cached := s.respond(req, network == "tcp", client, beforeWait)
	s.write(w, req, m)
	if s.logsQueries() {
		s.logQuery(m, client, network, began)
	}
	if cached != nil && cache != nil {
		cache(lowerCase(req), cached)
	}
}

func (s *server) recoverPanic(w dns.ResponseWriter, req *dns.Msg) {
	if p := recover(); p != nil {
		metric.DNSPanic.Add(1)
		panics.Log(s.log, "the DNS listener panicked on a query", p, zap.String("question", strings.Join(questions(req), ", ")))
		s.sendServerFailure(w, req)
	}
}

func (s *server) sendServerFailure(w dns.ResponseWriter, req *dns.Msg) {
	_ = w.WriteMsg(errorReply(req, dns.RcodeServerFailure))
}

// write sends an answer. If the answer cannot be packed, that is a bug, and the client
// gets SERVFAIL. If the system rejects the datagram, the client gets TC, and retries over TCP.
func (s *server) write(w dns.ResponseWriter, req, m *dns.Msg) {
	raw, err := m.Pack()
	if err != nil {
		s.log.Error("cannot encode a DNS response", zap.String("question", strings.Join(questions(req), ", ")), zap.Error(err))
		s.sendServerFailure(w, req)
		return
	}
	restoreNameCase(raw, m, req)
	_, err = w.Write(raw)
	if err == nil || errors.Is(err, net.ErrClosed) {
		return
	}
	s.log.Debug("cannot send a DNS response to the client", zap.Stringer("client", w.RemoteAddr()), zap.Error(err))
	if w.RemoteAddr().Network() == "udp" {
		truncated := withOPT(&dns.Msg{MsgHdr: m.MsgHdr, Question: req.Question}, req)
		truncated.Truncated = true
		_ = w.WriteMsg(truncated) // the client may be gone
	}
}

// respond returns the answer to a query. If the response may be used again, respond
// returns it, too. Names in the answer are in lower case.
func (s *server) respond(req *dns.Msg, tcp bool, client netip.Addr, beforeWait func()) (*dns.Msg, *cachedResponse) {
	if m := rejectInvalid(req); m != nil {
		if m.Rcode == dns.RcodeFormatError || m.Rcode == dns.RcodeNotImplemented {
			s.malformed("received a query that cannot be answered")
		}
		return m, nil
	}
	set := s.currentSettings()
	to := routeTCP
	if !tcp {
		to = s.udpRoute(client, time.Now())
	}
	lower := lowerCase(req)
	r, cached := s.lookUp(lower, client, set, beforeWait)
	switch {
	case r != nil:
	case len(set.Recursors) > 0 && !isTransfer(req.Question[0].Qtype) && s.mayRecurse(client, set):
		if beforeWait != nil {
			beforeWait()
		}
		return s.forward(req, lower, client, set, to), nil
	default:
		return addReason(errorReply(req, dns.RcodeRefused), whyRefused(req.Question[0].Qtype, set), clientBounds(req, set, to).size), nil
	}
	m := newReply(lower, set)
	fillReply(m, r, clientBounds(lower, set, to), set, rand.IntN)
	if r.perClient {
		setSubnetScope(m)
	}
	return m, cached
}

// currentSettings replaces the settings when the omitted set has changed, which invalidates all cached responses.
func (s *server) currentSettings() *settings {
	set := s.settings.Load()
	if s.cfg.Omitted == nil || s.cfg.Omitted.Load() == set.omitted {
		return set
	}
	next := *set
	next.omitted = s.cfg.Omitted.Load()
	s.settings.CompareAndSwap(set, &next) // if another goroutine was faster, only this query uses the copy
	return &next
}

// lookUp returns the response to a query, from the cache if possible. It returns nil if
// the query is for recursors. The second result is the same response if it may be used
// again.
func (s *server) lookUp(lower *dns.Msg, client netip.Addr, set *settings, beforeWait func()) (*response, *cachedResponse) {
	q := s.newQuery(lower, client, set)
	key := responseKey{q.name, q.qtype}
	age := s.age(set, q.now)
	q.tooOld = set.tooOld(age)
	if !q.tooOld {
		if cached := s.responses.get(key, q.view, set, q.now); cached != nil {
			cached.duration.Since(q.now)
			countStale(age)
			return cached.response, cached
		}
	}
	s.addPreparedQueries(q, lower, client)
	if beforeWait != nil {
		q.callBeforeWait(beforeWait)
	}
	r, duration := s.answer(q)
	if duration != nil {
		duration.Since(q.now)
	}
	if !q.deps.remote {
		countStale(age)
	}
	if r == nil {
		return nil, nil
	}
	cached := q.cacheable(r, duration)
	if cached != nil {
		s.responses.put(key, cached)
	}
	return r, cached
}

// addPreparedQueries lets q use prepared queries.
func (s *server) addPreparedQueries(q *query, lower *dns.Msg, client netip.Addr) {
	q.executeQuery = s.executeFunc(lower, client, q.set)
	q.queryNames = s.queryNamesFunc(client)
}

// callBeforeWait makes q call fn before each request to another server.
func (q *query) callBeforeWait(fn func()) {
	if ask := q.askRemote; ask != nil {
		q.askRemote = func(l lookup) (*remoteAnswer, error) { fn(); return ask(l) }
	}
	if execute := q.executeQuery; execute != nil {
		q.executeQuery = func(name, dc string) (*wire.PreparedQueryExecuteResponse, error) { fn(); return execute(name, dc) }
	}
	if list := q.queryNames; list != nil {
		q.queryNames = func(dc string) ([]string, error) { fn(); return list(dc) }
	}
	if resolve := q.resolveExternal; resolve != nil {
		q.resolveExternal = func(name string) []dns.RR { fn(); return resolve(name) }
	}
}

// answer creates the response to a query, and returns the metric that counts the query.
// The response is nil if the query is for recursors. The metric is nil if there is none
// for such queries.
func (s *server) answer(q *query) (*response, *metric.Timer) {
	r, duration := s.answerByZone(q)
	if r != nil && len(r.answer) == 0 && r.why.text == "" {
		r.why = noRecords(q.qtype)
	}
	return r, duration
}

// answerByZone is answer, but omits the reason if the name only lacks records of the type.
func (s *server) answerByZone(q *query) (*response, *metric.Timer) {
	if labels, domain, ok := s.zone.domains.find(q.name); ok {
		q.domain = domain
		if r := s.zone.fromName(q, labels); r != nil {
			return r, &s.durations.domain
		}
		if err := s.authorize(q); err != nil {
			s.refusedToken(err)
			return serverFailure(noToken), &s.durations.domain
		}
		return s.zone.answer(q, labels), &s.durations.domain
	}
	if dns.IsSubDomain("arpa.", q.name) {
		if _, isAddress := parseReverse(q.name); !isAddress && len(q.set.Recursors) > 0 { // such as home.arpa, which needs no token
			return s.zone.arpa(q, true), &s.durations.ptr
		}
		err := s.authorize(q)
		if err != nil && len(q.set.Recursors) == 0 {
			return serverFailure(noToken), &s.durations.ptr
		}
		return s.zone.arpa(q, len(q.set.Recursors) > 0), &s.durations.ptr
	}
	return nil, nil
}

// authorize gives q the permissions of the DNS token, or returns why it has none. It may wait for a server.
func (s *server) authorize(q *query) error {
	q.rights = s.cfg.Rights()
	q.deps.on(q.rights)
	if u, ok := q.rights.(*acl.Unresolved); ok {
		return u.Err
	}
	if q.trace != nil {
		q.trace.dns, q.rights = q.rights, q.trace
	}
	return nil
}

// newQuery collects everything that the answer to a query depends on, except permissions. The name of the
// query is in lower case.
func (s *server) newQuery(lower *dns.Msg, client netip.Addr, set *settings) *query {
	q := &query{
		name: lower.Question[0].Name, qtype: lower.Question[0].Qtype, domain: s.zone.domain,
		view: s.cfg.View(), set: set, now: time.Now(), intn: rand.IntN, deps: newDependencies(),
	}
	if s.cfg.Remote != nil {
		q.askRemote = s.askRemoteFunc(client, set)
		q.asksServers = s.cfg.Client && q.view != nil && !q.hasState()
		q.ofClient = s.cfg.Client
	}
	if len(set.Recursors) > 0 {
		q.resolveExternal = s.resolveExternalFunc(client, q.qtype, set)
	}
	return q
}

// forward returns the answer of the recursors, or SERVFAIL.
func (s *server) forward(req, lower *dns.Msg, client netip.Addr, set *settings, to route) *dns.Msg {
	answer := s.recursors.forward(s.ctx, client, req, set, to == routeTCP)
	if answer == nil {
		m := newReply(req, set)
		m.Authoritative = false
		m.Rcode = dns.RcodeServerFailure
		return addReason(m, noRecursor, clientBounds(req, set, to).size)
	}
	s.finishInside(answer, lower, client, set)
	adaptRecursorReply(answer, req, clientBounds(req, set, to), set)
	return answer
}

// finishInside adds the addresses from the zone to the answer of a recursor whose CNAMEs
// lead into the zone.
func (s *server) finishInside(answer, lower *dns.Msg, client netip.Addr, set *settings) {
	asked := lower.Question[0]
	if answer.Truncated || asked.Qtype != dns.TypeA && asked.Qtype != dns.TypeAAAA || hasAddress(answer.Answer) {
		return
	}
	end, ok := s.zone.endInside(asked.Name, answer.Answer)
	if !ok {
		return
	}
	q := s.newQuery(lower, client, set)
	_ = s.authorize(q) // without permissions, the zone adds no records from the catalog
	q.tooOld = set.tooOld(s.age(set, q.now))
	s.addPreparedQueries(q, lower, client)
	if records := s.zone.followCNAME(q, end, math.MaxInt32); len(records) > 0 {
		answer.Answer, answer.Ns = append(answer.Answer, records...), nil
		answer.Rcode, answer.AuthenticatedData = dns.RcodeSuccess, false
	}
}

// maxExternalNames is the maximum number of names that are resolved by recursors to
// answer one query.
const maxExternalNames = 5

// resolveExternalFunc returns the function that asks the recursors for the address
// records of a name. It resolves at most maxExternalNames names, and takes no longer than
// one query may wait for recursors.
func (s *server) resolveExternalFunc(client netip.Addr, qtype uint16, set *settings) func(string) []dns.RR {
	lookups, until := 0, time.Now().Add(recursionTimeout(set.RecursorTimeout, len(set.Recursors)))
	return func(name string) []dns.RR {
		if lookups++; lookups > maxExternalNames {
			return nil
		}
		ctx, cancel := context.WithDeadline(s.ctx, until)
		defer cancel()
		if qtype == dns.TypeA || qtype == dns.TypeAAAA {
			return s.recursors.resolve(ctx, client, name, qtype, set)
		}
		if records := s.recursors.resolve(ctx, client, name, dns.TypeA, set); hasAddress(records) {
			return records
		}
		return s.recursors.resolve(ctx, client, name, dns.TypeAAAA, set)
	}
}

// accept is called with the header of each packet that miekg/dns reads.
func (s *server) accept(h dns.Header) dns.MsgAcceptAction {
	action := accept(h)
	if action != dns.MsgAccept {
		s.malformed("rejected a packet because of its header")
	}
	return action
}

// invalid is called with each packet that miekg/dns cannot parse.
func (s *server) invalid(_ []byte, err error) {
	s.malformed("received a packet that is not a DNS message", zap.Error(err))
}

// malformed counts a packet that is no valid query.
func (s *server) malformed(reason string, fields ...zap.Field) {
	metric.DNSInvalid.Add(1)
	s.log.Debug(reason, fields...)
}

// connEvicted counts an idle connection that was closed in favour of a new one.
func (s *server) connEvicted() { metric.DNSShed.Add(1) }

// refusedToken logs why DNS clients get no answers: they have no tokens, and that of the agent for them is unknown.
func (s *server) refusedToken(err error) {
	text := "catalog queries return SERVFAIL because the DNS token is invalid"
	remedy := "set acl.tokens.dns to a token from `consul acl token create -templated-policy=builtin/dns`"
	if errors.Is(err, wire.ErrPermissionDenied) || errors.Is(err, wire.ErrNoACLsYet) {
		text, remedy = "catalog queries return SERVFAIL because the DNS token cannot be checked", "run `consul status` for the cause"
	}
	if _, ok := s.warnings.Allow(text); ok {
		s.log.Warn(text, zap.Error(err), zap.String("remedy", remedy))
	}
}

// connRefused counts a new connection that was closed because all others are busy.
func (s *server) connRefused(from netip.Addr) {
	metric.DNSRefused.Add(1)
	const text = "too many busy DNS connections; closing new ones"
	if _, ok := s.warnings.Allow(text); ok {
		s.log.Warn(text, zap.Stringer("client", from),
			zap.Int("limit", s.cfg.Limits.TCPConns), zap.Int("limit_each", s.cfg.Limits.TCPConnsPerAddress))
	}
}
