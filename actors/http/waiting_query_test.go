package http

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// rawClient writes HTTP requests to one connection and reads the responses, without net/http.
type rawClient struct {
	net.Conn
	in *bufio.Reader
}

func dialRaw(t *testing.T, socks *sockets) *rawClient {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(socks.url(anyPort, ""), "http://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(30 * time.Second)) //nolint:errcheck // a TCP connection has deadlines
	return &rawClient{conn, bufio.NewReader(conn)}
}

func (c *rawClient) send(t *testing.T, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if _, err := fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: x\r\nAccept-Encoding: gzip\r\n\r\n", path); err != nil {
			t.Fatal(err)
		}
	}
}

// receive returns the body and the headers of the next response.
func (c *rawClient) receive(t *testing.T) (string, http.Header) {
	t.Helper()
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s %q: %v", resp.Status, body, err)
	}
	if resp.Close {
		resp.Header.Set("Connection", "close") // http.ReadResponse removes the header
	}
	return string(body), resp.Header
}

// await waits until a condition is true. The test fails if that takes too long.
func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	if !realtime.Poll(time.Millisecond, 30*time.Second, condition) {
		t.Fatalf("timeout, want: %s", what)
	}
}

// awaitBlocked waits until clients wait for n different blocking queries.
func (s *testAgent) awaitBlocked(t *testing.T, n int) {
	t.Helper()
	await(t, fmt.Sprintf("%d blocking queries", n), func() bool { return len(s.cfg.Invoker.Answers().Waited()) == n })
}

// listenWithKey starts a listener. put writes the key k and returns its new index.
func listenWithKey(t *testing.T) (s *testAgent, socks *sockets, put func(value string) (index string)) {
	s = newTestAgent(t)
	_, _, socks = s.listen(t)
	c := client(t)
	put = func(value string) string {
		mustDo(t, c, "PUT", socks.url(anyPort, "/v1/kv/k"), value)
		got, _ := mustDo(t, c, "GET", socks.url(anyPort, "/v1/kv/k"), "")
		return got.Header.Get("X-Consul-Index")
	}
	return s, socks, put
}

// TestWaitingQuery checks that the answer has the usual headers, and that the connection serves
// further requests.
func TestWaitingQuery(t *testing.T) {
	s, socks, put := listenWithKey(t)
	index := put("1")
	c := dialRaw(t, socks)
	for i := range 3 {
		c.send(t, "/v1/kv/k?raw&wait=1m&index="+index)
		s.awaitBlocked(t, 1)
		want := strings.Repeat("x", 1+i)
		index = put(want)
		body, h := c.receive(t)
		if body != want || h.Get("X-Consul-Index") != index || h.Get("X-Consul-Knownleader") != "true" || h.Get("Date") == "" ||
			h.Get("Content-Type") != "text/plain" || h.Get("X-Consul-Default-Acl-Policy") != "allow" || h.Get("Vary") != "Accept-Encoding" {
			t.Errorf("%q %v", body, h)
		}
		c.send(t, "/v1/kv/k?raw")
		if again, _ := c.receive(t); again != want {
			t.Errorf("the next request on the connection: %q", again)
		}
	}
}

// TestWaitingHeaders checks a header that depends on the configuration of the agent.
func TestWaitingHeaders(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.TranslateWANAddrs = true
	_, _, socks := s.listen(t)
	c := dialRaw(t, socks)
	c.send(t, "/v1/catalog/nodes?wait=1ms&index=1000")
	if _, h := c.receive(t); h.Get("X-Consul-Translate-Addresses") != "true" {
		t.Errorf("header %v", h)
	}
}

// TestWaitingTimeout checks the answer if nothing changes until the wait is over.
func TestWaitingTimeout(t *testing.T) {
	_, socks, put := listenWithKey(t)
	index := put("1")
	c := dialRaw(t, socks)
	began := time.Now()
	c.send(t, "/v1/kv/k?raw&wait=50ms&index="+index)
	if body, h := c.receive(t); body != "1" || h.Get("X-Consul-Index") != index {
		t.Errorf("%q %v", body, h)
	}
	if took := time.Since(began); took < 50*time.Millisecond {
		t.Errorf("answered after %v", took)
	}
}

// TestWaitingWithPipelinedRequest sends a second request before the first is answered. The client
// gets both answers in order.
func TestWaitingWithPipelinedRequest(t *testing.T) {
	s, socks, put := listenWithKey(t)
	index := put("1")
	for name, send := range map[string]func(*rawClient){
		"at_once": func(c *rawClient) { c.send(t, "/v1/kv/k?raw&wait=1m&index="+index, "/v1/status/leader") },
		"later": func(c *rawClient) {
			c.send(t, "/v1/kv/k?raw&wait=1m&index="+index)
			s.awaitBlocked(t, 1)
			c.send(t, "/v1/status/leader")
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := dialRaw(t, socks)
			send(c)
			s.awaitBlocked(t, 1)
			index = put(name)
			if body, _ := c.receive(t); body != name {
				t.Errorf("%q", body)
			}
			if body, _ := c.receive(t); !strings.Contains(body, "127.0.0.1:8300") {
				t.Errorf("the second answer: %q", body)
			}
		})
	}
}

// TestWaitingClientCloses checks that the query ends when the client closes the connection.
func TestWaitingClientCloses(t *testing.T) {
	s, socks, put := listenWithKey(t)
	index := put("1")
	c := dialRaw(t, socks)
	c.send(t, "/v1/kv/k?wait=10m&index="+index)
	s.awaitBlocked(t, 1)
	c.Close()
	s.awaitBlocked(t, 0)
}

func TestWaitingClientWithBodyCloses(t *testing.T) {
	s, socks, put := listenWithKey(t)
	index := put("1")
	c := dialRaw(t, socks)
	if _, err := io.WriteString(c, "GET /v1/kv/k?wait=10m&index="+index+" HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}"); err != nil {
		t.Fatal(err)
	}
	s.awaitBlocked(t, 1)
	c.Close()
	s.awaitBlocked(t, 0)
}

// TestWaitingWithoutLeader has the server lose its leadership while a client waits. The client
// gets the usual error and can use the connection for further requests.
func TestWaitingWithoutLeader(t *testing.T) {
	s, socks, put := listenWithKey(t)
	index := put("1")
	c := dialRaw(t, socks)
	c.send(t, "/v1/kv/k?wait=10m&index="+index)
	s.awaitBlocked(t, 1)
	s.status.Publish(&messages.RaftStatus{State: messages.Follower})
	entry, err := wire.Encode(wire.KVSRequestType, &wire.KVSRequest{Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k", Value: []byte("2")}})
	if err != nil {
		t.Fatal(err)
	}
	s.fsm.Apply(&raft.Log{Index: 1000, Data: entry})
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		t.Fatal(err)
	}
	if text, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != 500 || !strings.Contains(string(text), messages.ErrNoLeader.Error()) {
		t.Errorf("%s %q, %v", resp.Status, text, err)
	}
	c.send(t, "/v1/kv/k?raw&stale")
	if body, _ := c.receive(t); body != "2" {
		t.Errorf("%q", body)
	}
}

// TestWaitingConnectionsCount checks that the connection of a waiting query counts exactly once against
// the limit of its client.
func TestWaitingConnectionsCount(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Settings.MaxConnsPerClient = 2
	_, _, socks := s.listen(t)
	c := dialRaw(t, socks)
	for range 5 {
		c.send(t, "/v1/catalog/nodes?wait=1ms&index=1000")
		c.receive(t)
	}
	c.send(t, "/v1/catalog/nodes?wait=10m&index=1000")
	s.awaitBlocked(t, 1)
	second := dialRaw(t, socks)
	second.send(t, "/v1/status/leader")
	second.receive(t)
	third := dialRaw(t, socks)
	third.send(t, "/v1/status/leader")
	if resp, err := http.ReadResponse(third.in, nil); err != nil || resp.StatusCode != http.StatusTooManyRequests {
		t.Errorf("a third connection: %v, %v", resp, err)
	}
}

// TestWaitingSlowReader checks that a client that does not read its answer does not delay others.
func TestWaitingSlowReader(t *testing.T) {
	s, socks, put := listenWithKey(t)
	index := put("1")
	slow, fast := dialRaw(t, socks), dialRaw(t, socks)
	slow.send(t, "/v1/kv/k?raw&wait=10m&index="+index)
	fast.send(t, "/v1/kv/k?raw&wait=10m&index="+index)
	await(t, "both wait", func() bool {
		return len(s.cfg.Invoker.Answers().Waited()) == 1 && s.cfg.Invoker.Answers().Waited()[0].Waiting() == 2
	})
	large := strings.Repeat("x", 500<<10)
	put(large)
	if body, _ := fast.receive(t); body == "" {
		t.Error("no answer")
	}
	slow.receive(t)
}

// TestWaitingDrain checks that a drain answers a waiting client at once and closes the connection.
func TestWaitingDrain(t *testing.T) {
	s := newTestAgent(t)
	addr, _, socks := s.listen(t)
	c := dialRaw(t, socks)
	c.send(t, "/v1/catalog/nodes?wait=10m&index=1000")
	s.awaitBlocked(t, 1)
	coordinator := actortest.NewProbe(t, s.sys, "coordinator")
	s.sys.Root.RequestWithCustomSender(addr.PID(), &messages.Drain{Step: 7, Budget: 10 * time.Second}, coordinator.PID())
	if _, h := c.receive(t); h.Get("Connection") != "close" {
		t.Errorf("header %v", h)
	}
	if report := actortest.Next[*messages.StepDone](t, coordinator); report.Err != nil || report.Note != "completed 1 requests in flight" {
		t.Errorf("%+v", report)
	}
	if _, err := c.in.ReadByte(); err != io.EOF {
		t.Errorf("the connection: %v", err)
	}
}
