package dns

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/go-metrics"
	"github.com/miekg/dns"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture is a listener on real sockets. The test fills its state.
type fixture struct {
	sys    *actor.ActorSystem
	addr   ask.Address[messages.DNS]
	parent *actortest.Probe
	store  *state.Store
	index  uint64
	bound  *messages.Published[[]netip.AddrPort]
	cfg    Config
}

// newFixture returns a fixture. tweak may change its configuration. The listener starts
// with open.
func newFixture(t testing.TB, tweak func(*Config)) *fixture {
	t.Helper()
	s := &fixture{store: state.NewStore(), bound: new(messages.Published[[]netip.AddrPort])}
	s.cfg = Config{
		Logger:     zap.NewNop(),
		Addrs:      []string{"127.0.0.1:0"},
		Domain:     "consul.",
		Datacenter: "dc1",
		NodeName:   "srv1",
		View:       s.store.View,
		Rights:     func() acl.Rights { return acl.Everything },
		Bound:      s.bound,
		DNS:        defaults(),
	}
	if tweak != nil {
		tweak(&s.cfg)
	}
	return s
}

// defaults are the default settings of Consul.
func defaults() messages.DNSConfig {
	return messages.DNSConfig{
		AllowStale:      true,
		UDPAnswerLimit:  3,
		NodeMetaTXT:     true,
		SOA:             messages.SOAConfig{Refresh: 3600, Retry: 600, Expire: 86400},
		RecursorTimeout: 2 * time.Second,
	}
}

// open starts the listener and waits until it is ready.
func (s *fixture) open(t testing.TB) *fixture {
	t.Helper()
	s.sys = actortest.System(t)
	s.start(t, New(s.cfg))
	actortest.AwaitReady(t, s.parent)
	return s
}

// start starts a listener in whose mailbox the test can run functions.
func (s *fixture) start(t testing.TB, produce actor.Producer) {
	t.Helper()
	s.addr, s.parent = actortest.Parent[messages.DNS](t, s.sys, func() actor.Actor { return &hookedActor{produce().(*dnsActor)} }, Name)
}

// handler returns a server that answers queries without an actor and without sockets.
func (s *fixture) handler(t testing.TB) *server {
	set := new(atomic.Pointer[settings])
	set.Store(newSettings(s.cfg.DNS))
	h := newServer(s.cfg, s.cfg.Logger, set, ask.Own{})
	t.Cleanup(h.end)
	return h
}

// hookedActor is a listener that runs functions of the test between two messages.
type hookedActor struct{ *dnsActor }

type hook func(*dnsActor)

func (o *hookedActor) Receive(ctx actor.Context) {
	if fn, ok := ctx.Message().(hook); ok {
		fn(o.dnsActor)
		return
	}
	o.dnsActor.Receive(ctx)
}

// address returns the address of the listener.
func (s *fixture) address() string { return (*s.bound.Load())[0].String() }

// put registers nodes, services and checks in the catalog, in one write.
func (s *fixture) put(t testing.TB, requests ...*wire.RegisterRequest) *fixture {
	t.Helper()
	s.index++
	err := s.store.Update(s.index, time.Unix(0, 0), func(tx *state.Tx) error {
		for _, req := range requests {
			if err := tx.EnsureRegistration(req); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// askOptions say how a query is sent.
type askOptions struct {
	tcp   bool
	edns  uint16 // the UDP size; 0: without EDNS
	tweak func(*dns.Msg)
}

// ask sends a query and returns the answer.
func (s *fixture) ask(t testing.TB, h askOptions, name, qtype string) *dns.Msg {
	t.Helper()
	return exchangeWith(t, s.address(), h, name, qtype)
}

func exchangeWith(t testing.TB, at string, h askOptions, name, qtype string) *dns.Msg {
	t.Helper()
	req := new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.StringToType[qtype])
	if h.edns > 0 {
		req.SetEdns0(h.edns, false)
	}
	if h.tweak != nil {
		h.tweak(req)
	}
	c := dns.Client{Net: "udp", Timeout: 30 * time.Second, UDPSize: dns.MaxMsgSize}
	if h.tcp {
		c.Net = "tcp"
	}
	m, _, err := c.Exchange(req, at)
	if err != nil {
		t.Fatalf("%s %s: %v", name, qtype, err)
	}
	return m
}

// formatAnswer formats an answer for the tables of the tests: the code with the flags
// that are set, then the records of each section in alphabetical order. It omits the OPT
// record.
func formatAnswer(m *dns.Msg) []string {
	flags := ""
	for _, f := range []struct {
		name string
		set  bool
	}{{" aa", m.Authoritative}, {" tc", m.Truncated}, {" ra", m.RecursionAvailable}} {
		if f.set {
			flags += f.name
		}
	}
	lines := []string{dns.RcodeToString[m.Rcode] + flags}
	for _, section := range []struct {
		mark string
		rrs  []dns.RR
	}{{"", m.Answer}, {"ns ", m.Ns}, {"+ ", m.Extra}} {
		var part []string
		for _, rr := range section.rrs {
			if rr.Header().Rrtype == dns.TypeOPT {
				continue
			}
			if soa, ok := rr.(*dns.SOA); ok {
				soa.Serial = 0
			}
			part = append(part, section.mark+strings.Join(strings.Fields(rr.String()), " "))
		}
		slices.Sort(part)
		lines = append(lines, part...)
	}
	return lines
}

// node returns a registration of a node.
func node(name, address string, meta ...string) *wire.RegisterRequest {
	req := &wire.RegisterRequest{Datacenter: "dc1", Node: name, Address: address}
	for i := 0; i < len(meta); i += 2 {
		if req.NodeMeta == nil {
			req.NodeMeta = map[string]string{}
		}
		req.NodeMeta[meta[i]] = meta[i+1]
	}
	return req
}

// service returns a registration of a service on an existing node.
func service(onNode, name string, port int, tweak ...func(*wire.NodeService)) *wire.RegisterRequest {
	svc := &wire.NodeService{ID: fmt.Sprintf("%s-%d", name, port), Service: name, Port: port}
	for _, fn := range tweak {
		fn(svc)
	}
	return &wire.RegisterRequest{Datacenter: "dc1", Node: onNode, SkipNodeUpdate: true, Service: svc}
}

// check returns a registration of a check: of a service, or of the node if id is empty.
func check(onNode, id, status string) *wire.RegisterRequest {
	return &wire.RegisterRequest{
		Datacenter: "dc1", Node: onNode, SkipNodeUpdate: true,
		Check: &wire.HealthCheck{Node: onNode, CheckID: "check:" + id, Name: "check", Status: status, ServiceID: id},
	}
}

func withAddress(address string) func(*wire.NodeService) {
	return func(s *wire.NodeService) { s.Address = address }
}

func withTags(tags ...string) func(*wire.NodeService) {
	return func(s *wire.NodeService) { s.Tags = tags }
}

// openPair opens one UDP socket and one TCP socket at the same port.
func openPair(t testing.TB) socketSet {
	t.Helper()
	sock, err := open("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range sock.udp[1:] {
		_ = c.Close()
	}
	return sock
}

func mustAddr(s string) netip.Addr { return netip.MustParseAddr(s) }

// flush waits until the listener has handled all messages so far.
func (s *fixture) flush(t testing.TB) {
	t.Helper()
	done := make(chan struct{})
	s.addr.Unchecked[any]().Tell(hook(func(*dnsActor) { close(done) }))
	select {
	case <-done:
	case <-time.After(30 * time.Second):
		t.Fatal("the listener is stuck")
	}
}

// countMetrics records the metrics until the test ends. It returns a function that
// returns how often a metric was counted or measured.
func countMetrics(t testing.TB) func(name string) int {
	t.Helper()
	sink := metrics.NewInmemSink(time.Hour, 2*time.Hour)
	cfg := metrics.DefaultConfig("")
	cfg.EnableHostname, cfg.EnableRuntimeMetrics = false, false
	if _, err := metrics.NewGlobal(cfg, sink); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = metrics.NewGlobal(cfg, &metrics.BlackholeSink{}) })
	return func(name string) (n int) {
		for _, interval := range sink.Data() {
			interval.RLock()
			for key, c := range interval.Counters {
				if key == name || strings.HasPrefix(key, name+";") {
					n += c.Count
				}
			}
			for key, c := range interval.Samples {
				if key == name || strings.HasPrefix(key, name+";") {
					n += c.Count
				}
			}
			interval.RUnlock()
		}
		return n
	}
}
