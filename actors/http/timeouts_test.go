package http

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
)

// deadlineRecorder records the longest read and write timeouts that a handler sets.
type deadlineRecorder struct {
	*httptest.ResponseRecorder
	read, write time.Duration
}

func (d *deadlineRecorder) SetReadDeadline(at time.Time) error {
	d.read = max(d.read, time.Until(at))
	return nil
}

func (d *deadlineRecorder) SetWriteDeadline(at time.Time) error {
	d.write = max(d.write, time.Until(at))
	return nil
}

func TestReadAndWriteTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTestAgent(t)
		s.cfg.Limits.BodyTimeout, s.cfg.Limits.WriteTimeout = time.Minute, time.Hour
		w := &deadlineRecorder{ResponseRecorder: httptest.NewRecorder()}
		s.api(t).ServeHTTP(w, httptest.NewRequest("PUT", "/v1/kv/a", strings.NewReader("value")))
		if w.read != time.Minute || w.write != time.Hour {
			t.Errorf("timeouts: %s to read and %s to write", w.read, w.write)
		}
	})
}

// TestSlowClient sends a large response to a client that needs many write timeouts for it, and to one that stops reading.
func TestSlowClient(t *testing.T) {
	const part, parts = 64 << 10, 16
	for pause, complete := range map[time.Duration]bool{8 * time.Second: true, 12 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			s := newTestAgent(t)
			s.cfg.Limits.WriteTimeout, s.cfg.Limits.KVMaxValueSize = 10*time.Second, parts*part
			s.api(t).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("PUT", "/v1/kv/a", strings.NewReader(strings.Repeat("x", parts*part))))
			s.cfg.Addrs, s.cfg.OwnConns = nil, make(chan net.Conn)
			_, parent := actortest.Parent[messages.HTTP](t, s.sys, New(s.cfg), Name)
			actortest.AwaitReady(t, parent)
			conn, served := net.Pipe()
			defer conn.Close()
			s.cfg.OwnConns <- served
			fmt.Fprint(conn, "GET /v1/kv/a?raw HTTP/1.1\r\nHost: localhost\r\n\r\n")
			got, err := http.ReadResponse(bufio.NewReader(conn), nil)
			for i := 0; i < parts && err == nil; i++ {
				time.Sleep(pause)
				_, err = io.CopyN(io.Discard, got.Body, part)
			}
			if (err == nil) != complete {
				t.Errorf("with pauses of %s: %v", pause, err)
			}
		})
	}
}

func TestStalledBodyGetsAResponse(t *testing.T) {
	s := newSnapshotAgent(t)
	s.cfg.Limits.BodyTimeout = 20 * time.Millisecond
	_, _, socks := s.listen(t)
	for _, c := range []struct {
		request        string
		length, status int
		text           string
	}{
		{"PUT /v1/kv/a", 9, http.StatusBadRequest, "the body is incomplete"},
		{"PUT /v1/kv/a", 100_000, http.StatusBadRequest, "the body is incomplete"},
		{"PUT /v1/nothing", 100_000, http.StatusNotFound, "Invalid URL path"},
		{"PUT /v1/snapshot", 100_000, http.StatusBadRequest, "the body is incomplete"},
	} {
		conn, err := net.Dial("tcp", strings.TrimPrefix(socks.url(anyPort, ""), "http://"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n{", c.request, c.length)
		got, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		text, _ := io.ReadAll(got.Body)
		_ = got.Body.Close()
		if got.StatusCode != c.status || !strings.HasPrefix(string(text), c.text) || !got.Close {
			t.Errorf("%+v: status %d, %q, closes the connection: %t", c, got.StatusCode, text, got.Close)
		}
	}
}
