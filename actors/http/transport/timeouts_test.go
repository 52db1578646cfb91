package transport

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
)

// pipeTo starts a Server with one socket in memory, and returns a connection to it.
func pipeTo(t *testing.T, cfg Config, h http.HandlerFunc) net.Conn {
	t.Helper()
	client, server := net.Pipe()
	return pipeThrough(t, cfg, client, server, h)
}

// pipeThrough is pipeTo with the given ends of the connection.
func pipeThrough(t *testing.T, cfg Config, client, server net.Conn, h http.HandlerFunc) net.Conn {
	t.Helper()
	socket := listener.NewQueue(make(chan net.Conn))
	cfg.Logger, cfg.ClientErrors, cfg.MaxConnsPerClient = zap.NewNop(), NewClientErrors(zap.NewNop()), func() int { return 0 }
	cfg.Listen = func(string, string) (net.Listener, error) { return socket, nil }
	s, err := listen(t, cfg)
	if err != nil {
		t.Fatal(err)
	}
	s.Serve(t.Context(), h, func(err error) { t.Errorf("the socket failed: %v", err) })
	t.Cleanup(func() {
		client.Close()
		s.Close()
	})
	socket.Pass(server)
	return clientSide(t, client)
}

// closedAfter returns the virtual time until the server closes a connection, or a day if it does not.
func closedAfter(c net.Conn) time.Duration {
	start := time.Now()
	_ = c.SetReadDeadline(start.Add(24 * time.Hour))
	_, _ = io.Copy(io.Discard, c)
	return time.Since(start).Truncate(time.Second)
}

func TestIdleTimeout(t *testing.T) {
	for idle, want := range map[time.Duration]time.Duration{0: 24 * time.Hour, time.Minute: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			c := pipeTo(t, Config{Addrs: []string{"127.0.0.1:0"}, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: idle}, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/slow" {
					time.Sleep(time.Hour)
				}
				w.Header().Set("Content-Length", "0")
				w.WriteHeader(http.StatusOK)
			})
			in := bufio.NewReader(c)
			for _, next := range []string{"/", "/slow", "/"} { // the timeout restarts with each request, and spares a slow one
				send(t, c, next)
				receive(t, in)
				time.Sleep(40 * time.Second)
			}
			send(t, c, "/")
			receive(t, in)
			if got := closedAfter(c); got != want {
				t.Errorf("with an idle timeout of %s: closed after %s, want %s", idle, got, want)
			}
		})
	}
}

func TestHeaderTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := pipeTo(t, Config{Addrs: []string{"127.0.0.1:0"}, ReadHeaderTimeout: time.Minute, HandshakeTimeout: time.Second}, nil)
		if got := closedAfter(c); got != time.Minute {
			t.Errorf("a silent client was disconnected after %s", got)
		}
	})
}

func TestHandshakeTimeout(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{0: time.Minute, time.Second: time.Second, time.Hour: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			c := pipeTo(t, Config{TLSAddrs: []string{"127.0.0.1:0"}, TLS: tlsConfig(), ReadHeaderTimeout: time.Minute, HandshakeTimeout: timeout}, nil)
			if got := closedAfter(c); got != want {
				t.Errorf("with a timeout of %s, a silent client was disconnected after %s", timeout, got)
			}
		})
	}
}
