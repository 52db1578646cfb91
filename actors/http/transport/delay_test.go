package transport

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
)

// arrivals sends bytes to a server and leaves the connection open. It returns each response, and the virtual time after which it
// came, and how long the server has kept the connection, up to a minute. late is how much later the server may give up a request
// that is never complete.
func arrivals(c net.Conn, sent string, late time.Duration) (all []string) {
	start := time.Now()
	elapsed := func() time.Duration {
		d := time.Since(start)
		if sent != "" && d >= headerTimeout && d < time.Minute {
			d -= late
		}
		return d
	}
	_ = c.SetDeadline(start.Add(time.Minute))
	written := make(chan bool)
	go func() {
		defer close(written)
		_, _ = io.WriteString(c, sent) // the server may close the connection earlier
	}()
	in := bufio.NewReader(c)
	method, _, _ := strings.Cut(sent, " ")
	for {
		resp, err := http.ReadResponse(in, &http.Request{Method: method})
		if err != nil {
			all = append(all, fmt.Sprint("end after ", elapsed())) // closing TLS over a pipe may wait for the server
			c.Close()
			<-written
			return all
		}
		body, err := io.ReadAll(resp.Body)
		all = append(all, fmt.Sprintf("%s after %s: %s %v", resp.Status, elapsed(), body, err))
	}
}

// headerTimeout is the ReadHeaderTimeout of both servers.
const headerTimeout = 5 * time.Second

// TestDelaysOfNetHTTP checks that a client with an open connection gets each answer as soon as from net/http, and is not
// disconnected earlier.
func TestDelaysOfNetHTTP(t *testing.T) {
	for name, sent := range requests {
		if len(sent) > 4*bufferSize {
			continue // a pipe has no buffer, so client and server wait for each other
		}
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				defer time.Sleep(time.Second) // net/http lingers before it closes a connection with an unread request
				core := zap.NewNop()
				conns, bareConns := make(chan net.Conn), make(chan net.Conn)
				s, err := listen(t, Config{
					Logger: core, MaxConnsPerClient: func() int { return 0 }, ClientErrors: NewClientErrors(core),
					Addrs: []string{"127.0.0.1:0"}, Listen: func(string, string) (net.Listener, error) { return listener.NewQueue(conns), nil },
					MaxHeaderBytes: 16 << 10, ReadHeaderTimeout: headerTimeout,
				})
				if err != nil {
					t.Fatal(err)
				}
				s.Serve(t.Context(), http.HandlerFunc(echo), func(err error) { t.Error(err) })
				defer s.Close()
				bare := &http.Server{Handler: http.HandlerFunc(echo), MaxHeaderBytes: 16 << 10, ReadHeaderTimeout: headerTimeout, ErrorLog: log.New(io.Discard, "", 0)}
				l := listener.NewQueue(bareConns)
				go bare.Serve(serverSide(t, l)) //nolint:errcheck // it ends with the test
				defer bare.Close()

				var got [2][]string
				for i, to := range []chan net.Conn{conns, bareConns} {
					server, client := net.Pipe()
					to <- server
					got[i] = arrivals(clientSide(t, client), sent, []time.Duration{patience, 0}[i])
				}
				if !slices.Equal(got[0], got[1]) {
					t.Errorf("got\n%s\nwant\n%s", strings.Join(got[0], "\n"), strings.Join(got[1], "\n"))
				}
			})
		})
	}
}
