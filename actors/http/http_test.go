package http

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/go-metrics"

	"github.com/actor-consul/consul/actors/http/transport"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
)

// sockets opens the sockets of a listener on free ports. After a restart of the actor it uses
// the same ports again.
type sockets struct {
	mu           sync.Mutex
	ports        map[string]string // the real address, by the configured one
	bindFailures int               // how many attempts to listen again fail
	bindErr      syscall.Errno     // their error
	open         []*breakableListener
}

// breakableListener is a listener that fails after breakAll.
type breakableListener struct {
	net.Listener
	broken atomic.Bool
}

func (f *breakableListener) Accept() (net.Conn, error) {
	c, err := f.Listener.Accept()
	if err != nil && f.broken.Load() {
		err = errors.New("network card removed")
	}
	return c, err
}

// breakAll makes every open listener fail.
func (s *sockets) breakAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.open {
		l.broken.Store(true)
		l.Close()
	}
	s.open = nil
}

func (s *sockets) listen(network, address string) (net.Listener, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ports == nil {
		s.ports = map[string]string{}
	}
	bind := address
	if previous := s.ports[address]; previous != "" {
		bind = previous
		if s.bindFailures > 0 {
			s.bindFailures--
			return nil, &net.OpError{Op: "listen", Net: network, Err: s.bindErr}
		}
	}
	l, err := net.Listen(network, bind)
	if err != nil {
		return nil, err
	}
	s.ports[address] = l.Addr().String()
	f := &breakableListener{Listener: l}
	s.open = append(s.open, f)
	return f, nil
}

// url returns the URL of a path at the listener with a configured address.
func (s *sockets) url(address, path string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return "http://" + s.ports[address] + path
}

const anyPort = "127.0.0.1:0"

// listen starts the actor on a free port and waits until it is ready.
func (s *testAgent) listen(t testing.TB) (ask.Address[messages.HTTP], *actortest.Probe, *sockets) {
	t.Helper()
	socks := &sockets{}
	s.cfg.Addrs, s.cfg.Listen = []string{anyPort}, socks.listen
	addr, parent := actortest.Parent[messages.HTTP](t, s.sys, New(s.cfg), Name)
	actortest.AwaitReady(t, parent)
	return addr, parent, socks
}

// client returns an HTTP client whose connections are closed after the test.
func client(t *testing.T) *http.Client {
	c := &http.Client{Transport: &http.Transport{}, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	t.Cleanup(c.CloseIdleConnections)
	return c
}

// do sends a request and returns the response and its body.
func do(c *http.Client, method, url, body string) (*http.Response, string, error) {
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return nil, "", err
	}
	got, err := c.Do(r)
	if err != nil {
		return nil, "", err
	}
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	return got, string(text), err
}

func mustDo(t *testing.T, c *http.Client, method, url, body string) (*http.Response, string) {
	t.Helper()
	got, text, err := do(c, method, url, body)
	if err != nil {
		t.Fatal(err)
	}
	return got, text
}

func TestServes(t *testing.T) {
	_, _, socks := newTestAgent(t).listen(t)
	c := client(t)
	mustDo(t, c, "PUT", socks.url(anyPort, "/v1/kv/a"), "value")
	got, text := mustDo(t, c, "GET", socks.url(anyPort, "/v1/kv/a?raw"), "")
	if text != "value" || got.Header.Get("Content-Type") != "text/plain" || got.Header.Get("Content-Security-Policy") != "sandbox" {
		t.Errorf("%q %v", text, got.Header)
	}
}

func TestSeveralAddresses(t *testing.T) {
	s := newTestAgent(t)
	socks := &sockets{}
	s.cfg.Addrs, s.cfg.Listen = []string{"127.0.0.1:0", agenttest.FreeAddr(t).String()}, socks.listen
	_, parent := actortest.Parent[messages.HTTP](t, s.sys, New(s.cfg), Name)
	actortest.AwaitReady(t, parent)
	for _, address := range s.cfg.Addrs {
		if got, _ := mustDo(t, client(t), "GET", socks.url(address, "/"), ""); got.StatusCode != http.StatusOK {
			t.Errorf("%s: %s", address, got.Status)
		}
	}
}

func TestPortTaken(t *testing.T) {
	l, err := net.Listen("tcp", anyPort)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	s := newTestAgent(t)
	free := &sockets{}
	s.cfg.Addrs = []string{anyPort, l.Addr().String()}
	s.cfg.Listen = free.listen
	_, parent := actortest.Parent[messages.HTTP](t, s.sys, New(s.cfg), Name)
	failed := actortest.Next[*messages.StartFailed](t, parent)
	for _, want := range []string{l.Addr().String(), "address already in use", "ports.http", "-http-port"} {
		if !strings.Contains(failed.Err.Error(), want) {
			t.Errorf("%q does not say %q", failed.Err, want)
		}
	}
	if again, err := net.Listen("tcp", strings.TrimPrefix(free.url(anyPort, ""), "http://")); err != nil {
		t.Errorf("the first socket was not closed: %v", err)
	} else {
		again.Close()
	}
}

func TestAddressNotHere(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Addrs = []string{"192.0.2.1:0"}
	_, parent := actortest.Parent[messages.HTTP](t, s.sys, New(s.cfg), Name)
	failed := actortest.Next[*messages.StartFailed](t, parent)
	if !strings.Contains(failed.Err.Error(), "client_addr") {
		t.Errorf("%q does not say what to do", failed.Err)
	}
}

// TestRestart breaks the sockets. The actor must restart on the same port, with the reconfigured
// settings, even if the port is not free at once.
func TestRestart(t *testing.T) {
	s := newTestAgent(t)
	addr, parent, socks := s.listen(t)
	addr.Tell(&messages.Reconfigure{HTTP: messages.HTTPConfig{ResponseHeaders: map[string]string{"X-New": "yes"}, MaxConnsPerClient: 9}})
	c := client(t)
	mustDo(t, c, "PUT", socks.url(anyPort, "/v1/kv/a"), "v")

	socks.mu.Lock()
	socks.bindFailures, socks.bindErr = 2, syscall.EADDRINUSE // the system has not freed the port yet
	socks.mu.Unlock()
	addr.Unchecked[any]().Tell(&socketFailed{server: &transport.Server{}, err: errors.New("error of a previous server")})
	socks.breakAll()
	actortest.AwaitReady(t, parent)
	got, text := mustDo(t, c, "GET", socks.url(anyPort, "/v1/kv/a?raw"), "")
	if text != "v" || got.Header.Get("X-New") != "yes" {
		t.Errorf("after the restart: %q %v", text, got.Header)
	}
}

// TestRestartFails checks the error if the actor cannot listen on its address any more.
func TestRestartFails(t *testing.T) {
	s := newTestAgent(t)
	_, parent, socks := s.listen(t)
	socks.mu.Lock()
	socks.bindFailures, socks.bindErr = 1, syscall.EADDRNOTAVAIL // the machine no longer has the address
	socks.mu.Unlock()
	socks.breakAll()
	if failed := actortest.Next[*messages.StartFailed](t, parent); !strings.Contains(failed.Err.Error(), "client_addr") {
		t.Errorf("%v", failed.Err)
	}
}

// requestDrain sends a Drain and returns the report.
func requestDrain(t *testing.T, s *testAgent, addr ask.Address[messages.HTTP], leave *actortest.Probe, budget time.Duration) *messages.StepDone {
	t.Helper()
	s.sys.Root.RequestWithCustomSender(addr.PID(), &messages.Drain{Step: 7, Budget: budget}, leave.PID())
	done := actortest.Next[*messages.StepDone](t, leave)
	if done.Step != 7 {
		t.Errorf("the report is of step %d, want 7", done.Step)
	}
	return done
}

// TestDrain checks that a drain waits for the requests in flight, but not for a stream, nor for
// the request that made the agent leave.
func TestDrain(t *testing.T) {
	s := newTestAgent(t)
	progress := make(chan messages.LeaveProgress)
	asked := make(chan struct{}, 8)
	s.handlers["leave"] = func(ctx actor.Context) bool {
		if msg, ok := ctx.Message().(*messages.BeginLeave); ok {
			msg.Answer(messages.LeaveBegun{Progress: progress, Delivered: func() { asked <- struct{}{} }})
			asked <- struct{}{}
		}
		return true
	}
	logs := newFakeLogs(&messages.LogSubscription{ID: 1, Recent: []messages.LogEntry{entry(1)}, Entries: make(chan messages.LogUpdate)})
	s.handlers["logs"] = logs.handle
	joining := make(chan struct{})
	s.handlers["gossip-lan"] = func(ctx actor.Context) bool {
		if msg, ok := ctx.Message().(*messages.JoinPool); ok {
			asked <- struct{}{}
			<-joining
			msg.Answer(1)
		}
		return true
	}
	addr, _, socks := s.listen(t)
	c := client(t)
	mustDo(t, c, "PUT", socks.url(anyPort, "/v1/kv/a"), "v")

	type outcome struct {
		what, text string
		status     int
		err        error
	}
	outcomes := make(chan outcome, 8)
	start := func(what, method, path string) {
		go func() {
			got, text, err := do(c, method, socks.url(anyPort, path), "")
			o := outcome{what: what, text: text, err: err}
			if err == nil {
				o.status = got.StatusCode
			}
			outcomes <- o
		}()
	}
	start("leave", "PUT", "/v1/agent/leave")
	<-asked
	start("join", "PUT", "/v1/agent/join/x")
	<-asked
	stream, err := c.Get(socks.url(anyPort, "/v1/agent/monitor"))
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()
	if line, err := bufio.NewReader(stream.Body).ReadString('\n'); line != infoPrefix+"line 1\n" {
		t.Fatalf("the stream begins with %q, %v", line, err)
	}
	start("query", "GET", "/v1/kv/a?raw&index=99")

	leave := actortest.NewProbe(t, s.sys, "coordinator")
	s.sys.Root.RequestWithCustomSender(addr.PID(), &messages.Drain{Step: 7, Budget: time.Minute}, leave.PID())
	// The query may arrive after the drain has begun, and then fail. The join was received before.
	if o := <-outcomes; o.what != "query" || o.err == nil && (o.status != http.StatusOK || o.text != "v") {
		t.Errorf("first answer: %+v, want the query with the current value", o)
	}
	close(joining)
	if o := <-outcomes; o.what != "join" || o.status != http.StatusOK {
		t.Errorf("second answer: %+v, want the join", o)
	}
	done := actortest.Next[*messages.StepDone](t, leave)
	if done.Err != nil || !strings.HasPrefix(done.Note, "completed ") {
		t.Errorf("report: %+v", done)
	}
	if _, _, err := do(client(t), "GET", socks.url(anyPort, "/"), ""); err == nil {
		t.Error("a new connection was accepted")
	}
	close(progress)
	if o := <-outcomes; o.what != "leave" || o.status != http.StatusOK {
		t.Errorf("last answer: %+v, want the leave", o)
	}
	<-asked // Delivered has been called
	if again := requestDrain(t, s, addr, leave, time.Minute); again.Err != nil || again.Note != "completed 0 requests in flight" {
		t.Errorf("second drain: %+v", again)
	}
}

// TestRequestAfterDrain sends a request over a connection that the drain has not closed yet. It is refused in a way that says
// that nothing was done, and not cancelled when the agent stops.
func TestRequestAfterDrain(t *testing.T) {
	a := newTestAgent(t).api(t)
	a.inFlight.Close()
	got := call(a, "PUT", "/v1/kv/a", "v")
	if got.Code != http.StatusServiceUnavailable || got.Header().Get("Retry-After") == "" || !strings.Contains(got.Body.String(), messages.ErrLeaving.Error()) {
		t.Errorf("%d %v %q", got.Code, got.Header(), got.Body)
	}
}

// TestDrainOverdue checks that a drain ends when its budget is used up, even if a request does not.
func TestDrainOverdue(t *testing.T) {
	s := newTestAgent(t)
	asked, never := make(chan struct{}), make(chan struct{})
	s.handlers["gossip-lan"] = func(ctx actor.Context) bool {
		if _, ok := ctx.Message().(*messages.JoinPool); ok {
			close(asked)
			<-never
		}
		return true
	}
	addr, _, socks := s.listen(t)
	go do(client(t), "PUT", socks.url(anyPort, "/v1/agent/join/x"), "") //nolint:errcheck // it fails when the listener is closed
	<-asked
	done := requestDrain(t, s, addr, actortest.NewProbe(t, s.sys, "coordinator"), 10*time.Millisecond)
	if done.Err == nil || done.Err.Error() != "1 of 1 requests were still in flight" || done.Note != "completed 0 requests in flight" {
		t.Errorf("report: %+v", done)
	}
	close(never)
}

// TestRestartAfterDrain checks that a listener that has drained does not listen again after a
// restart.
func TestRestartAfterDrain(t *testing.T) {
	s := newTestAgent(t)
	addr, parent, socks := s.listen(t)
	leave := actortest.NewProbe(t, s.sys, "coordinator")
	requestDrain(t, s, addr, leave, time.Minute)
	addr.Unchecked[any]().Tell((*socketFailed)(nil)) // makes the actor fail
	actortest.AwaitReady(t, parent)
	if _, _, err := do(client(t), "GET", socks.url(anyPort, "/"), ""); err == nil {
		t.Error("it listens again")
	}
	if done := requestDrain(t, s, addr, leave, time.Minute); done.Note != "was not listening" || done.Err != nil {
		t.Errorf("report: %+v", done)
	}
}

// TestTooManyConnections checks that a client with too many connections gets status 429 and the
// reason on the new one. Its other connections and other clients are still served.
func TestTooManyConnections(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Settings.MaxConnsPerClient = 2
	_, _, socks := s.listen(t)
	address := strings.TrimPrefix(socks.url(anyPort, ""), "http://")
	request := func(c net.Conn) string {
		t.Helper()
		fmt.Fprint(c, "GET /v1/status/leader HTTP/1.1\r\nHost: x\r\n\r\n")
		got, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(got.Body)
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(got.StatusCode, " ", got.Close, " ", string(text))
	}
	var open []net.Conn
	for range 2 {
		c, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if got := request(c); got != `200 false "127.0.0.1:8300"` {
			t.Errorf("within the limit: %s", got)
		}
		open = append(open, c)
	}
	third, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer third.Close()
	if got := request(third); got != "429 true Your IP is issuing too many concurrent connections, please rate limit your calls "+
		"(limit: limits.http_max_conns_per_client, caller: address 127.0.0.1)" {
		t.Errorf("beyond the limit: %q", got)
	}
	if got := request(open[0]); got != `200 false "127.0.0.1:8300"` {
		t.Errorf("an earlier connection: %s", got)
	}
	t.Run("another_client", func(t *testing.T) {
		agenttest.RequireLoopback(t, "127.0.0.2")
		other, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer other.Close()
		if got := request(other); got != `200 false "127.0.0.1:8300"` {
			t.Errorf("another client: %s", got)
		}
	})
}

// TestSlowHeaders checks that the connection is closed if a client does not finish its headers.
func TestSlowHeaders(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Limits.ReadHeaderTimeout = 20 * time.Millisecond
	_, _, socks := s.listen(t)
	c, err := net.Dial("tcp", strings.TrimPrefix(socks.url(anyPort, ""), "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprint(c, "GET / HTTP/1.1\r\nHost:")
	if _, err := io.ReadAll(c); err != nil {
		t.Errorf("reading until the connection is closed: %v", err)
	}
}

// TestHugeHeaders checks that headers beyond the limit are refused.
func TestHugeHeaders(t *testing.T) {
	_, _, socks := newTestAgent(t).listen(t)
	r, err := http.NewRequest("GET", socks.url(anyPort, "/"), nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Huge", strings.Repeat("x", 128<<10))
	got, err := client(t).Do(r)
	if err != nil {
		return // the connection was closed before all headers were sent
	}
	defer got.Body.Close()
	if got.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
		t.Errorf("%s", got.Status)
	}
}

type panickingMetrics struct{ fakeMetrics }

func (panickingMetrics) Stream(context.Context, metrics.Encoder) { panic("boom") }

// TestPanicInStream has a handler panic after part of the response was sent. The connection must
// be closed, so that the client notices that the response is incomplete.
func TestPanicInStream(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Metrics = panickingMetrics{}
	_, _, socks := s.listen(t)
	if _, text, err := do(client(t), "GET", socks.url(anyPort, "/v1/agent/metrics/stream"), ""); err == nil {
		t.Errorf("the response seems complete: %q", text)
	}
	if got, _ := mustDo(t, client(t), "GET", socks.url(anyPort, "/"), ""); got.StatusCode != http.StatusOK {
		t.Errorf("the next request: %s", got.Status)
	}
}
