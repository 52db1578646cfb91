package dns

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/messages"
)

// fakeRecursor is a recursor that the test controls.
type fakeRecursor struct {
	addr    string
	queries atomic.Int64
	last    atomic.Pointer[dns.Msg] // the last query
}

// newFakeRecursor starts a recursor. answer completes each reply; if it returns nil,
// there is no reply. A reply that is marked as truncated is whole over TCP, and empty over
// UDP.
func newFakeRecursor(t testing.TB, answer func(m *dns.Msg) *dns.Msg) *fakeRecursor {
	t.Helper()
	sock := openPair(t)
	o := &fakeRecursor{addr: sock.addr().String()}
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, req *dns.Msg) {
		o.queries.Add(1)
		o.last.Store(req)
		m := new(dns.Msg).SetReply(req)
		m.RecursionAvailable = true
		if m = answer(m); m != nil {
			if m.Truncated && w.RemoteAddr().Network() == "tcp" {
				m.Truncated = false
			} else if m.Truncated {
				m.Answer = nil
			}
			_ = w.WriteMsg(m)
		}
	})
	for _, srv := range []*dns.Server{{PacketConn: sock.udp[0], Handler: handler}, {Listener: sock.tcp, Handler: handler}} {
		started, ended := make(chan struct{}), make(chan struct{})
		srv.NotifyStartedFunc = func() { close(started) }
		go func() { defer close(ended); _ = srv.ActivateAndServe() }()
		<-started
		t.Cleanup(func() { _ = srv.Shutdown(); <-ended })
	}
	return o
}

// answerAddress returns a function that answers A questions with one address.
func answerAddress(address string) func(*dns.Msg) *dns.Msg {
	return func(m *dns.Msg) *dns.Msg {
		m.Answer = []dns.RR{addressRecord(m.Question[0].Name, mustAddr(address), 60)}
		return m
	}
}

func answerCode(rcode int) func(*dns.Msg) *dns.Msg {
	return func(m *dns.Msg) *dns.Msg { m.Rcode = rcode; return m }
}

func noAnswer(*dns.Msg) *dns.Msg { return nil }

// loseFirst returns a function that does not answer the first n queries.
func loseFirst(n int64, answer func(*dns.Msg) *dns.Msg) func(*dns.Msg) *dns.Msg {
	var heard atomic.Int64
	return func(m *dns.Msg) *dns.Msg {
		if heard.Add(1) <= n {
			return nil
		}
		return answer(m)
	}
}

func TestRecursors(t *testing.T) {
	long := func(m *dns.Msg) *dns.Msg {
		for i := range 100 {
			m.Answer = append(m.Answer, addressRecord(m.Question[0].Name, mustAddr(fmt.Sprintf("192.0.2.%d", i)), 60))
		}
		return m
	}
	for _, tc := range []struct {
		name      string
		recursors []func(*dns.Msg) *dns.Msg
		options   askOptions
		want      string
		queries   []int64
	}{
		{name: "answer", recursors: []func(*dns.Msg) *dns.Msg{answerAddress("192.0.2.1")}, want: "NOERROR ra | Example.com. 60 IN A 192.0.2.1", queries: []int64{1}},
		{name: "over_tcp", recursors: []func(*dns.Msg) *dns.Msg{answerAddress("192.0.2.1")}, options: askOptions{tcp: true}, want: "NOERROR ra | Example.com. 60 IN A 192.0.2.1", queries: []int64{1}},
		{name: "first_that_answers", recursors: []func(*dns.Msg) *dns.Msg{answerAddress("192.0.2.1"), answerAddress("192.0.2.2")}, want: "NOERROR ra | Example.com. 60 IN A 192.0.2.1", queries: []int64{1, 0}},
		{name: "next_after_failure", recursors: []func(*dns.Msg) *dns.Msg{answerCode(dns.RcodeServerFailure), answerCode(dns.RcodeRefused), answerAddress("192.0.2.2")}, want: "NOERROR ra | Example.com. 60 IN A 192.0.2.2", queries: []int64{1, 1, 1}},
		{name: "no_such_name_is_an_answer", recursors: []func(*dns.Msg) *dns.Msg{answerCode(dns.RcodeNameError), answerAddress("192.0.2.2")}, want: "NXDOMAIN ra", queries: []int64{1, 0}},
		{name: "truncated_is_an_answer", recursors: []func(*dns.Msg) *dns.Msg{func(m *dns.Msg) *dns.Msg { m.Truncated = true; return m }}, want: "NOERROR tc ra", queries: []int64{1}},
		{name: "other_question", recursors: []func(*dns.Msg) *dns.Msg{func(m *dns.Msg) *dns.Msg { m.Question[0].Name = "evil.com."; return m }, answerAddress("192.0.2.2")}, want: "NOERROR ra | Example.com. 60 IN A 192.0.2.2", queries: []int64{1, 1}},
		{name: "answer_that_cannot_be_read", recursors: []func(*dns.Msg) *dns.Msg{long, answerAddress("192.0.2.2")}, want: "NOERROR ra | Example.com. 60 IN A 192.0.2.2", queries: []int64{1, 1}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var recursors []*fakeRecursor
			s := newFixture(t, func(cfg *Config) {
				cfg.DNS.RecursorTimeout = 8 * time.Second
				for _, answer := range tc.recursors {
					r := newFakeRecursor(t, answer)
					recursors = append(recursors, r)
					cfg.DNS.Recursors = append(cfg.DNS.Recursors, r.addr)
				}
			}).open(t)
			got := formatAnswer(s.ask(t, tc.options, "Example.com", "A"))
			if want := strings.Split(tc.want, " | "); !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
			for i, r := range recursors {
				if n := r.queries.Load(); n != tc.queries[i] {
					t.Errorf("recursor %d was asked %d times, want %d", i, n, tc.queries[i])
				}
			}
		})
	}
}

// TestWrongAnswerIsNotSilence checks that a recursor that answers another question does
// not count as silent.
func TestWrongAnswerIsNotSilence(t *testing.T) {
	first := newFakeRecursor(t, func(m *dns.Msg) *dns.Msg {
		if m.Question[0].Name == "odd.example.com." {
			m.Question[0].Name = "evil.com."
			return m
		}
		return answerAddress("192.0.2.1")(m)
	})
	second := newFakeRecursor(t, answerAddress("192.0.2.2"))
	s := newFixture(t, func(cfg *Config) {
		cfg.DNS.Recursors, cfg.DNS.RecursorTimeout = []string{first.addr, second.addr}, 8*time.Second
	}).open(t)
	s.checkAnswers(t, []answerCase{
		{"nonsense", "odd.example.com A", "NOERROR ra | odd.example.com. 60 IN A 192.0.2.2"},
		{"sense", "example.com A", "NOERROR ra | example.com. 60 IN A 192.0.2.1"},
	})
}

// TestRecursorUnreachable has a recursor at a port where no server listens.
func TestRecursorUnreachable(t *testing.T) {
	sock, err := open("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	gone := sock.addr().String()
	sock.close()
	o := newFakeRecursor(t, answerAddress("192.0.2.2"))
	s := newFixture(t, func(cfg *Config) { cfg.DNS.Recursors = []string{gone, o.addr} }).open(t)
	for _, h := range []askOptions{{}, {tcp: true}} {
		if got := formatAnswer(s.ask(t, h, "example.com", "A")); !slices.Equal(got, []string{"NOERROR ra", "example.com. 60 IN A 192.0.2.2"}) {
			t.Errorf("got %q", got)
		}
	}
}

// TestRecursedSizes checks that answers of recursors are cut to the size that the client
// accepts.
func TestRecursedSizes(t *testing.T) {
	o := newFakeRecursor(t, func(m *dns.Msg) *dns.Msg {
		for i := range 100 { // more than the client asked for
			m.Answer = append(m.Answer, addressRecord(m.Question[0].Name, mustAddr(fmt.Sprintf("192.0.2.%d", i)), 60))
		}
		m.SetEdns0(4096, false)
		m.Compress = true
		return m
	})
	s := newFixture(t, func(cfg *Config) { cfg.DNS.Recursors, cfg.DNS.DisableCompress = []string{o.addr}, true }).open(t)
	m, length := rawAsk(t, s.address(), "example.com", dns.TypeA, 2000)
	if length > 2000 || !m.Truncated || len(m.Answer) == 0 || m.IsEdns0() == nil {
		t.Errorf("%d bytes, tc %t, %d answers, OPT %v", length, m.Truncated, len(m.Answer), m.IsEdns0())
	}
}

func TestRecursorsAtRandom(t *testing.T) {
	a, b := newFakeRecursor(t, answerAddress("192.0.2.1")), newFakeRecursor(t, answerAddress("192.0.2.2"))
	s := newFixture(t, func(cfg *Config) {
		cfg.DNS.Recursors, cfg.DNS.RecursorStrategy = []string{a.addr, b.addr}, "random"
	}).open(t)
	for range 1000 { // each of the two comes first sooner or later
		s.ask(t, askOptions{}, "example.com", "A")
		if a.queries.Load() > 0 && b.queries.Load() > 0 {
			return
		}
	}
	t.Errorf("asked %d and %d times", a.queries.Load(), b.queries.Load())
}

// TestZoneWithRecursors checks names of the zone while there are recursors.
func TestZoneWithRecursors(t *testing.T) {
	o := newFakeRecursor(t, func(m *dns.Msg) *dns.Msg {
		name := m.Question[0].Name
		switch m.Question[0].Qtype {
		case dns.TypePTR:
			m.Answer = []dns.RR{&dns.PTR{Hdr: header(name, dns.TypePTR, 60), Ptr: "outside.example.com."}}
		case dns.TypeAAAA:
			m.Answer = []dns.RR{addressRecord(name, mustAddr("2001:db8::1"), 60)}
		default:
			m.Answer = []dns.RR{
				&dns.CNAME{Hdr: header(name, dns.TypeCNAME, 60), Target: "real.example.com."},
				addressRecord("real.example.com.", mustAddr("192.0.2.1"), 60),
				&dns.TXT{Hdr: header(name, dns.TypeTXT, 60), Txt: []string{"noise"}},
			}
		}
		return m
	})
	s := newFixture(t, func(cfg *Config) { cfg.DNS.Recursors = []string{o.addr} }).put(t, testCatalog()...)
	for i := range 12 {
		s.put(t, service("ext", "many", i, withAddress(fmt.Sprintf("h%d.example.com", i))))
	}
	s.open(t).checkAnswers(t, []answerCase{
		{"zone", "ext.node.consul A", "NOERROR aa ra | ext.node.consul. 0 IN A 10.1.2.3"},
		{"no_such_name", "nope.node.consul A", "NXDOMAIN aa ra" + negativeSOA},
		{"node_at_a_host_name", "cname.node.consul A", "NOERROR aa ra | cname.node.consul. 0 IN CNAME db.example.com. | db.example.com. 0 IN CNAME real.example.com. | real.example.com. 0 IN A 192.0.2.1"},
		{"service_at_a_host_name", "far.service.consul A", "NOERROR aa ra | db.example.com. 0 IN CNAME real.example.com. | far.service.consul. 0 IN CNAME db.example.com. | real.example.com. 0 IN A 192.0.2.1"},
		{"service_at_a_host_name_six", "far.service.consul AAAA", "NOERROR aa ra | db.example.com. 0 IN AAAA 2001:db8::1 | far.service.consul. 0 IN CNAME db.example.com."},
		{"srv_at_a_host_name", "far.service.consul SRV", "NOERROR aa ra | far.service.consul. 0 IN SRV 1 1 1 db.example.com. | + db.example.com. 0 IN CNAME real.example.com. | + real.example.com. 0 IN A 192.0.2.1"},
		{"ptr_of_a_node", "3.2.1.10.in-addr.arpa PTR", "NOERROR aa ra | 3.2.1.10.in-addr.arpa. 0 IN PTR ext.node.dc1.consul."},
		{"ptr_of_an_unknown_address", "9.9.9.9.in-addr.arpa PTR", "NOERROR ra | 9.9.9.9.in-addr.arpa. 60 IN PTR outside.example.com."},
		{"transfer_is_not_passed_on", "example.com AXFR +tcp", "REFUSED"},
	})
	before := o.queries.Load()
	m := s.ask(t, askOptions{tcp: true}, "many.service.consul", "SRV")
	if n := o.queries.Load() - before; len(m.Answer) != 12 || n != maxExternalNames {
		t.Errorf("%d answers for which recursors were asked %d times, want 12 and %d", len(m.Answer), n, maxExternalNames)
	}
}

// TestTooManyRecursions fills all slots with waiting queries. The next query must be
// refused, while names of the zone are still answered.
func TestTooManyRecursions(t *testing.T) {
	release, received := make(chan struct{}), make(chan struct{}, 10)
	o := newFakeRecursor(t, func(m *dns.Msg) *dns.Msg { received <- struct{}{}; <-release; return m })
	s := newFixture(t, func(cfg *Config) {
		cfg.DNS.Recursors, cfg.DNS.RecursorTimeout = []string{o.addr}, time.Minute
		cfg.Limits.Recursions = 2
	}).put(t, testCatalog()...).open(t)
	done := make(chan *dns.Msg, 2)
	for range 2 {
		go func() { done <- s.ask(t, askOptions{}, "example.com", "A") }()
		<-received
	}
	if m := s.ask(t, askOptions{}, "example.com", "A"); m.Rcode != dns.RcodeServerFailure {
		t.Errorf("the query above the limit is answered with %s", dns.RcodeToString[m.Rcode])
	}
	if m := s.ask(t, askOptions{}, "ext.node.consul", "A"); len(m.Answer) != 1 {
		t.Errorf("a name of the zone is answered with %s", dns.RcodeToString[m.Rcode])
	}
	close(release)
	for range 2 {
		if m := <-done; m.Rcode != dns.RcodeSuccess {
			t.Errorf("a waiting query is answered with %s", dns.RcodeToString[m.Rcode])
		}
	}
}

// TestForwardedOPT checks which parts of an OPT record pass this agent: the DO bit, the
// client's subnet and the reason of an error, but no cookie.
func TestForwardedOPT(t *testing.T) {
	subnet := func(scope uint8) dns.EDNS0 {
		return &dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, SourceScope: scope, Address: mustAddr("192.0.2.0").AsSlice()}
	}
	cookie := &dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: "0123456789abcdef"}
	o := newFakeRecursor(t, func(m *dns.Msg) *dns.Msg {
		answerAddress("192.0.2.1")(m)
		m.SetEdns0(4000, false)
		m.IsEdns0().Option = []dns.EDNS0{cookie, subnet(20), &dns.EDNS0_EDE{InfoCode: dns.ExtendedErrorCodeStaleAnswer}}
		return m
	})
	s := newFixture(t, func(cfg *Config) { cfg.DNS.Recursors = []string{o.addr} }).open(t)
	describe := func(m *dns.Msg) string {
		opt := m.IsEdns0()
		if opt == nil {
			return "none"
		}
		text := fmt.Sprintf("%d do=%t", opt.UDPSize(), opt.Do())
		for _, option := range opt.Option {
			text += " " + option.String()
		}
		return text
	}
	for _, tc := range []struct {
		name        string
		edns        uint16
		do          bool
		asked, told string
	}{
		{"without", 0, false, "none", "none"},
		{"with", 1232, false, "1232 do=false 192.0.2.0/24/0", "1232 do=false 192.0.2.0/24/20 3 (Stale Answer): ()"},
		{"dnssec", 8192, true, "4096 do=true 192.0.2.0/24/0", "8192 do=true 192.0.2.0/24/20 3 (Stale Answer): ()"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m := s.ask(t, askOptions{edns: tc.edns, tweak: func(m *dns.Msg) {
				if opt := m.IsEdns0(); opt != nil {
					opt.SetDo(tc.do)
					opt.Option = []dns.EDNS0{cookie, subnet(0)}
				}
			}}, "example.com", "A")
			if got := describe(o.last.Load()); got != tc.asked || len(o.last.Load().Extra) > 1 {
				t.Errorf("the recursor gets %s, want %s", got, tc.asked)
			}
			if got := describe(m); got != tc.told || len(m.Extra) > 1 {
				t.Errorf("the client gets %s, want %s", got, tc.told)
			}
		})
	}
}

// TestForwardedSignature checks that the signature of a query is not passed on. The key
// that it was made with is not that of the recursor.
func TestForwardedSignature(t *testing.T) {
	req := ednsQuery("example.com.", "A").SetTsig("key.", dns.HmacSHA256, 300, 0)
	if ask := recursorQuery(req); len(ask.Extra) != 1 || ask.IsEdns0() == nil || len(req.Extra) != 2 {
		t.Errorf("the recursor gets %v for %v", ask.Extra, req.Extra)
	}
}

// TestForwardedID checks that recursors get another query ID than the client's, and that
// the client's answer has the client's ID.
func TestForwardedID(t *testing.T) {
	ids := make(chan uint16, 100)
	o := newFakeRecursor(t, func(m *dns.Msg) *dns.Msg { ids <- m.Id; return m })
	s := newFixture(t, func(cfg *Config) { cfg.DNS.Recursors = []string{o.addr} }).open(t)
	for range 3 { // an ID may be the same by chance
		m := s.ask(t, askOptions{tweak: func(m *dns.Msg) { m.Id = 4711 }}, "example.com", "A")
		if m.Id != 4711 {
			t.Fatalf("answered with ID %d", m.Id)
		}
		if <-ids != 4711 {
			return
		}
	}
	t.Error("recursors see the client's ID")
}

// TestReconfigure adds and removes recursors.
func TestReconfigure(t *testing.T) {
	o := newFakeRecursor(t, answerAddress("192.0.2.1"))
	s := newFixture(t, nil).put(t, testCatalog()...).open(t)
	cfg := defaults()
	cfg.Recursors, cfg.NodeTTL = []string{o.addr}, 30*time.Second
	for _, step := range []struct {
		name string
		dns  messages.DNSConfig
		want []string
	}{
		{"before", defaults(), []string{"REFUSED", "NOERROR aa | ext.node.consul. 0 IN A 10.1.2.3"}},
		{"with_recursors", cfg, []string{"NOERROR ra | example.com. 60 IN A 192.0.2.1", "NOERROR aa ra | ext.node.consul. 30 IN A 10.1.2.3"}},
		{"without", defaults(), []string{"REFUSED", "NOERROR aa | ext.node.consul. 0 IN A 10.1.2.3"}},
	} {
		s.addr.Tell(&messages.Reconfigure{DNS: step.dns})
		s.flush(t)
		s.checkAnswers(t, []answerCase{{step.name + "_outside", "example.com A", step.want[0]}, {step.name + "_zone", "ext.node.consul A", step.want[1]}})
	}
}

// dialable reports whether a TCP connection can be opened.
func dialable(at string) bool {
	c, err := net.DialTimeout("tcp", at, 30*time.Second)
	if err != nil {
		return false
	}
	_ = c.Close()
	return true
}

// An agent without a catalog forwards reverse lookups, but never the names in its own domain.
func TestReverseLookupWithoutCatalog(t *testing.T) {
	recursor := newFakeRecursor(t, func(m *dns.Msg) *dns.Msg {
		m.Answer = []dns.RR{&dns.PTR{Hdr: header(m.Question[0].Name, dns.TypePTR, 60), Ptr: "outside.example.com."}}
		return m
	})
	s := newFixture(t, func(cfg *Config) { cfg.DNS.Recursors = []string{recursor.addr} })
	server := s.open(t)
	expect := func(name, want string) {
		t.Helper()
		if got := strings.Join(formatAnswer(server.ask(t, askOptions{}, name, "PTR")), " "); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	expect("1.0.0.10.in-addr.arpa", "PTR outside.example.com.")
	expect("a.node.consul", "SERVFAIL")
	s.put(t, node("a", "10.0.0.1"))
	expect("1.0.0.10.in-addr.arpa", "PTR a.node.dc1.consul.")
}
