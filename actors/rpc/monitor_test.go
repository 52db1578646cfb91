package rpc

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/agentrpc"
)

func entry(seq int, text string) messages.LogEntry {
	return messages.LogEntry{Seq: uint64(seq), Level: zapcore.InfoLevel, Logger: "serf", Text: text}
}

func update(seq int) messages.LogUpdate {
	return messages.LogUpdate{Entry: entry(seq, fmt.Sprint(seq))}
}

// subscription prepares the answer to the next SubscribeLogs, and returns the channel for its
// entries. The channel has no buffer, so an entry has been received when the send returns.
func (s *fixture) subscription(id int, recent ...messages.LogEntry) chan messages.LogUpdate {
	entries := make(chan messages.LogUpdate)
	s.subscriptions <- &messages.LogSubscription{ID: uint64(id), Recent: recent, Entries: entries}
	return entries
}

const linePrefix = "0001/01/01 00:00:00 [INFO] serf: "

func TestMonitor(t *testing.T) {
	s := newFixture(t, nil)
	actortest.AwaitReady(t, s.parent)
	entries := s.subscription(7, entry(1, "recent"))
	c := s.connectWithHandshake(t)

	c.send(agentrpc.Monitor, &agentrpc.MonitorRequest{LogLevel: "INFO"})
	c.wantHeader("")
	const seq = 2
	if got := c.readLogLine(seq); got != linePrefix+"recent" {
		t.Errorf("%q", got)
	}
	entries <- update(2)
	if got := c.readLogLine(seq); got != linePrefix+"2" {
		t.Errorf("%q", got)
	}

	// Other commands are answered in between, and a second monitor is refused.
	c.send(agentrpc.Stats)
	c.wantHeader("")
	c.read(&map[string]map[string]string{})
	c.send(agentrpc.Monitor, &agentrpc.MonitorRequest{LogLevel: "INFO"})
	c.wantHeader(agentrpc.MonitorExists)

	// A stop command for another request has no effect.
	c.send(agentrpc.Stop, &agentrpc.StopRequest{Stop: 99})
	c.wantHeader("")
	entries <- messages.LogUpdate{Entry: entry(3, "3"), Lost: 2}
	if got := c.readLogLine(seq); !strings.HasSuffix(got, " [WARN] agent: 2 log lines were dropped because this client reads too slowly") {
		t.Errorf("%q", got)
	}
	if got := c.readLogLine(seq); got != linePrefix+"3" {
		t.Errorf("%q", got)
	}

	// After the stop, a new monitor can start.
	c.send(agentrpc.Stop, &agentrpc.StopRequest{Stop: seq})
	c.wantHeader("")
	if got := actortest.Next[*messages.UnsubscribeLogs](t, s.logs); got.ID != 7 {
		t.Errorf("unsubscribed %d", got.ID)
	}
	s.subscription(8, entry(4, "as JSON"))
	c.send(agentrpc.Monitor, &agentrpc.MonitorRequest{LogLevel: "debug", JSON: true})
	c.wantHeader("")
	if got := c.readLogLine(c.seq); got != `{"@level":"info","@message":"as JSON","@module":"serf","@timestamp":"0001-01-01T00:00:00Z"}` {
		t.Errorf("%q", got)
	}

	// The end of the connection ends the monitor.
	_ = c.Close()
	if got := actortest.Next[*messages.UnsubscribeLogs](t, s.logs); got.ID != 8 {
		t.Errorf("unsubscribed %d", got.ID)
	}
}

func TestMonitorWhileLogsAreDown(t *testing.T) {
	s := newFixture(t, nil)
	actortest.AwaitReady(t, s.parent)
	c := s.connectWithHandshake(t)
	c.send(agentrpc.Monitor, &agentrpc.MonitorRequest{LogLevel: "INFO"})
	c.wantHeader(messages.ErrUnavailable.Error())
	s.subscription(1)
	c.send(agentrpc.Monitor, &agentrpc.MonitorRequest{LogLevel: "INFO"})
	c.wantHeader("")
}

func TestMonitorCancelsItsRequest(t *testing.T) {
	sys := actortest.System(t)
	logs := actortest.NewProbe(t, sys, "logs")
	ctx, disconnect := context.WithCancel(t.Context())
	disconnect()
	m := &monitor{conn: &conn{srv: &server{cfg: Config{Logs: logs.Address[messages.Logs](sys)}}}, ctx: ctx}
	if _, err := m.subscribe(); err == nil {
		t.Fatal("subscribed without a response")
	}
	request := actortest.Next[*messages.SubscribeLogs](t, logs)
	if got := actortest.Next[*messages.CancelSubscribeLogs](t, logs); got.Request != request {
		t.Errorf("cancelled %p, want the request %p", got.Request, request)
	}
}

// TestMonitorContinuesAfterLogsRestart restarts the logs actor during a monitor. No line is lost or
// repeated.
func TestMonitorContinuesAfterLogsRestart(t *testing.T) {
	s := newFixture(t, nil)
	actortest.AwaitReady(t, s.parent)
	before := s.subscription(1, entry(1, "1"), entry(2, "2"))
	after := s.subscription(2, entry(2, "2"), entry(3, "3"), entry(4, "4"))
	c := s.connectWithHandshake(t)
	c.send(agentrpc.Monitor, &agentrpc.MonitorRequest{LogLevel: "INFO"})
	c.wantHeader("")
	before <- update(3)
	close(before)
	after <- update(4) // also among the recent entries
	after <- update(5)
	for seq := 1; seq <= 5; seq++ {
		if got, want := c.readLogLine(c.seq), linePrefix+fmt.Sprint(seq); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	_ = c.Close()
	if got := actortest.Next[*messages.UnsubscribeLogs](t, s.logs); got.ID != 2 {
		t.Errorf("unsubscribed %d", got.ID)
	}
}

// TestSlowReader sends more lines than all buffers hold to a client that does not read. The monitor
// does not block. When the client reads again, it gets each line or a report that it was lost.
func TestSlowReader(t *testing.T) {
	s := newFixture(t, nil)
	actortest.AwaitReady(t, s.parent)
	entries := s.subscription(1)
	c := s.connectWithHandshake(t)
	if err := c.Conn.(*net.TCPConn).SetReadBuffer(64 << 10); err != nil {
		t.Fatal(err)
	}
	c.send(agentrpc.Monitor, &agentrpc.MonitorRequest{LogLevel: "INFO"})
	c.wantHeader("")

	const total = 4000
	long := strings.Repeat("x", 8<<10)
	for seq := 1; seq <= total; seq++ {
		entries <- messages.LogUpdate{Entry: entry(seq, fmt.Sprintf("%d %s", seq, long))}
	}

	seen, lost, reported := 0, 0, false
	for seen+lost < total {
		line := c.readLogLine(c.seq)
		var n int
		if _, err := fmt.Sscanf(line, "%s %s [WARN] agent: %d log line", new(string), new(string), &n); err == nil {
			lost, reported = lost+n, true
			continue
		}
		if _, err := fmt.Sscanf(line, linePrefix+"%d ", &n); err != nil {
			t.Fatalf("%.80q: %v", line, err)
		}
		if seen++; n != seen+lost {
			t.Fatalf("line %d arrived after %d lines and %d lost ones", n, seen, lost)
		}
	}
	if !reported {
		t.Error("no line was lost: the buffers of this machine are larger than the test expects")
	}
}

func TestMonitorReportsFailedFilter(t *testing.T) {
	s := newFixture(t, func(cfg *Config) {
		cfg.ParseLogFilter = func(context.Context, string) (messages.LogFilter, error) {
			return func(messages.LogEntry) (bool, error) { return true, errors.New("too slow") }, nil
		}
	})
	actortest.AwaitReady(t, s.parent)
	s.subscription(7, entry(1, "recent"), entry(2, "recent"))
	c := s.connectWithHandshake(t)
	c.send(agentrpc.Monitor, &agentrpc.MonitorRequest{LogLevel: agentrpc.FilteredLevel + "INFO", Filter: "x"})
	c.wantHeader("")
	c.wantHeader("too slow")
	actortest.Next[*messages.UnsubscribeLogs](t, s.logs)
}
