package dns

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// respondWithEDNS returns the response as a client with that UDP size decodes it.
func respondWithEDNS(t testing.TB, h *server, name, qtype string, size uint16) *dns.Msg {
	t.Helper()
	req := new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.StringToType[qtype])
	if size > 0 {
		req.SetEdns0(size, false)
	}
	m, _ := h.respond(req, false, mustAddr("127.0.0.1"), nil)
	raw, err := m.Pack()
	if err != nil || len(raw) > max(int(size), minUDPSize) {
		t.Fatalf("%s %s: %d bytes for a client that accepts %d: %v", name, qtype, len(raw), size, err)
	}
	decoded := new(dns.Msg)
	if err := decoded.Unpack(raw); err != nil {
		t.Fatal(err)
	}
	return decoded
}

func TestReasons(t *testing.T) {
	maintenance := check("b", "cart-1", "critical")
	maintenance.Check.CheckID = wire.ServiceMaintPrefix + "cart-1"
	s := newFixture(t, func(cfg *Config) {
		cfg.Remote, cfg.Limits, cfg.DNS.MultipleTags = new(fakeDatacenter).catalog(), DefaultLimits(), true
	}).put(t,
		node("a", "10.0.0.1"), node("b", "10.0.0.2"), node("c", "10.0.0.3"),
		service("a", "shop", 1, withTags("v1")), service("b", "shop", 1, withTags("v0")), check("b", "shop-1", "critical"),
		service("a", "db", 1), service("b", "db", 1), service("c", "db", 1),
		check("a", "db-1", "critical"), check("b", "db-1", "critical"), check("c", "db-1", "critical"),
		service("a", "cart", 1), check("a", "cart-1", "critical"), service("b", "cart", 1), maintenance, service("a", "my.app", 1))
	h := s.handler(t)
	for question, want := range map[string]string{
		"shop.service.consul A":                     "NOERROR",
		"shpo.service.consul A":                     "NXDOMAIN no service named shpo",
		"db.service.consul A":                       "NXDOMAIN all 3 instances are critical",
		"cart.service.consul A":                     "NXDOMAIN all 2 instances are critical or in maintenance",
		"v2.shop.service.consul A":                  "NXDOMAIN no instance has the tag v2",
		"v0.shop.service.consul A":                  "NXDOMAIN the only instance with the tag v0 is critical",
		"shop.service.v0.tag.v1.tag.consul A":       "NXDOMAIN no instance has the tags v0 and v1",
		"my.app.service.consul A":                   "NXDOMAIN no service named app; my is read as a tag",
		"shop.service.admin.port.consul SRV":        "NXDOMAIN no healthy instance has the port admin",
		"shop.service.consul AAAA":                  "NOERROR the name has no AAAA records",
		"_shop._tcp.consul A":                       "NOERROR a name with underscores has only SRV records",
		"shop.service.dc9.consul A":                 "NXDOMAIN no datacenter named dc9",
		"shop.service.dc2.consul A":                 "NXDOMAIN no service named shop in dc2",
		"v2.web.service.dc2.consul A":               "NXDOMAIN no instance has the tag v2",
		"shop.service.west.peer.consul A":           "NXDOMAIN no service named shop at the peer west",
		"shop.servce.consul A":                      "NXDOMAIN the name has no known form, such as NAME.service or NAME.node",
		"shop.connect.consul A":                     "NXDOMAIN no proxy for a service named shop",
		"shop.virtual.consul A":                     "NOERROR no virtual IP for a service named shop",
		"d.node.consul A":                           "NXDOMAIN no node named d",
		"q.query.consul A":                          "NXDOMAIN no prepared query named q",
		"9.0.0.10.in-addr.arpa PTR":                 "NXDOMAIN the catalog has no name for this address",
		`\027[2j\255.service.consul A`:              `NXDOMAIN no service named "\x1b[2j\xff"`,
		"example.com A":                             "REFUSED the name is outside the agent's domain, and the agent has no recursors",
		"consul AXFR":                               "NOTIMP zone transfers are not supported",
		"shop.service.v1.tag.admin.port.consul SRV": "NXDOMAIN no healthy instance with the tag v1 has the port admin",
	} {
		name, qtype, _ := strings.Cut(question, " ")
		m := respondWithEDNS(t, h, name, qtype, 1232)
		if got := strings.TrimSpace(dns.RcodeToString[m.Rcode] + " " + reasonIn(m)); got != want {
			t.Errorf("%s: %q, want %q", question, got, want)
		}
		if plain := respondWithEDNS(t, h, name, qtype, 0); plain.IsEdns0() != nil || !slices.Equal(formatAnswer(plain), formatAnswer(m)) {
			t.Errorf("%s without EDNS: %v, want the same records and no OPT record", question, plain)
		}
	}
}

// TestFailureReasonsQuoteNoError checks that DNS clients do not learn the servers' addresses from an error.
func TestFailureReasonsQuoteNoError(t *testing.T) {
	failure := errors.New("dial tcp 10.9.9.9:8300")
	for want, tweak := range map[string]func(*Config){
		"the request to the servers in dc2 has failed": func(cfg *Config) { cfg.Remote, cfg.Limits = (&fakeDatacenter{err: failure}).catalog(), DefaultLimits() },
		noToken.text: func(cfg *Config) { cfg.Rights = func() acl.Rights { return &acl.Unresolved{Err: failure} } },
	} {
		h := newFixture(t, tweak).put(t, node("a", "10.0.0.1")).handler(t)
		if m := respondWithEDNS(t, h, "web.service.dc2.consul", "A", 1232); m.Rcode != dns.RcodeServerFailure || reasonIn(m) != want {
			t.Errorf("got %v, want SERVFAIL with %q", m, want)
		}
	}
}

// TestReasonDisplacesNothing uses ever longer names, until the reason no longer fits beside the SOA record.
func TestReasonDisplacesNothing(t *testing.T) {
	h := newFixture(t, nil).put(t, node("a", "10.0.0.1")).handler(t)
	withReason := map[bool]int{}
	for n := 1; n <= 60; n++ {
		label := strings.Repeat(`\255`, n)
		name := label + "." + label + "." + label + ".service.consul"
		m := respondWithEDNS(t, h, name, "A", 512)
		if want := formatAnswer(respondWithEDNS(t, h, name, "A", 0)); !slices.Equal(formatAnswer(m), want) {
			t.Fatalf("%d: %q, want %q", n, formatAnswer(m), want)
		}
		withReason[reasonIn(m) != ""]++
	}
	if len(withReason) != 2 {
		t.Errorf("responses by whether they have a reason: %v, want both kinds", withReason)
	}
}

// keepingCore accepts debug lines at every level, as an agent's log does for its recent lines.
type keepingCore struct {
	zapcore.Core
	level zap.AtomicLevel
}

func (c keepingCore) Heard(l zapcore.Level) bool { return c.level.Enabled(l) }

func TestQueriesAreLogged(t *testing.T) {
	level := zap.NewAtomicLevelAt(zap.InfoLevel)
	core, logged := observer.New(zap.DebugLevel)
	s := newFixture(t, func(cfg *Config) { cfg.Logger = zap.New(keepingCore{core, level}) }).put(t, node("a", "10.0.0.1"))
	h := s.handler(t)
	r := newReader(h)
	req := new(dns.Msg).SetQuestion("a.node.consul.", dns.TypeA)
	raw, _ := req.Pack()
	missing, _ := new(dns.Msg).SetQuestion("shpo.service.consul.", dns.TypeSRV).SetEdns0(1232, false).Pack()
	client := mustAddr("127.0.0.1")
	_, cached := h.respond(req, false, client, nil)
	r.cache.put(req, routeLocal, cached)
	queries := func() (lines []string) {
		if _, err := h.answerMessage(missing, client, true); err != nil || r.answer(raw, client, h.newQuery(req, client, h.currentSettings()).now) == nil {
			t.Fatalf("no packed response, or %v", err)
		}
		for _, entry := range logged.TakeAll() {
			f := entry.ContextMap()
			lines = append(lines, fmt.Sprintln(entry.Level, f["question"], f["client"], f["network"], f["rcode"], f["answers"], f["reason"]))
		}
		return lines
	}
	if lines := queries(); lines != nil {
		t.Errorf("logged %q at the info level", lines)
	}
	level.SetLevel(zap.DebugLevel)
	want := []string{"debug shpo.service.consul. SRV 127.0.0.1 tcp NXDOMAIN 0 no service named shpo\n", "debug a.node.consul. A 127.0.0.1 udp NOERROR 1 <nil>\n"}
	if lines := queries(); !slices.Equal(lines, want) {
		t.Errorf("logged %q, want %q", lines, want)
	}
}

// BenchmarkNoAnswer measures responses with a reason, both from the response cache and for names that are always new.
func BenchmarkNoAnswer(b *testing.B) {
	s := newFixture(b, nil)
	registerMany(b, s, 20)
	h := s.handler(b)
	for kind, format := range map[string]string{"cached": "none%.0s.service.consul.", "service": "s%s.service.consul.", "tag": "t%s.many.service.consul."} {
		b.Run(kind, func(b *testing.B) {
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				req := new(dns.Msg).SetQuestion(fmt.Sprintf(format, fmt.Sprint(i)), dns.TypeA).SetEdns0(1232, false)
				m, _ := h.respond(req, false, netip.Addr{}, nil)
				if _, err := m.Pack(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
