package dns

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

const recursed = "NOERROR ra | example.com. 60 IN A 192.0.2.1"

// pipeRecursors is a server whose recursors are connected in memory, so that their timeouts run in virtual time.
type pipeRecursors struct {
	server  *server
	queries []atomic.Int64 // by recursor
	logged  *observer.ObservedLogs
}

// newPipeRecursors takes a function for each recursor, as newFakeRecursor does.
func newPipeRecursors(t *testing.T, answers ...func(*dns.Msg) *dns.Msg) *pipeRecursors {
	t.Helper()
	var addresses []string
	for i := range answers {
		addresses = append(addresses, fmt.Sprint("127.0.0.1:", i+1))
	}
	core, logged := observer.New(zap.WarnLevel)
	p := &pipeRecursors{queries: make([]atomic.Int64, len(answers)), logged: logged}
	p.server = newFixture(t, func(cfg *Config) {
		cfg.Limits.Recursions = 1
		cfg.Logger, cfg.DNS.Recursors, cfg.DNS.RecursorTimeout = zap.New(core), addresses, time.Second
	}).put(t, testCatalog()...).handler(t)
	p.server.recursors.dial = func(_ context.Context, _, address string) (net.Conn, error) {
		i := slices.Index(addresses, address)
		near, far := net.Pipe()
		go serveRecursor(&dns.Conn{Conn: far}, &p.queries[i], answers[i])
		return near, nil
	}
	return p
}

func serveRecursor(conn *dns.Conn, queries *atomic.Int64, answer func(*dns.Msg) *dns.Msg) {
	for {
		req, err := conn.ReadMsg()
		if err != nil {
			return
		}
		queries.Add(1)
		m := new(dns.Msg).SetReply(req)
		m.RecursionAvailable = true
		if m = answer(m); m != nil {
			_ = conn.WriteMsg(m)
		}
	}
}

func (p *pipeRecursors) ask(t *testing.T, name string) *dns.Msg {
	t.Helper()
	w, m := &replyWriter{from: &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}}, new(dns.Msg)
	p.server.ServeDNS(w, new(dns.Msg).SetQuestion(name, dns.TypeA))
	if err := m.Unpack(w.raw); err != nil {
		t.Fatal(err)
	}
	return m
}

// want queries example.com, and checks the response and the total number of packets that each recursor has received.
func (p *pipeRecursors) want(t *testing.T, response string, queries ...int64) {
	t.Helper()
	if got := strings.Join(formatAnswer(p.ask(t, "example.com.")), " | "); got != response {
		t.Errorf("got %q, want %q", got, response)
	}
	for i, want := range queries {
		if n := p.queries[i].Load(); n != want {
			t.Errorf("recursor %d received %d packets, want %d", i, n, want)
		}
	}
}

func TestRecursorTimeouts(t *testing.T) {
	type answers = []func(*dns.Msg) *dns.Msg
	healthy := answerAddress("192.0.2.1")
	for name, tc := range map[string]struct {
		recursors answers
		want      string
		queries   []int64
	}{
		"lost_packet":         {answers{loseFirst(1, healthy)}, recursed, []int64{2}},
		"two_lost_packets":    {answers{loseFirst(2, healthy)}, recursed, []int64{3}},
		"next_after_silence":  {answers{noAnswer, healthy}, recursed, []int64{3, 1}},
		"no_recursor_answers": {answers{answerCode(dns.RcodeServerFailure), noAnswer}, "SERVFAIL ra", []int64{1, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newPipeRecursors(t, tc.recursors...).want(t, tc.want, tc.queries...) })
		})
	}
}

// TestSilentRecursor checks that only one query waits for a silent recursor. The next
// ones do not, not even for a CNAME that leads out of the zone.
func TestSilentRecursor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipeRecursors(t, noAnswer, answerAddress("192.0.2.1"))
		for range 10 {
			p.want(t, recursed, 3)
			if m := p.ask(t, "far.service.consul."); len(m.Answer) != 2 {
				t.Errorf("got %q", formatAnswer(m))
			}
		}
		if n := p.logged.FilterMessageSnippet("is not responding").Len(); n != 1 {
			t.Errorf("%d lines report the silent recursor, want 1", n)
		}
	})
}

// TestOnlyRecursorIsSilent checks that the only recursor is asked by each query, even if
// it has been silent.
func TestOnlyRecursorIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPipeRecursors(t, loseFirst(3, answerAddress("192.0.2.1")))
		p.want(t, "SERVFAIL ra", 3)
		p.want(t, recursed, 4)
	})
}
