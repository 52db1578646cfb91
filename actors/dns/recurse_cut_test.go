package dns

import (
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// TestRecursorCutsResponse uses a recursor that cuts its UDP responses after each possible byte.
func TestRecursorCutsResponse(t *testing.T) {
	sock := openPair(t)
	defer sock.close()
	s := newFixture(t, func(cfg *Config) {
		cfg.DNS.Recursors, cfg.DNS.RecursorTimeout = []string{sock.addr().String()}, time.Minute
	}).open(t)
	exchange := func(size int, change func(*dns.Msg)) []string {
		done := make(chan struct{})
		defer func() { <-done }()
		go func() {
			defer close(done)
			packet, req := make([]byte, minUDPSize), new(dns.Msg)
			n, from, err := sock.udp[0].ReadFrom(packet)
			if err != nil || req.Unpack(packet[:n]) != nil {
				t.Errorf("the recursor has received %q: %v", packet[:n], err)
				return
			}
			m := answerAddress("192.0.2.1")(new(dns.Msg).SetReply(req))
			m.RecursionAvailable, m.Truncated = true, true
			change(m)
			raw, _ := m.Pack()
			_, _ = sock.udp[0].WriteTo(raw[:size], from)
		}()
		return formatAnswer(s.ask(t, askOptions{}, "example.com", "A"))
	}
	const whole = headerSize + 17 + 27 // with the question and one record
	for size := headerSize; size < whole; size++ {
		if got := exchange(size, func(*dns.Msg) {}); !slices.Equal(got, []string{"NOERROR tc ra"}) {
			t.Errorf("cut after %d bytes: %q", size, got)
		}
	}
	for name, change := range map[string]func(*dns.Msg){
		"without TC":     func(m *dns.Msg) { m.Truncated = false },
		"a different ID": func(m *dns.Msg) { m.Id++ },
	} {
		if got := exchange(whole-1, change); !slices.Equal(got, []string{"SERVFAIL ra"}) {
			t.Errorf("%s: %q", name, got)
		}
	}
}
