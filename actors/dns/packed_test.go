package dns

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/wire"
)

// readerFixture is a reader without a socket.
type readerFixture struct {
	*fixture
	reader *reader
	set    *atomic.Pointer[settings]
}

func newReaderFixture(t testing.TB, tweak func(*Config)) *readerFixture {
	s := newFixture(t, tweak)
	h := s.handler(t)
	return &readerFixture{fixture: s, reader: newReader(h), set: h.settings}
}

// ask sends a query, and reports whether the answer came from the packed cache.
func (d *readerFixture) ask(t testing.TB, req *dns.Msg) (*dns.Msg, bool) {
	t.Helper()
	raw, err := req.Pack()
	if err != nil {
		t.Fatal(err)
	}
	d.reader.fillCache()
	answer := d.reader.answer(raw, netip.Addr{}, time.Now())
	packed := answer != nil
	if !packed {
		w := &replyWriter{}
		d.reader.ServeDNS(w, req)
		answer = w.raw
	}
	m := new(dns.Msg)
	if err := m.Unpack(answer); err != nil {
		t.Fatalf("%v\n% x", err, answer)
	}
	if m.Id != req.Id || m.Question[0] != req.Question[0] {
		t.Fatalf("%d %v answers %d %v", m.Id, m.Question, req.Id, req.Question)
	}
	return m, packed
}

// replyWriter is a response writer that records one answer.
type replyWriter struct {
	dns.ResponseWriter
	from *net.UDPAddr // nil: any address
	raw  []byte
}

func (w *replyWriter) RemoteAddr() net.Addr            { return cmp.Or(w.from, new(net.UDPAddr)) }
func (w *replyWriter) Write(raw []byte) (int, error)   { w.raw = bytes.Clone(raw); return len(raw), nil }
func (w *replyWriter) WriteMsg(m *dns.Msg) (err error) { w.raw, err = m.Pack(); return err }

func ednsQuery(name, qtype string) *dns.Msg {
	return new(dns.Msg).SetQuestion(name, dns.StringToType[qtype]).SetEdns0(4096, false)
}

// TestPackedUntilItChanges changes the catalog and the settings. A packed answer must
// become invalid exactly if it depends on the change.
func TestPackedUntilItChanges(t *testing.T) {
	for _, tc := range []struct {
		name, question, qtype string
		change                func(*readerFixture)
		valid                 bool
	}{
		{"nothing", "web.service.consul.", "A", func(*readerFixture) {}, true},
		{"other_service", "web.service.consul.", "A", func(d *readerFixture) { d.put(t, service("b", "db", 1)) }, true},
		{"other_node", "a.node.consul.", "A", func(d *readerFixture) { d.put(t, node("b", "10.0.0.9")) }, true},
		{"new_instance", "web.service.consul.", "SRV", func(d *readerFixture) { d.put(t, service("b", "web", 81)) }, false},
		{"check", "web.service.consul.", "A", func(d *readerFixture) { d.put(t, check("a", "web-80", "critical")) }, false},
		{"node_check", "web.service.consul.", "A", func(d *readerFixture) { d.put(t, check("a", "", "critical")) }, false},
		{"address_of_its_node", "web.service.consul.", "A", func(d *readerFixture) { d.put(t, node("a", "10.0.0.7")) }, false},
		{"first_instance", "new.service.consul.", "A", func(d *readerFixture) { d.put(t, service("b", "new", 81)) }, false},
		{"its_node", "a.node.consul.", "A", func(d *readerFixture) { d.put(t, node("a", "10.0.0.7")) }, false},
		{"new_node", "c.node.consul.", "A", func(d *readerFixture) { d.put(t, node("c", "10.0.0.7")) }, false},
		{"settings", "a.node.consul.", "A", func(d *readerFixture) { d.set.Store(newSettings(defaults())) }, false},
		{"restored_state", "a.node.consul.", "A", func(d *readerFixture) { d.store.Abandon() }, true}, // it still has the same view
		{"restored_state_and_write", "a.node.consul.", "A", func(d *readerFixture) { d.store.Abandon(); d.put(t, node("b", "10.0.0.9")) }, false},
		{"other_node_for_ptr", "1.0.0.10.in-addr.arpa.", "PTR", func(d *readerFixture) { d.put(t, node("c", "10.0.0.9")) }, true},
		{"its_node_for_ptr", "1.0.0.10.in-addr.arpa.", "PTR", func(d *readerFixture) { d.put(t, node("a", "10.0.0.9")) }, false},
		{"check_for_ptr_of_an_unknown_address", "9.9.9.192.in-addr.arpa.", "PTR", func(d *readerFixture) { d.put(t, check("a", "", "critical")) }, true},
		{"new_node_for_ptr_of_an_unknown_address", "9.9.9.192.in-addr.arpa.", "PTR", func(d *readerFixture) { d.put(t, node("c", "192.9.9.9")) }, false},
		{"new_service_for_ptr_of_an_unknown_address", "9.9.9.192.in-addr.arpa.", "PTR", func(d *readerFixture) { d.put(t, service("b", "db", 90, withAddress("192.9.9.9"))) }, false},
		{"nothing_for_ptr", "1.0.0.10.in-addr.arpa.", "PTR", func(d *readerFixture) {}, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			d := newReaderFixture(t, nil)
			d.put(t, node("a", "10.0.0.1"), service("a", "web", 80), node("b", "10.0.0.2"), service("b", "db", 90))
			req := ednsQuery(tc.question, tc.qtype)
			for range 3 { // an answer with the current time is only valid for a second
				if _, packed := d.ask(t, req); packed {
					break
				}
			}
			now := time.Now().Truncate(time.Second)
			tc.change(d)
			_, packed := d.ask(t, req)
			nextSecond := !time.Now().Truncate(time.Second).Equal(now)
			if packed != tc.valid && (!tc.valid || !nextSecond) {
				t.Errorf("packed %t, want %t", packed, tc.valid)
			}
		})
	}
}

// TestPackedMatchesUncached sends random queries while the catalog changes at random.
// Each packed answer must be the same as that of a listener without a cache.
func TestPackedMatchesUncached(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	d := newReaderFixture(t, nil)
	d.put(t, node("n0", "10.0.0.1"))
	packed := 0
	for range tier.Size(600, 3000) {
		n, s := random.IntN(3), random.IntN(3)
		on, svc := fmt.Sprintf("n%d", n), fmt.Sprintf("s%d", s)
		switch random.IntN(16) {
		case 0:
			d.put(t, node(on, fmt.Sprintf("10.0.%d.%d", n, random.IntN(9))))
		case 1:
			d.put(t, node(on, "10.0.0.1"), service(on, svc, 80+s))
		case 2:
			status := []string{"passing", "warning", "critical"}[random.IntN(3)]
			d.put(t, node(on, "10.0.0.1"), service(on, svc, 80+s), check(on, fmt.Sprintf("%s-%d", svc, 80+s), status))
		default:
			name := []string{svc + ".service.consul.", on + ".node.consul.", "_" + svc + "._tcp.service.dc1.consul.", "nope.consul."}[random.IntN(4)]
			req := ednsQuery(name, []string{"A", "SRV", "ANY"}[random.IntN(3)])
			got, fromCache := d.ask(t, req)
			if fromCache {
				packed++
			}
			uncached := &replyWriter{}
			d.fixture.handler(t).ServeDNS(uncached, req)
			want := new(dns.Msg)
			if err := want.Unpack(uncached.raw); err != nil {
				t.Fatal(err)
			}
			if g, w := formatAnswer(got), formatAnswer(want); !slices.Equal(g, w) {
				t.Fatalf("%s, from the cache: %t:\n%q\nwant\n%q", name, fromCache, g, w)
			}
		}
	}
	if packed < tier.Size(50, 500) {
		t.Errorf("only %d answers were packed", packed)
	}
}

// TestPackedSpelling checks that an answer has the name as the client spelled it,
// although one packed answer serves all spellings.
func TestPackedSpelling(t *testing.T) {
	d := newReaderFixture(t, nil)
	d.put(t, node("a", "10.0.0.1"), service("a", "web", 80))
	for i, name := range []string{"web.service.consul.", "wEB.serVice.CONSUL.", "WEB.SERVICE.CONSUL."} {
		m, packed := d.ask(t, ednsQuery(name, "A"))
		if packed != (i > 0) || len(m.Answer) != 1 || m.Answer[0].Header().Name != name {
			t.Errorf("%s: packed %t, answer %v", name, packed, m.Answer)
		}
	}
}

// TestPackedShuffles checks that every instance comes first about equally often. Half or
// twice the average is more than five standard deviations away.
func TestPackedShuffles(t *testing.T) {
	d := newReaderFixture(t, nil)
	registerMany(t, d.fixture, 20)
	const rounds = 40000
	first := map[string]int{}
	for range rounds {
		m, _ := d.ask(t, ednsQuery("many.service.consul.", "A"))
		if len(m.Answer) != 20 {
			t.Fatalf("%d answers, want 20", len(m.Answer))
		}
		first[m.Answer[0].(*dns.A).A.String()]++
	}
	for at, n := range first {
		if n < rounds/20/2 || n > rounds/20*2 {
			t.Errorf("%s comes first %d times of %d", at, n, rounds)
		}
	}
	if len(first) != 20 {
		t.Errorf("%d of 20 ever come first", len(first))
	}
}

// TestPackedSpreadsBursts checks that the first records of successive responses are independent: two responses at any distance agree
// no more often than by chance.
func TestPackedSpreadsBursts(t *testing.T) {
	for _, weighted := range []bool{false, true} {
		for _, n := range []int{2, 3, 40} {
			d := newReaderFixture(t, func(cfg *Config) { cfg.DNS.ARecordWeights = weighted })
			d.reader.cache = newPackedCache(rand.New(rand.NewPCG(1, 2)).IntN)
			registerMany(t, d.fixture, n)
			first := make([]string, 2000)
			for i := range first {
				m, _ := d.ask(t, ednsQuery("many.service.consul.", "A"))
				first[i] = dns.Field(m.Answer[0], 1)
			}
			for distance := 1; distance <= 40; distance++ {
				same := 0
				for i, address := range first[distance:] {
					if address == first[i] {
						same++
					}
				}
				if same > len(first)/n+150 {
					t.Fatalf("%d instances, weighted %t: %d of %d responses repeat after %d queries", n, weighted, same, len(first), distance)
				}
			}
		}
	}
}

// TestPackedSOAExpires checks that an answer with an SOA record is valid for a second
// only, because the serial is the current time.
func TestPackedSOAExpires(t *testing.T) {
	d := newReaderFixture(t, nil)
	d.put(t, node("a", "10.0.0.1"))
	q := d.reader.server.newQuery(ednsQuery("nope.consul.", "A"), netip.Addr{}, d.set.Load())
	r, duration := d.reader.server.answer(q)
	response := q.cacheable(r, duration)
	checked := response.madeFrom
	if !response.valid(q.view, q.set, q.now, &checked) || response.valid(q.view, q.set, q.now.Add(time.Second), &checked) {
		t.Errorf("an answer with an SOA record is valid until %v, now is %v", response.expires, q.now)
	}
}

// TestAnotherTokenEndsAnswers gives the agent another token for DNS. That is no write to the state,
// but the cached answers are those for the rights of the old token.
func TestAnotherTokenEndsAnswers(t *testing.T) {
	d := newReaderFixture(t, nil)
	d.put(t, node("a", "10.0.0.1"))
	replaced := make(chan struct{})
	q := d.reader.server.newQuery(ednsQuery("a.node.consul.", "A"), netip.Addr{}, d.set.Load())
	q.deps.on(&acl.Grant{Rights: acl.Everything, Replaced: replaced})
	r, duration := d.reader.server.answer(q)
	response := q.cacheable(r, duration)
	checked := response.madeFrom
	before := response.valid(q.view, q.set, q.now, &checked)
	close(replaced)
	if !before || response.valid(q.view, q.set, q.now, &checked) {
		t.Errorf("valid before: %t, and after another token", before)
	}
}

// TestPackedIsBounded sends queries for many names and for large answers, and checks the
// limits of both caches.
func TestPackedIsBounded(t *testing.T) {
	d := newReaderFixture(t, nil)
	packed, responses := d.reader.cache, d.reader.server.responses
	packed.maxSize, responses.maxSize = 200_000, 200_000
	registerMany(t, d.fixture, 100)
	for i := range 1000 {
		d.ask(t, ednsQuery(fmt.Sprintf("%s-%d.nope.consul.", bytes.Repeat([]byte("x"), 50), i), "A"))
		d.ask(t, ednsQuery("many.service.consul.", []string{"A", "SRV"}[i%2]))
	}
	d.reader.fillCache()
	sum := 0
	for _, entry := range packed.entries {
		sum += entry.size
	}
	if sum != packed.size || sum > packed.maxSize || sum == 0 {
		t.Errorf("%d bytes are in the packed cache, counted as %d, want at most %d", sum, packed.size, packed.maxSize)
	}
	sum = 0
	for _, entry := range responses.entries {
		sum += entry.size
	}
	if sum != responses.size || sum > responses.maxSize || sum == 0 {
		t.Errorf("%d bytes are in the response cache, counted as %d, want at most %d", sum, responses.size, responses.maxSize)
	}
}

// TestMemorySize sends many queries of one kind. The heap must not grow by much more than
// the caches have counted, and the caches must respect their limits.
func TestMemorySize(t *testing.T) {
	tier.Long(t)
	heap := func() int {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	for _, tc := range []struct {
		name string
		req  func(i int) *dns.Msg
	}{
		{"no_such_name", func(i int) *dns.Msg { return ednsQuery(fmt.Sprintf("n%d.service.consul.", i), "A") }},
		{"no_such_name_of_another_kind", func(i int) *dns.Msg { return ednsQuery(fmt.Sprintf("%063d.nope.node.consul.", i), "SRV") }},
		{"node", func(i int) *dns.Msg {
			return ednsQuery(fmt.Sprintf("node-%04d.node.consul.", i%2000), []string{"A", "ANY", "TXT"}[i%3])
		}},
		{"service", func(i int) *dns.Msg { return ednsQuery(fmt.Sprintf("t%d.many.service.consul.", i%200), "SRV") }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			d := newReaderFixture(t, nil)
			registerMany(t, d.fixture, 2000, "rack", "r1")
			var all []*wire.RegisterRequest
			for i := range 2000 {
				all = append(all, service(fmt.Sprintf("node-%04d", i), "many", 8000, withTags(fmt.Sprintf("t%d", i%200))))
			}
			d.put(t, all...)
			before := heap()
			for i := range 20_000 {
				d.ask(t, tc.req(i))
			}
			d.reader.fillCache()
			grown, counted := heap()-before, d.reader.cache.size+d.reader.server.responses.size
			if limit := d.reader.cache.maxSize + d.reader.server.responses.maxSize; counted > limit || grown > counted*5/4+1<<20 {
				t.Errorf("the heap has grown by %d KiB, counted are %d KiB, the most is %d KiB", grown>>10, counted>>10, limit>>10)
			}
			t.Logf("the heap has grown by %d KiB, counted are %d KiB, with %d packed answers and %d responses", grown>>10, counted>>10, len(d.reader.cache.entries), len(d.reader.server.responses.entries))
			runtime.KeepAlive(d)
		})
	}
}

// TestNotPacked has queries whose answers must not come from the packed cache.
func TestNotPacked(t *testing.T) {
	d := newReaderFixture(t, nil)
	for i := range 2 {
		name := fmt.Sprintf("h%d", i)
		d.put(t, node(name, fmt.Sprintf("host%d.example.com", i)), service(name, "names", 80))
	}
	subnet := ednsQuery("h0.node.consul.", "A")
	subnet.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: mustAddr("192.0.2.0").AsSlice()}}
	for name, req := range map[string]*dns.Msg{
		"with_options":         subnet,
		"random_cname":         ednsQuery("names.service.consul.", "A"),
		"for_recursors":        ednsQuery("example.com.", "A"),
		"other_opcode":         {MsgHdr: dns.MsgHdr{Opcode: dns.OpcodeNotify}, Question: ednsQuery("h0.node.consul.", "A").Question},
		"other_class":          {Question: []dns.Question{{Name: "h0.node.consul.", Qtype: dns.TypeA, Qclass: dns.ClassCHAOS}}},
		"unknown_edns_version": withBadVersion(ednsQuery("h0.node.consul.", "A")),
	} {
		for range 3 {
			if _, ready := d.ask(t, req); ready {
				t.Errorf("%s is answered from the packed cache", name)
			}
		}
	}
}

func withBadVersion(m *dns.Msg) *dns.Msg { m.IsEdns0().SetVersion(1); return m }

// FuzzPacked checks that a packed answer is the same as the answer of the miekg/dns
// handler.
func FuzzPacked(f *testing.F) {
	for _, m := range []*dns.Msg{
		ednsQuery("web.service.consul.", "A"), ednsQuery("nope.consul.", "SRV"), new(dns.Msg).SetQuestion("a.node.consul.", dns.TypeANY),
		ednsQuery("_web._tcp.service.dc1.CONSUL.", "SRV"), ednsQuery("1.0.0.10.in-addr.arpa.", "PTR"), new(dns.Msg).SetQuestion("consul.", dns.TypeNS),
		new(dns.Msg).SetQuestion("0a000001.addr.consul.", dns.TypeA), new(dns.Msg).SetQuestion("example.com.", dns.TypeA), withBadVersion(ednsQuery("web.service.consul.", "A")),
	} {
		raw, err := m.Pack()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(raw)
	}
	d := newReaderFixture(f, nil)
	d.put(f, node("a", "10.0.0.1"), service("a", "web", 80, func(s *wire.NodeService) { s.Tags = []string{"x"} }))
	f.Fuzz(func(t *testing.T, raw []byte) {
		d.reader.fillCache() // answers of the last run
		d.reader.cache = newPackedCache(rand.IntN)
		req := new(dns.Msg)
		readable := req.Unpack(raw) == nil
		begun := time.Now()
		var handled []byte // the answer of the handler
		for range 2 {
			d.reader.fillCache()
			answer := d.reader.answer(raw, netip.Addr{}, time.Now())
			if answer != nil {
				m := new(dns.Msg)
				if err := m.Unpack(answer); err != nil || !m.Response || !bytes.Equal(answer[:2], raw[:2]) {
					t.Fatalf("% x is answered with % x: %v", raw, answer, err)
				}
				if !bytes.Equal(answer, handled) && time.Now().Unix() == begun.Unix() { // the SOA serial is the time
					t.Fatalf("% x is answered with\n% x, want\n% x", raw, answer, handled)
				}
			}
			if !readable {
				return
			}
			w := &replyWriter{}
			d.reader.ServeDNS(w, req.Copy())
			handled = w.raw
		}
	})
}

// TestPTRCounted checks that PTR questions are counted, whether there is an answer or
// not.
func TestPTRCounted(t *testing.T) {
	count := countMetrics(t)
	s := newFixture(t, nil).put(t, node("a", "10.0.0.1"))
	h := s.handler(t)
	for i, name := range []string{"1.0.0.10.in-addr.arpa.", "9.0.0.10.in-addr.arpa.", "9.0.0.10.in-addr.arpa."} {
		h.ServeDNS(&replyWriter{}, ednsQuery(name, "PTR"))
		if n := count("dns.ptr_query"); n != i+1 {
			t.Errorf("%d questions are counted after %s, want %d", n, name, i+1)
		}
	}
}
