package dataplane

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// broken is a connection that panics when it is read.
type broken struct{ net.Conn }

func (broken) Read([]byte) (int, error) { panic("a bug") }

// TestPanic panics in each direction of a connection. Both sides must be closed, and the proxy must keep running.
func TestPanic(t *testing.T) {
	for _, first := range []bool{true, false} {
		a, client := net.Pipe()
		b, service := net.Pipe()
		if first {
			a = broken{a}
		} else {
			b = broken{b}
		}
		core, logged := observer.New(zap.ErrorLevel)
		func() {
			defer (&sidecar{log: zap.New(core)}).recoverPanic()
			join(a, b)
		}()
		for _, c := range []net.Conn{client, service} {
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) || logged.Len() != 1 {
				t.Errorf("the other end reads %v, and the log has %d errors", err, logged.Len())
			}
		}
	}
}

// TestHandshakeQueue starts more handshakes from one address than may run concurrently, and then more than may wait.
func TestHandshakeQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logged := observer.New(zap.WarnLevel)
		p := &sidecar{log: zap.New(core), stats: newStats("db", "dc1")}
		p.active.Publish(&activePlan{Plan: &traffic.Plan{Own: proxy.Sidecar{MaxInboundConnections: 6 * maxHandshakes}}})
		c, _ := net.Pipe()
		running, rejected := make(chan func(), 4*maxHandshakes), make(chan bool, 4*maxHandshakes)
		for range 3*maxHandshakes + 1 {
			go func() {
				if done, ok := p.beginHandshake(c); ok {
					running <- done
				} else {
					rejected <- true
				}
			}()
		}
		expect := func(when string, wantRunning, wantRejected int) {
			t.Helper()
			if synctest.Wait(); len(running) != wantRunning || len(rejected) != wantRejected {
				t.Fatalf("%s, %d run and %d are rejected; want %d and %d", when, len(running), len(rejected), wantRunning, wantRejected)
			}
		}
		finish := func() {
			for range maxHandshakes {
				(<-running)()
			}
		}
		expect("at first", maxHandshakes, 1)
		if logged.Len() != 2 {
			t.Errorf("want one warning about queueing and one about the rejection, got %v", logged.All())
		}
		finish()
		expect("after the first have finished", maxHandshakes, 1)
		time.Sleep(handshakeWait)
		expect("after the timeout", maxHandshakes, maxHandshakes+1)
		if finish(); len(p.guard.handshakes) != 0 {
			t.Errorf("the queue is kept: %v", p.guard.handshakes)
		}
	})
}

// TestStreamLimitIsReported opens the last stream that a connection allows, twice. The log must report it once.
func TestStreamLimitIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logged := observer.New(zap.WarnLevel)
		p, from := &sidecar{cfg: &Config{Lifecycle: NewLifecycle()}, log: zap.New(core), stats: newStats("db", "dc1")}, &downstream{}
		r := httptest.NewRequestWithContext(context.WithValue(t.Context(), downstreamKey{}, from), http.MethodGet, "/", nil)
		for _, open := range []int32{maxStreams - 2, maxStreams - 1, maxStreams - 1} {
			from.streams.Store(open)
			p.http2Handler(http.NotFoundHandler()).ServeHTTP(httptest.NewRecorder(), r)
		}
		if n := p.cfg.Lifecycle.HTTP2Requests(); n != 3 {
			t.Errorf("counted %d requests, want 3", n)
		}
		metrics := httptest.NewRecorder()
		if p.stats.ServeHTTP(metrics, r); logged.Len() != 1 || !strings.Contains(metrics.Body.String(), `limit="http2_streams",local_cluster="db"} 2`) {
			t.Errorf("the log has %v, and the metrics are\n%s", logged.All(), metrics.Body)
		}
	})
}

// TestStalledClient writes to clients that read nothing.
func TestStalledClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		us, client := net.Pipe()
		defer client.Close()
		c := &stallConn{Conn: us, stall: time.Minute}
		begun := time.Now()
		if _, err := c.Write([]byte("x")); err == nil || time.Since(begun) != time.Minute {
			t.Errorf("a write that nobody reads ends after %s with %v, want a minute", time.Since(begun), err)
		}
		_ = c.SetWriteDeadline(time.Now().Add(time.Second)) // as TLS does before it sends close_notify
		begun = time.Now()
		if _, err := c.Write([]byte("x")); err == nil || time.Since(begun) != time.Second {
			t.Errorf("a write with a time limit ends after %s with %v, want a second", time.Since(begun), err)
		}
	})
}
