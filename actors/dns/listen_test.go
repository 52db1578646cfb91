package dns

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/miekg/dns"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
)

// TestPortTaken checks that a start on a port in use fails, with an error that says what
// to do.
func TestPortTaken(t *testing.T) {
	taken, err := open("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.close()
	at := taken.addr().String()
	for _, tc := range []struct {
		name string
		free io.Closer
		want string
	}{
		{"both", io.NopCloser(nil), "over TCP"},
		{"udp", taken.tcp, "over UDP"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			_ = tc.free.Close()
			s := newFixture(t, func(cfg *Config) { cfg.Addrs = []string{"127.0.0.1:0", at} })
			s.sys = actortest.System(t)
			s.start(t, New(s.cfg))
			failed := actortest.Next[*messages.StartFailed](t, s.parent)
			for _, want := range []string{at, tc.want, "address already in use", "ports.dns", "-dns-port"} {
				if !strings.Contains(failed.Err.Error(), want) {
					t.Errorf("%q lacks %q", failed.Err, want)
				}
			}
		})
	}
}

func TestCannotListen(t *testing.T) {
	for _, tc := range []struct{ name, addr, want string }{
		{"address_of_another_machine", "192.0.2.1:0", "this machine does not have that address"},
		{"no_port", "127.0.0.1", "the port in ports.dns"},
		{"no_address", "nonsense:::1", "IP addresses in addresses.dns"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if _, err := open(tc.addr); err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %v, want %q", err, tc.want)
			}
		})
	}
	for errno, want := range map[error]string{syscall.EACCES: "require privileges", syscall.EINVAL: "set ports.dns"} {
		if err := cannotListen("UDP", "127.0.0.1:53", errno); !errors.Is(err, errno) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestNoAddresses(t *testing.T) {
	s := newFixture(t, func(cfg *Config) { cfg.Addrs = nil }).open(t)
	if n := len(*s.bound.Load()); n != 0 {
		t.Errorf("bound to %d addresses", n)
	}
}

func TestManyAddresses(t *testing.T) {
	for _, ip := range []string{"127.0.0.1", "::1"} {
		t.Run(ip, func(t *testing.T) {
			agenttest.RequireLoopback(t, ip)
			addrs := []string{agenttest.FreeAddr(t).String(), net.JoinHostPort(ip, "0")}
			s := newFixture(t, func(cfg *Config) { cfg.Addrs = addrs }).put(t, testCatalog()...).open(t)
			for _, at := range *s.bound.Load() {
				for _, h := range []askOptions{{}, {tcp: true}} {
					if m := exchangeWith(t, at.String(), h, "ext.node.consul", "A"); len(m.Answer) != 1 {
						t.Errorf("%s, tcp %t: %s", at, h.tcp, dns.RcodeToString[m.Rcode])
					}
				}
			}
		})
	}
}

// TestRestart makes the actor fail, with a panic and by closing a socket. The actor must
// return to the same port, with the settings of the last Reconfigure.
func TestRestart(t *testing.T) {
	s := newFixture(t, nil).put(t, testCatalog()...).open(t)
	before := s.address()
	cfg := defaults()
	cfg.NodeTTL = 7 * time.Second
	s.addr.Tell(&messages.Reconfigure{DNS: cfg})
	for name, crash := range map[string]hook{
		"panic":      func(*dnsActor) { panic("panic of the test") },
		"udp_closed": func(a *dnsActor) { _ = a.server.sockets[0].udp[0].Close() },
		"tcp_closed": func(a *dnsActor) { _ = a.server.sockets[0].tcp.Close() },
	} {
		s.addr.Unchecked[any]().Tell(crash)
		actortest.AwaitReady(t, s.parent)
		if s.address() != before {
			t.Fatalf("%s: listening at %s, want %s", name, s.address(), before)
		}
		s.checkAnswers(t, []answerCase{
			{name + "_over_udp", "ext.node.consul A", "NOERROR aa | ext.node.consul. 7 IN A 10.1.2.3"},
			{name + "_over_tcp", "ext.node.consul A +tcp", "NOERROR aa | ext.node.consul. 7 IN A 10.1.2.3"},
		})
	}
}

// returning produces an actor that has been restarted and has had these ports before.
func (s *fixture) returning(retry listener.Retry, bound ...netip.AddrPort) actor.Producer {
	produce := New(s.cfg)
	return func() actor.Actor {
		a := produce().(*dnsActor)
		a.persistent.bound, a.retry = bound, retry
		return a
	}
}

// TestRebind restarts the actor while its port is in use, and checks that it retries
// until the port is free.
func TestRebind(t *testing.T) {
	core, logged := observer.New(zap.WarnLevel)
	s := newFixture(t, func(cfg *Config) { cfg.Logger = zap.New(core) }).put(t, testCatalog()...)
	taken, err := open("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.sys = actortest.System(t)
	s.start(t, s.returning(listener.AfterRestart(), taken.addr()))
	s.flush(t)
	if logged.FilterMessage("an address is still in use; retrying").Len() == 0 {
		t.Error("no log line says that the port is taken")
	}
	taken.close()
	actortest.AwaitReady(t, s.parent)
	s.checkAnswers(t, []answerCase{{"answers", "ext.node.consul A", "NOERROR aa | ext.node.consul. 0 IN A 10.1.2.3"}})
}

func TestRebindGivesUp(t *testing.T) {
	s := newFixture(t, nil)
	taken, err := open("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.close()
	s.sys = actortest.System(t)
	s.start(t, s.returning(listener.Retry{}, taken.addr()))
	actortest.Next[*messages.StartFailed](t, s.parent)
}

// TestStop checks that the port is free after the actor has stopped.
func TestStop(t *testing.T) {
	s := newFixture(t, nil).open(t)
	if err := s.sys.Root.StopFuture(s.addr.PID()).Wait(); err != nil {
		t.Fatal(err)
	}
	sock, err := open(s.address())
	if err != nil {
		t.Fatal(err)
	}
	sock.close()
}

// TestDrain drains the listener while a query waits for a recursor.
func TestDrain(t *testing.T) {
	for _, tc := range []struct {
		name    string
		answer  bool // whether the recursor answers in time
		budget  time.Duration
		note    string
		wantErr bool
	}{
		{"in_time", true, time.Minute, "completed 1 queries in flight", false},
		{"too_late", false, time.Millisecond, "completed 0 queries in flight", true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			received, release := make(chan struct{}, 1), make(chan struct{})
			o := newFakeRecursor(t, func(m *dns.Msg) *dns.Msg { received <- struct{}{}; <-release; return m })
			s := newFixture(t, func(cfg *Config) {
				cfg.DNS.Recursors, cfg.DNS.RecursorTimeout = []string{o.addr}, time.Minute
			}).open(t)
			client, err := dns.Dial("udp", s.address())
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			if err := client.WriteMsg(new(dns.Msg).SetQuestion("example.com.", dns.TypeA)); err != nil {
				t.Fatal(err)
			}
			<-received

			leave := actortest.NewProbe(t, s.sys, "leave")
			s.sys.Root.RequestWithCustomSender(s.addr.PID(), &messages.Drain{Step: 4, Budget: tc.budget}, leave.PID())
			for dialable(s.address()) { // until the drain has begun
			}
			if tc.answer {
				close(release)
				if m, err := client.ReadMsg(); err != nil || m.Rcode != dns.RcodeSuccess {
					t.Errorf("the query in flight is answered with %v, %v", m, err)
				}
			} else {
				defer close(release)
			}
			done := actortest.Next[*messages.StepDone](t, leave)
			if done.Step != 4 || done.Note != tc.note || (done.Err != nil) != tc.wantErr {
				t.Errorf("got %+v, want note %q, error %t", done, tc.note, tc.wantErr)
			}
			if _, err := dns.Exchange(new(dns.Msg).SetQuestion("x.consul.", dns.TypeA), s.address()); err == nil {
				t.Error("a query is answered after the drain")
			}
		})
	}
}

// TestShutdownBeforeStart shuts down while one server has not started to listen and another
// one has a query in flight. The TCP port must be closed at once, and not after the query.
func TestShutdownBeforeStart(t *testing.T) {
	pair := openPair(t)
	arrived, release := make(chan struct{}), make(chan struct{})
	busy := &dns.Server{PacketConn: pair.udp[0], Handler: dns.HandlerFunc(func(dns.ResponseWriter, *dns.Msg) {
		close(arrived)
		<-release
	})}
	var running sync.WaitGroup
	defer running.Wait()
	defer close(release)
	running.Go(func() { _ = busy.ActivateAndServe() })
	client, err := dns.Dial("udp", pair.addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.WriteMsg(new(dns.Msg).SetQuestion("example.com.", dns.TypeA)); err != nil {
		t.Fatal(err)
	}
	<-arrived
	s := &server{stopAccepting: func() {}, sockets: []socketSet{pair}, servers: []*dns.Server{busy, {Listener: pair.tcp}}}
	running.Go(func() { s.shutdown(context.Background()) })
	_ = pair.tcp.(*net.TCPListener).SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := pair.tcp.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the port is open while a query is in flight: %v", err)
	}
}

// TestNoListenAfterDrain checks that a drained listener does not listen again, not even
// after a restart.
func TestNoListenAfterDrain(t *testing.T) {
	s := newFixture(t, nil).open(t)
	leave := actortest.NewProbe(t, s.sys, "leave")
	drain := func(step messages.StepID) *messages.StepDone {
		s.sys.Root.RequestWithCustomSender(s.addr.PID(), &messages.Drain{Step: step, Budget: time.Minute}, leave.PID())
		return actortest.Next[*messages.StepDone](t, leave)
	}
	if done := drain(1); done.Err != nil || done.Note != "completed 0 queries in flight" {
		t.Errorf("got %+v", done)
	}
	s.addr.Unchecked[any]().Tell(hook(func(*dnsActor) { panic("panic of the test") }))
	actortest.AwaitReady(t, s.parent)
	if dialable(s.address()) {
		t.Error("the actor listens again")
	}
	if done := drain(2); done.Step != 2 || done.Note != "was not listening" {
		t.Errorf("got %+v", done)
	}
}

// TestPanic checks that a panic only makes the query fail that caused it.
func TestPanic(t *testing.T) {
	core, logged := observer.New(zap.ErrorLevel)
	var s *fixture
	fail := make(chan struct{}, 3)
	s = newFixture(t, func(cfg *Config) {
		cfg.Logger = zap.New(core)
		view := cfg.View
		cfg.View = func() *state.View {
			select {
			case <-fail:
				panic("panic of the test")
			default:
				return view()
			}
		}
	}).put(t, testCatalog()...).open(t)
	fail <- struct{}{}
	s.checkAnswers(t, []answerCase{{"udp_once", "ext.node.consul A +udp", "NOERROR aa | ext.node.consul. 0 IN A 10.1.2.3"}}) // fails in the lookup of packed answers
	fail <- struct{}{}
	fail <- struct{}{}
	s.checkAnswers(t, []answerCase{{"udp", "db.service.consul A +udp", "SERVFAIL"}})
	fail <- struct{}{}
	s.checkAnswers(t, []answerCase{
		{"tcp", "ext.node.consul A +tcp", "SERVFAIL"},
		{"after", "ext.node.consul A", "NOERROR aa | ext.node.consul. 0 IN A 10.1.2.3"},
	})
	lines := logged.All()
	if len(lines) != 1 || lines[0].Message != "the DNS listener panicked on a cached response: panic of the test" || lines[0].ContextMap()["stack"] == nil {
		t.Errorf("the log has %v; want the first of the site's panics, with its stack", lines)
	}
}

// dial opens a connection to the listener.
func (s *fixture) dial(t testing.TB) *dns.Conn {
	t.Helper()
	c, err := dns.DialTimeout("tcp", s.address(), 30*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(30 * time.Second))
	return c
}

// answered sends a query on a connection and reports whether it is answered.
func answered(c *dns.Conn) bool {
	_ = c.WriteMsg(new(dns.Msg).SetQuestion("ext.node.consul.", dns.TypeA))
	m, err := c.ReadMsg()
	return err == nil && len(m.Answer) == 1
}

// TestConns checks that queries may arrive together or in pieces, and that the number of
// queries on a connection is limited.
func TestConns(t *testing.T) {
	s := newFixture(t, func(cfg *Config) { cfg.Limits.TCPQueries = 3 }).put(t, testCatalog()...).open(t)
	c := s.dial(t)
	if !answered(c) {
		t.Fatal("no answer")
	}
	// Queries may arrive together, and split into pieces.
	raw, err := new(dns.Msg).SetQuestion("ext.node.consul.", dns.TypeA).Pack()
	if err != nil {
		t.Fatal(err)
	}
	framed := append([]byte{0, byte(len(raw))}, raw...)
	for _, b := range append(framed, framed...) {
		if _, err := c.Conn.Write([]byte{b}); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		if m, err := c.ReadMsg(); err != nil || len(m.Answer) != 1 {
			t.Errorf("got %v, %v", m, err)
		}
	}
	if answered(c) {
		t.Error("a fourth query is answered, the limit is 3")
	}
}

// TestBusyConns opens as many connections from one address as allowed, and lets all of
// them wait for answers. Further connections must be refused and logged, until one of the
// first is idle again.
func TestBusyConns(t *testing.T) {
	core, logged := observer.New(zap.WarnLevel)
	received, release := make(chan struct{}, 1), make(chan struct{})
	o := newFakeRecursor(t, func(m *dns.Msg) *dns.Msg { received <- struct{}{}; <-release; return m })
	s := newFixture(t, func(cfg *Config) {
		cfg.Logger, cfg.Limits.TCPConns = zap.New(core), 8 // two for each address
		cfg.DNS.Recursors, cfg.DNS.RecursorTimeout = []string{o.addr}, time.Minute
	}).put(t, testCatalog()...).open(t)
	var busy []*dns.Conn
	for range 2 {
		c := s.dial(t)
		if err := c.WriteMsg(new(dns.Msg).SetQuestion("example.com.", dns.TypeA)); err != nil {
			t.Fatal(err)
		}
		<-received
		busy = append(busy, c)
	}
	for range 2 {
		if answered(s.dial(t)) {
			t.Error("a third connection is answered, the limit is 2")
		}
	}
	if n := logged.FilterMessageSnippet("too many busy DNS connections").Len(); n != 1 {
		t.Errorf("%d lines say that there are too many connections, want 1", n)
	}
	close(release)
	for _, c := range busy {
		if _, err := c.ReadMsg(); err != nil {
			t.Errorf("a waiting query is answered with %v", err)
		}
	}
	for range 10000 { // the connections become idle a moment later
		if answered(s.dial(t)) {
			return
		}
	}
	t.Error("no connection is accepted after others have been answered")
}

// TestSlowQuery sends a query that waits for a recursor, and others behind it on the same
// connection. The others must be answered at once, and the first when the recursor
// answers, even if the connection is at its limit of queries or the client has no more.
func TestSlowQuery(t *testing.T) {
	for _, tc := range []struct {
		name   string
		limits Limits
		noMore bool
	}{
		{name: "open"},
		{name: "last_query", limits: Limits{TCPQueries: 3}},
		{name: "client_has_no_more", noMore: true},
		{name: "longer_than_idle", limits: Limits{IdleTimeout: time.Millisecond}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			received, release := make(chan struct{}, 1), make(chan struct{})
			o := newFakeRecursor(t, func(m *dns.Msg) *dns.Msg { received <- struct{}{}; <-release; return m })
			respond := sync.OnceFunc(func() { close(release) })
			defer respond()
			s := newFixture(t, func(cfg *Config) {
				cfg.Limits = tc.limits
				cfg.DNS.Recursors, cfg.DNS.RecursorTimeout = []string{o.addr}, time.Minute
			}).put(t, testCatalog()...).open(t)
			c := s.dial(t)
			slow := new(dns.Msg).SetQuestion("example.com.", dns.TypeA)
			if err := c.WriteMsg(slow); err != nil {
				t.Fatal(err)
			}
			<-received
			for i := range 2 {
				if !answered(c) {
					t.Fatalf("query %d behind the slow one is not answered", i+1)
				}
			}
			if tc.noMore {
				if err := c.Conn.(*net.TCPConn).CloseWrite(); err != nil {
					t.Fatal(err)
				}
			}
			respond()
			if m, err := c.ReadMsg(); err != nil || m.Id != slow.Id {
				t.Errorf("the slow query is answered with %v, %v", m, err)
			}
		})
	}
}

func TestQueryArrivesJustBeforeDeadline(t *testing.T) {
	ours, theirs := net.Pipe()
	defer theirs.Close()
	c := (&limitedListener{conns: &tcpConns{slots: newConnSlots(1, 1)}}).admit(ours)
	defer c.Close()
	go func() { _, _ = theirs.Write([]byte("\x00\x05query")) }()
	if _, err := io.ReadFull(c, make([]byte, 2)); err != nil {
		t.Fatal(err)
	}
	if err := c.SetReadDeadline(time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(c, make([]byte, 5)); err != nil {
		t.Errorf("a query that had arrived is lost: %v", err)
	}
}

// TestTooManyLateAnswers checks that a slow query holds up its connection if there are
// too many late answers, and that all queries are answered.
func TestTooManyLateAnswers(t *testing.T) {
	received, release := make(chan struct{}, 2), make(chan struct{})
	o := newFakeRecursor(t, func(m *dns.Msg) *dns.Msg { received <- struct{}{}; <-release; return m })
	s := newFixture(t, func(cfg *Config) {
		cfg.Limits.TCPLateAnswers = 1
		cfg.DNS.Recursors, cfg.DNS.RecursorTimeout = []string{o.addr}, time.Minute
	}).put(t, testCatalog()...).open(t)
	c := s.dial(t)
	ids := map[uint16]bool{}
	for i, name := range []string{"a.example.com.", "b.example.com.", "ext.node.consul."} {
		req := new(dns.Msg).SetQuestion(name, dns.TypeA)
		req.Id = uint16(i)
		if err := c.WriteMsg(req); err != nil {
			t.Fatal(err)
		}
	}
	<-received
	<-received
	close(release)
	for i := range 3 {
		m, err := c.ReadMsg()
		if err != nil {
			t.Fatal(err)
		}
		if ids[m.Id] = true; m.Id == 2 && i == 0 {
			t.Error("the query behind two slow ones is answered first, the limit is one late answer")
		}
	}
	if len(ids) != 3 {
		t.Errorf("answers to the queries %v, want three", ids)
	}
}

// awaitIdle waits until the listener knows that all its connections are idle. A client has
// its answer a moment before.
func (s *fixture) awaitIdle() {
	for idle := make(chan bool); ; {
		s.addr.Unchecked[any]().Tell(hook(func(a *dnsActor) {
			conns := a.server.conns
			conns.mu.Lock()
			defer conns.mu.Unlock()
			all := true
			for c := range conns.slots.taken {
				all = all && !c.idleSince.IsZero()
			}
			idle <- all
		}))
		if <-idle {
			return
		}
	}
}

// TestIdleConnsAreEvicted opens more connections than allowed. The one that has been idle
// for the longest must be closed, and the others must keep working.
func TestIdleConnsAreEvicted(t *testing.T) {
	s := newFixture(t, func(cfg *Config) { cfg.Limits.TCPConns, cfg.Limits.IdleTimeout = 12, time.Minute }).put(t, testCatalog()...).open(t)
	var all []*dns.Conn
	for range 4 {
		c := s.dial(t)
		if !answered(c) {
			t.Fatal("no answer")
		}
		all = append(all, c)
		s.awaitIdle()
	}
	if _, err := all[0].ReadMsg(); !errors.Is(err, io.EOF) {
		t.Errorf("the first connection ends with %v, want EOF", err)
	}
	for i, c := range all[1:] {
		if !answered(c) {
			t.Errorf("connection %d is not answered any more", i+1)
		}
	}
}

func TestIdleConns(t *testing.T) {
	s := newFixture(t, func(cfg *Config) { cfg.Limits.ReadTimeout = 10 * time.Millisecond }).open(t)
	c, err := net.Dial("tcp", s.address())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("an idle connection ends with %v, want EOF", err)
	}
}

// TestSlowReader has a client that does not read its answer.
func TestSlowReader(t *testing.T) {
	near, far := net.Pipe()
	defer far.Close()
	l := &limitedListener{conns: &tcpConns{slots: newConnSlots(1, 1)}, timeout: time.Millisecond}
	c := l.admit(near)
	if _, err := c.Write([]byte("answer")); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a write ends with %v", err)
	}
	_ = c.Close()
	_ = c.Close()
	if len(l.conns.slots.taken) != 0 {
		t.Error("the slot is not free")
	}
}

// failingListener returns an error of the system several times, and then a connection.
type failingListener struct {
	net.Listener
	errno syscall.Errno
	fails int
	conn  net.Conn
}

func (l *failingListener) Accept() (net.Conn, error) {
	l.fails--
	if l.fails >= 0 {
		return nil, &net.OpError{Op: "accept", Err: os.NewSyscallError("accept4", l.errno)}
	}
	return l.conn, nil
}

// TestAcceptErrors checks that only a broken socket ends the listener, and that it does not spin on other errors.
func TestAcceptErrors(t *testing.T) {
	for errno, want := range map[syscall.Errno]error{
		syscall.EMFILE: nil, syscall.ENOBUFS: nil, syscall.EPROTO: nil, syscall.EHOSTUNREACH: nil, syscall.EPERM: nil, syscall.EINVAL: syscall.EINVAL,
	} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			defer far.Close()
			l := &limitedListener{Listener: &failingListener{errno: errno, fails: 3, conn: near}, conns: &tcpConns{slots: newConnSlots(1, 1)}}
			begun := time.Now()
			_, err := l.Accept()
			if waited := time.Since(begun) > 0; !errors.Is(err, want) || waited != (want == nil) {
				t.Errorf("%v: Accept returns %v after %s, want %v", errno, err, time.Since(begun), want)
			}
		})
	}
}
