package transport

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait")) // it sleeps for half a second
}

// startServer starts a Server with the Handler, and returns it with its log. A limit of 0 is no limit.
func startServer(t *testing.T, maxConnsPerClient int, h http.HandlerFunc) (*Server, *observer.ObservedLogs) {
	t.Helper()
	core, logs := observer.New(zap.WarnLevel)
	log := zap.New(core)
	s, err := listen(t, Config{
		Logger: log, Addrs: []string{"127.0.0.1:0"}, MaxConnsPerClient: func() int { return maxConnsPerClient }, ClientErrors: NewClientErrors(log),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	s.Serve(t.Context(), h, func(err error) { t.Errorf("a socket failed: %v", err) })
	return s, logs
}

func dial(t *testing.T, s *Server) (net.Conn, *bufio.Reader) {
	t.Helper()
	c, err := net.Dial("tcp", s.Addrs()[0].String())
	if err != nil {
		t.Fatal(err)
	}
	c = clientSide(t, c)
	t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(30 * time.Second))
	return c, bufio.NewReader(c)
}

func send(t *testing.T, c io.Writer, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if _, err := fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: x\r\n\r\n", path); err != nil {
			t.Fatal(err)
		}
	}
}

func receive(t *testing.T, in *bufio.Reader) string {
	t.Helper()
	resp, err := http.ReadResponse(in, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(resp.StatusCode, " ", string(body))
}

// TestRefusedBeforeTheEnd sends requests that are refused before they have arrived completely. The
// client reads the answer only after it has sent everything, and must get it.
func TestRefusedBeforeTheEnd(t *testing.T) {
	s, _ := startServer(t, 0, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no", http.StatusForbidden) })
	long := strings.Repeat("x", 32<<20)
	for _, tt := range []struct{ name, request, want string }{
		{"headers", "GET / HTTP/1.1\r\nHost: x\r\nX-Long: " + long + "\r\n\r\n", "431 431 Request Header Fields Too Large"},
		{"body", fmt.Sprintf("PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", len(long), long), "403 no\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, in := dial(t, s)
			if _, err := io.WriteString(c, tt.request); err != nil {
				t.Fatal(err)
			}
			if got := receive(t, in); got != tt.want {
				t.Errorf("%q, want %q", got, tt.want)
			}
		})
	}
}

// TestTLSToHTTPPort speaks TLS to the HTTP port. The client gets an HTTP response with the
// reason, and the log has one line.
func TestTLSToHTTPPort(t *testing.T) {
	s, logs := startServer(t, 0, func(http.ResponseWriter, *http.Request) { t.Error("the Handler got a request") })
	for range 2 {
		c, in := dial(t, s)
		if _, err := c.Write([]byte{tlsHandshake, 3, 1}); err != nil {
			t.Fatal(err)
		}
		if got := receive(t, in); got != "400 This port speaks HTTP, not HTTPS.\n" {
			t.Errorf("%q", got)
		}
		c.Close()
	}
	if logs.Len() != 1 {
		t.Errorf("the log says %v, want one line", logs.All())
	}
}

func TestErrorLog(t *testing.T) {
	core, logs := observer.New(zap.DebugLevel)
	log := NewClientErrors(zap.New(core)).errorLog()
	for _, tt := range []struct{ line, want string }{
		{"http: TLS handshake error from 10.0.0.1:5: remote error: tls: bad certificate", "warn rejected a connection to the HTTPS port"},
		{"http: TLS handshake error from 10.0.0.1:6: remote error: tls: bad certificate", ""}, // the same client
		{"http: TLS handshake error from 10.0.0.2:5: EOF", "debug http: TLS handshake error from 10.0.0.2:5: EOF"},
		{"http: panic serving 10.0.0.3:5: boom\ngoroutine 1", "error panic while serving a connection: 10.0.0.3:5: boom"},
		{"http: something else", "debug http: something else"},
	} {
		log.Println(tt.line)
		got := ""
		for _, e := range logs.TakeAll() {
			got += e.Level.String() + " " + e.Message
		}
		if got != tt.want {
			t.Errorf("%s: logged %q, want %q", tt.line, got, tt.want)
		}
	}
}

// TestFailed checks that a broken socket is reported, and a closed one is not.
func TestFailed(t *testing.T) {
	core := zap.NewNop()
	s, err := Listen(Config{
		Logger: core, Addrs: []string{"127.0.0.1:0"}, MaxConnsPerClient: func() int { return 0 }, ClientErrors: NewClientErrors(core),
		Listen: func(network, address string) (net.Listener, error) {
			l, err := net.Listen(network, address)
			return broken{l}, err
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	failed := make(chan error, 2)
	s.Serve(t.Context(), http.NotFoundHandler(), func(err error) { failed <- err })
	if err, want := <-failed, s.Addrs()[0].String()+" stopped accepting connections: "+errBroken.Error(); err.Error() != want || !errors.Is(err, errBroken) {
		t.Errorf("%v, want %s", err, want)
	}
	s.StopAccepting()
	s.Close()
	if len(failed) != 0 {
		t.Errorf("reported after Close: %v", <-failed)
	}
}

var errBroken = errors.New("network card removed")

type broken struct{ net.Listener }

func (broken) Accept() (net.Conn, error) { return nil, errBroken }
