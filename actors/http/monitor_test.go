package http

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/msgtrace"
	"github.com/actor-consul/consul/messages"
)

// lineReader is an http.ResponseWriter whose body a test reads line by line while it is written.
type lineReader struct {
	header http.Header
	status int
	in     *io.PipeWriter
	lines  *bufio.Scanner
	flushs atomic.Int64
}

func newLineReader() *lineReader {
	r, w := io.Pipe()
	return &lineReader{header: http.Header{}, in: w, lines: bufio.NewScanner(r)}
}

func (p *lineReader) Header() http.Header         { return p.header }
func (p *lineReader) WriteHeader(status int)      { p.status = status }
func (p *lineReader) Write(b []byte) (int, error) { return p.in.Write(b) }
func (p *lineReader) Flush()                      { p.flushs.Add(1) }

// next returns the next line, or "end" after the last one.
func (p *lineReader) next() string {
	if !p.lines.Scan() {
		return "end"
	}
	return p.lines.Text()
}

// fakeLogs stands in for the logs actor. Each SubscribeLogs gets the next of its subscriptions.
type fakeLogs struct {
	subscriptions chan *messages.LogSubscription
	unsubscribed  []uint64
}

func newFakeLogs(books ...*messages.LogSubscription) *fakeLogs {
	l := &fakeLogs{subscriptions: make(chan *messages.LogSubscription, 4)}
	for _, b := range books {
		l.subscriptions <- b
	}
	return l
}

func (l *fakeLogs) handle(ctx actor.Context) bool {
	switch msg := ctx.Message().(type) {
	case *messages.SubscribeLogs:
		select {
		case book := <-l.subscriptions:
			msg.Answer(book)
		default:
			msg.Refuse(messages.ErrUnavailable)
		}
	case *messages.UnsubscribeLogs:
		l.unsubscribed = append(l.unsubscribed, msg.ID)
	}
	return true
}

// infoPrefix begins the line of each entry. jsonLine is the first entry in JSON.
const (
	infoPrefix = "0001/01/01 00:00:00 [INFO] "
	jsonLine   = `{"@level":"info","@message":"line 1","@timestamp":"0001-01-01T00:00:00Z"}`
)

func entry(seq uint64) messages.LogEntry {
	return messages.LogEntry{Seq: seq, Text: fmt.Sprint("line ", seq)}
}

// startMonitor starts a request for a stream and returns its response.
func startMonitor(ctx context.Context, a *api, target string) *lineReader {
	p := newLineReader()
	r, err := http.NewRequestWithContext(ctx, "GET", target, nil)
	if err != nil {
		panic(err)
	}
	go func() {
		a.ServeHTTP(p, r)
		p.in.Close()
	}()
	return p
}

func TestMonitor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestAgent(t)
		first, second := make(chan messages.LogUpdate, 8), make(chan messages.LogUpdate, 8)
		logs := newFakeLogs(&messages.LogSubscription{ID: 1, Recent: []messages.LogEntry{entry(1), entry(2)}, Entries: first})
		s.handlers["logs"] = logs.handle
		a := s.api(t)
		p := startMonitor(t.Context(), a, "/v1/agent/monitor?loglevel=debug")

		first <- messages.LogUpdate{Entry: entry(3)}
		first <- messages.LogUpdate{Entry: entry(9), Lost: 5}
		want := []string{infoPrefix + "line 1", infoPrefix + "line 2", infoPrefix + "line 3", time.Now().Format("2006/01/02 15:04:05") + " [WARN] http: 5 log lines were dropped because this client reads too slowly", infoPrefix + "line 9"}
		for _, line := range want {
			if got := p.next(); got != line {
				t.Fatalf("%q, want %q", got, line)
			}
		}
		if p.status != http.StatusOK || p.flushs.Load() == 0 || p.header.Get("Content-Type") != typeText {
			t.Errorf("status %d, %d flushes, %v", p.status, p.flushs.Load(), p.header)
		}
		if n := a.inFlight.Count(); n != 0 {
			t.Error("a drain would wait for the stream")
		}

		// The logs actor restarts. Meanwhile SubscribeLogs fails. The new subscription repeats
		// entries that have been written already.
		close(first)
		synctest.Wait()
		logs.subscriptions <- &messages.LogSubscription{ID: 2, Recent: []messages.LogEntry{entry(3), entry(9), entry(10)}, Entries: second}
		if got := p.next(); got != infoPrefix+"line 10" {
			t.Errorf("after the restart: %q, want line 10", got)
		}

		a.startDraining()
		if got := p.next(); got != "end" {
			t.Errorf("after the drain began: %q", got)
		}
		synctest.Wait()
		if !slices.Equal(logs.unsubscribed, []uint64{1, 2}) {
			t.Errorf("unsubscribed %v, want 1 and 2", logs.unsubscribed)
		}
	})
}

func TestMonitorJSON(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestAgent(t)
		logs := newFakeLogs(&messages.LogSubscription{ID: 1, Recent: []messages.LogEntry{entry(1)}, Entries: make(chan messages.LogUpdate)})
		s.handlers["logs"] = logs.handle
		ctx, cancel := context.WithCancel(t.Context())
		p := startMonitor(ctx, s.api(t), "/v1/agent/monitor?logjson")
		if got := p.next(); got != jsonLine {
			t.Errorf("%q", got)
		}
		cancel() // the client closes the connection
		if got := p.next(); got != "end" {
			t.Errorf("%q after the client closed the connection", got)
		}
		synctest.Wait()
		if !slices.Equal(logs.unsubscribed, []uint64{1}) {
			t.Errorf("unsubscribed %v, want 1", logs.unsubscribed)
		}
	})
}

func TestMonitorLevel(t *testing.T) {
	if got := call(newTestAgent(t).api(t), "GET", "/v1/agent/monitor?loglevel=odd", ""); got.Code != http.StatusBadRequest || got.Body.String() != "Unknown log level: odd" {
		t.Errorf("%d %s", got.Code, got.Body)
	}
}

func TestMonitorReportsFailedFilter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestAgent(t)
		s.handlers["logs"] = newFakeLogs(&messages.LogSubscription{ID: 1, Recent: []messages.LogEntry{entry(1), entry(2)}}).handle
		a := s.api(t)
		a.cfg.ParseLogFilter = func(context.Context, string) (messages.LogFilter, error) {
			return func(messages.LogEntry) (bool, error) { return true, errors.New("too slow") }, nil
		}
		p := startMonitor(t.Context(), a, "/v1/agent/monitor?filter=x")
		if first, second := p.next(), p.next(); !strings.Contains(first, "closed the log stream: too slow") || second != "end" {
			t.Errorf("got %q and %q, want only the error", first, second)
		}
	})
}

func TestMonitorReportsItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestAgent(t)
		s.handlers["logs"] = func(ctx actor.Context) bool {
			msg, ok := ctx.Message().(*messages.SubscribeLogs)
			if ok {
				msg.Refuse(messages.ErrOverloaded)
			}
			return ok
		}
		p := startMonitor(t.Context(), s.api(t), "/v1/agent/monitor")
		if first, second := p.next(), p.next(); p.status != http.StatusTooManyRequests || first != messages.ErrOverloaded.Error() || second != "end" {
			t.Errorf("got status %d with %q and %q, want 429 and only the error", p.status, first, second)
		}
		if got := p.header.Get("Retry-After"); got != "1" {
			t.Errorf("Retry-After is %q, want 1", got)
		}
	})
}

// TestMonitorOfHungLogsActor checks that the client gets its headers, and the lines once the actor responds.
func TestMonitorOfHungLogsActor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestAgent(t)
		requests := make(chan *messages.SubscribeLogs, 1)
		s.handlers["logs"] = func(ctx actor.Context) bool {
			if msg, ok := ctx.Message().(*messages.SubscribeLogs); ok {
				requests <- msg
			}
			return true
		}
		p := startMonitor(t.Context(), s.api(t), "/v1/agent/monitor?logjson")
		time.Sleep(headersWithin)
		synctest.Wait()
		if p.status != http.StatusOK || p.flushs.Load() != 1 {
			t.Errorf("got status %d and %d flushes, want the headers", p.status, p.flushs.Load())
		}
		(<-requests).Answer(&messages.LogSubscription{ID: 1, Recent: []messages.LogEntry{entry(1)}})
		if got := p.next(); got != jsonLine {
			t.Errorf("got %q, want the first line", got)
		}
	})
}

func TestMonitorCancelsItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestAgent(t)
		var request, cancelled *messages.SubscribeLogs
		s.handlers["logs"] = func(ctx actor.Context) bool {
			switch msg := ctx.Message().(type) {
			case *messages.SubscribeLogs:
				request = msg
			case *messages.CancelSubscribeLogs:
				cancelled = msg.Request
			}
			return true
		}
		ctx, disconnect := context.WithCancel(t.Context())
		startMonitor(ctx, s.api(t), "/v1/agent/monitor")
		synctest.Wait()
		disconnect()
		synctest.Wait()
		if request == nil || cancelled != request {
			t.Errorf("cancelled %p, want the request %p", cancelled, request)
		}
	})
}

func TestTraceReportsItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newTestAgent(t).api(t)
		a.cfg.Tracer = msgtrace.New("agent")
		for err := error(nil); err == nil; {
			_, err = a.cfg.Tracer.Subscribe(t.Context(), msgtrace.Filter{})
		}
		p := startMonitor(t.Context(), a, "/v1/agent/actors/trace")
		if first, second := p.next(), p.next(); !strings.Contains(first, "64 traces are running; stop one") || second != "end" {
			t.Errorf("got %q and %q, want only the error", first, second)
		}
	})
}
