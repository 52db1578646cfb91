package rpc

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/agentrpc"
)

func TestLeave(t *testing.T) {
	s := newFixture(t, nil)
	actortest.AwaitReady(t, s.parent)
	c := s.connectWithHandshake(t)
	c.send(agentrpc.Leave)
	if got := actortest.Next[*messages.BeginLeave](t, s.leave); got.Why != "consul leave" || got.Force {
		t.Errorf("%+v", got)
	}

	// The command is answered after the leave is complete. The leave actor is notified after
	// the answer was written.
	s.leaveProgress <- messages.LeaveProgress{Step: "say goodbye"}
	select {
	case <-s.delivered:
		t.Error("Delivered was called before the end of the leave")
	default:
	}
	close(s.leaveProgress)
	<-s.delivered
	c.wantHeader("")
}

func TestLeaveProgress(t *testing.T) {
	s := newFixture(t, nil)
	actortest.AwaitReady(t, s.parent)
	c := s.connectWithHandshake(t)
	c.send(agentrpc.LeaveProgress, &agentrpc.LeaveRequest{Force: true})
	if got := actortest.Next[*messages.BeginLeave](t, s.leave); !got.Force {
		t.Errorf("%+v", got)
	}
	c.wantHeader("")
	for _, p := range []messages.LeaveProgress{
		{Step: "withdraw", Owner: "local", Budget: time.Second},
		{Step: "withdraw", Owner: "local", Budget: time.Second, Done: true, Note: "1 service", Took: time.Millisecond, Err: "late"},
	} {
		s.leaveProgress <- p
		var r agentrpc.LeaveRecord
		c.wantHeader("")
		c.read(&r)
		if r != leaveRecord(p) || r.End {
			t.Errorf("%+v, want %+v", r, p)
		}
	}
	close(s.leaveProgress)
	var end agentrpc.LeaveRecord
	c.wantHeader("")
	c.read(&end)
	if !end.End {
		t.Errorf("%+v", end)
	}
	<-s.delivered
}

// TestLeaveContinuesWithoutClient closes the connection that started the leave.
func TestLeaveContinuesWithoutClient(t *testing.T) {
	s := newFixture(t, nil)
	actortest.AwaitReady(t, s.parent)
	c := s.connectWithHandshake(t)
	c.send(agentrpc.LeaveProgress, &agentrpc.LeaveRequest{})
	c.wantHeader("")
	_ = c.Close()
	close(s.leaveProgress)
	<-s.delivered
}

// TestDrain drains while a join and a leave are in progress. The join is answered, the leave
// continues, and new commands and connections are refused.
func TestDrain(t *testing.T) {
	s := newFixture(t, nil)
	actortest.AwaitReady(t, s.parent)
	joining, leaving, idle := s.connectWithHandshake(t), s.connectWithHandshake(t), s.connectWithHandshake(t)
	leaving.send(agentrpc.Leave)
	actortest.Next[*messages.BeginLeave](t, s.leave)
	joining.send(agentrpc.Join, &agentrpc.JoinRequest{Existing: []string{"later"}})
	join := actortest.Next[*messages.JoinPool](t, s.lan)

	s.drain(1)
	idle.send(agentrpc.Join, &agentrpc.JoinRequest{Existing: []string{"a"}})
	var none agentrpc.JoinResponse
	for { // until the actor has received the Drain
		var h agentrpc.ResponseHeader
		idle.read(&h)
		idle.read(&none)
		if h.Error == messages.ErrLeaving.Error() {
			break
		}
		idle.send(agentrpc.Join, &agentrpc.JoinRequest{Existing: []string{"a"}})
	}
	if _, err := net.Dial("tcp", s.addr(t)); err == nil {
		t.Error("a new connection is accepted")
	}
	if got := s.leave.Got(); len(got) != 0 {
		t.Errorf("the drain ended before the join: %v", got)
	}

	join.Answer(4)
	var joined agentrpc.JoinResponse
	joining.wantHeader("")
	joining.read(&joined)
	if joined.Num != 4 {
		t.Errorf("%+v", joined)
	}
	done := actortest.Next[*messages.StepDone](t, s.leave)
	if done.Step != 1 || done.Err != nil || !strings.HasPrefix(done.Note, "answered ") {
		t.Errorf("%+v", done)
	}
	s.drain(2)
	if done := actortest.Next[*messages.StepDone](t, s.leave); done.Step != 2 || done.Note != "no command was in flight" {
		t.Errorf("%+v", done)
	}
	close(s.leaveProgress)
	leaving.wantHeader("")
}

func (s *fixture) drain(step int) {
	s.sys.Root.RequestWithCustomSender(s.actor.PID(), &messages.Drain{Step: messages.StepID(step), Budget: time.Second}, s.leave.PID())
}

// TestRestart restarts the actor after a panic. Its connections are closed, and it listens on the
// same port again.
func TestRestart(t *testing.T) {
	addr := agenttest.FreeAddr(t).String()
	s := newFixture(t, func(c *Config) { c.Listeners, c.Explicit = []messages.Listener{{Network: "tcp", Address: addr}}, true })
	actortest.AwaitReady(t, s.parent)
	before := s.connectWithHandshake(t)
	s.actor.Unchecked[any]().Tell(&panicNow{})
	actortest.AwaitReady(t, s.parent)
	before.wantClosed()
	s.connectWithHandshake(t)
}

// TestRestartWaitsForItsPort holds the port between two instances, as a script does that is being started.
func TestRestartWaitsForItsPort(t *testing.T) {
	addr := agenttest.FreeAddr(t).String()
	s := newFixture(t, nil)
	cfg := s.config()
	cfg.Listeners, cfg.Explicit = []messages.Listener{{Network: "tcp", Address: addr}}, true
	produce := New(cfg)
	first, parent := actortest.Parent[messages.RPC](t, s.sys, produce, "first")
	actortest.AwaitReady(t, parent)
	agenttest.Check(t, s.sys.Root.StopFuture(first.PID()).Wait())
	held, err := net.Listen("tcp", addr)
	agenttest.Check(t, err)
	_, parent = actortest.Parent[messages.RPC](t, s.sys, produce, "second")
	for line := range s.logLines {
		if strings.Contains(line, "still in use") {
			break
		}
	}
	held.Close()
	actortest.AwaitReady(t, parent)
}

func TestPortTaken(t *testing.T) {
	taken, err := net.Listen("tcp", agenttest.FreeAddr(t).String())
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	addr := taken.Addr().String()
	listeners := []messages.Listener{{Network: "tcp", Address: addr}, {Network: "tcp", Address: "127.0.0.1:0"}}

	t.Run("explicit", func(t *testing.T) {
		s := newFixture(t, func(c *Config) { c.Listeners, c.Explicit = listeners, true })
		got := actortest.Next[*messages.StartFailed](t, s.parent).Err.Error()
		want := "RPC address " + addr + " is in use, perhaps by another agent; " +
			"choose another with -rpc-addr, or with ports.rpc and addresses.rpc in the configuration: "
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q, want %q...", got, want)
		}
	})
	t.Run("by_default", func(t *testing.T) {
		s := newFixture(t, func(c *Config) { c.Listeners, c.RetryInterval = listeners, time.Millisecond })
		actortest.AwaitReady(t, s.parent)
		line := s.awaitLog(t, "WARN ")
		if want := "WARN agent.rpc: could not bind an RPC address; continuing without it and retrying error=RPC address " + addr + " is in use"; !strings.HasPrefix(line, want) {
			t.Errorf("%q, want %q...", line, want)
		}
		s.connectWithHandshake(t) // the other address is served
		_ = taken.Close()
		s.awaitLog(t, "INFO agent.rpc: listening, after a retry")
		c := dial(t, addr)
		c.send(agentrpc.Handshake, &agentrpc.HandshakeRequest{Version: 1})
		c.wantHeader("")
	})
}

func TestUnixSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "rpc.sock")
	stale, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}
	stale.SetUnlinkOnClose(false)
	_ = stale.Close() // a killed agent leaves the file behind

	tweak := func(c *Config) { c.Listeners, c.Explicit = []messages.Listener{{Network: "unix", Address: path}}, true }
	s := newFixture(t, tweak)
	actortest.AwaitReady(t, s.parent)
	nc, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()

	t.Run("in_use", func(t *testing.T) {
		other := newFixture(t, tweak)
		actortest.Next[*messages.StartFailed](t, other.parent)
	})
	if _, err := os.Stat(path); err != nil {
		t.Errorf("the socket of a running agent was removed: %v", err)
	}
}

func TestTooManyConnections(t *testing.T) {
	s := newFixture(t, func(c *Config) { c.MaxConns = 1 })
	actortest.AwaitReady(t, s.parent)
	first := s.connectWithHandshake(t)
	s.connect(t).wantClosed()
	s.connect(t).wantClosed()
	s.awaitLog(t, "WARN agent.rpc: too many RPC connections")
	_ = first.Close()
	for { // the slot becomes free a moment after the close
		c := s.connect(t)
		if _, err := io.WriteString(c, handshake); err != nil {
			continue
		}
		if b := make([]byte, len(handshakeOK)); readAll(c, b) == nil && string(b) == handshakeOK {
			return
		}
	}
}

func readAll(r io.Reader, b []byte) error {
	_, err := io.ReadFull(r, b)
	return err
}

func TestHandshakeTimeout(t *testing.T) {
	s := newFixture(t, func(c *Config) { c.HandshakeTimeout = time.Millisecond })
	actortest.AwaitReady(t, s.parent)
	s.connect(t).wantClosed()
	if got := s.awaitLog(t, "WARN"); !strings.Contains(got, "no handshake within 1ms") {
		t.Errorf("%q", got)
	}
}

// TestInvalidInput sends invalid data. The server closes the connection and still serves others.
func TestInvalidInput(t *testing.T) {
	tests := []struct{ name, send string }{
		{"http", "GET /v1/agent/self HTTP/1.1\r\nHost: a\r\n\r\n"},
		{"tls", "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"},
		{"huge_text", handshake + "\xdb\xff\xff\xff\xff"},
		{"huge_map_in_a_body", handshake + header("join", 2) + "\xdf\xff\xff\xff\xff"},
		{"huge_list_of_addresses", handshake + header("join", 2) + "\x81\xa8Existing\xdd\xff\xff\xff\xff"},
		{"long_request", handshake + header("join", 2) + "\x81\xa8Existing\xdc\xff\xff" + strings.Repeat("\xa1a", 65535)},
		{"number_for_a_body", handshake + header("stop", 2) + "\x07"},
		{"text_for_a_number", handshake + header("stop", 2) + "\x81\xa4Stop\xa1x"},
		{"text_for_a_keyring", handshake + header("list-keys", 2) + "\xa1x"},
		{"body_without_header", handshake + "\x81\xa3Key\xa1k"},
		{"long_name_of_a_command", handshake + "\x82\xa3Seq\x02\xa7Command\xda\xf0\x00" + strings.Repeat("x", 0xf000)},
	}
	s := newFixture(t, nil)
	actortest.AwaitReady(t, s.parent)
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := s.connect(t)
			_, _ = io.WriteString(c, tt.send) // fails if the server closes the connection early
			_, _ = io.Copy(io.Discard, c)     // until the server closes the connection
			s.connectWithHandshake(t)
		})
	}
}

// TestTooManyAddresses joins at more addresses than a request can have. The client gets the reason.
func TestTooManyAddresses(t *testing.T) {
	s := newFixture(t, nil)
	actortest.AwaitReady(t, s.parent)
	c := s.connectWithHandshake(t)
	c.send(agentrpc.Join, &agentrpc.JoinRequest{Existing: strings.Split(strings.Repeat("192.168.100.200:8301 ", 100_000), " ")})
	c.wantHeader("message is too large: it declares a length of 100001, the limit is 65536 bytes")
	c.wantClosed()
}

// TestPanicInCommand has a command panic. Only its connection is closed.
func TestPanicInCommand(t *testing.T) {
	s := newFixture(t, func(c *Config) { c.Stats = nil })
	actortest.AwaitReady(t, s.parent)
	other, c := s.connectWithHandshake(t), s.connectWithHandshake(t)
	c.send(agentrpc.Stats)
	c.wantClosed()
	s.awaitLog(t, "ERROR agent.rpc: a connection failed: ")
	other.send(agentrpc.MembersLAN)
	other.wantHeader("")
	s.drain(1)
	if done := actortest.Next[*messages.StepDone](t, s.leave); done.Step != 1 {
		t.Errorf("%+v", done)
	}
}

// FuzzConn sends any bytes on a connection. Nothing may panic. Panics are recovered, so the test looks
// for them in the log.
func FuzzConn(f *testing.F) {
	for _, seed := range []string{
		handshake, handshakeBefore06, handshake + header("members-lan", 2), handshake + header("stats", 2),
		handshake + header("join", 2) + "\x82\xa8Existing\x91\xa1a\xa3WAN\xc3",
		handshake + header("list-keys", 2) + header("stop", 3) + "\x81\xa4Stop\x01",
		handshake + header("monitor", 2) + "\x81\xa8LogLevel\xa4INFO" + header("stop", 3) + "\x81\xa4Stop\x02",
		handshake + header("force-leave", 2) + "\x82\xa4Node\xa1n\xa5Prune\xc3",
		handshake + header("leave", 2), handshake + header("leave-progress", 2) + "\x81\xa5Force\xc3",
	} {
		f.Add([]byte(seed))
	}
	s := &fixture{sys: actortest.System(f), logLines: make(chan string, 1000), leaveProgress: make(chan messages.LeaveProgress)}
	close(s.leaveProgress)
	for name, p := range map[string]**actortest.Probe{"lan": &s.lan, "wan": &s.wan} {
		*p = actortest.NewProbeFunc(f, s.sys, name, handleGossip(1, nil))
	}
	s.supervisor = actortest.NewProbeFunc(f, s.sys, "super", handleSupervisor)
	s.logs = actortest.NewProbeFunc(f, s.sys, "logs", s.handleLogs)
	s.leave = actortest.NewProbeFunc(f, s.sys, "leave", s.handleLeave)
	cfg := s.config()
	cfg.MaxConns, cfg.HandshakeTimeout = 1, time.Second

	f.Fuzz(func(t *testing.T, stream []byte) {
		if strings.Contains(string(stream), "later") {
			return // handleGossip does not answer this join
		}
		srv := newServer(cfg, cfg.Logger)
		defer srv.close()
		local, remote := net.Pipe()
		go func() {
			_, _ = local.Write(stream)
			_ = local.Close()
		}()
		go func() { _, _ = io.Copy(io.Discard, local) }()
		newConn(srv, remote).serve()
		for _, p := range []*actortest.Probe{s.lan, s.wan, s.supervisor, s.logs, s.leave} {
			p.Messages()
		}
		for len(s.logLines) > 0 {
			if line := <-s.logLines; strings.HasPrefix(line, "ERROR") {
				t.Fatal(line, fmt.Sprintf("%q", stream))
			}
		}
	})
}
