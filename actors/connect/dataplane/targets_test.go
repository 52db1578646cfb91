package dataplane

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/connectivity"
)

// pipeServer is an HTTP/1 server that counts its connections.
type pipeServer struct{ dials, open atomic.Int32 }

func (s *pipeServer) dial(context.Context, string, ...string) (net.Conn, error) {
	client, server := net.Pipe()
	s.dials.Add(1)
	s.open.Add(1)
	go func() {
		defer s.open.Add(-1)
		in := bufio.NewReader(server)
		for _, err := http.ReadRequest(in); err == nil; _, err = http.ReadRequest(in) {
			_, _ = io.WriteString(server, "HTTP/1.1 204 No Content\r\n\r\n")
		}
	}()
	return client, nil
}

func getThrough(t *testing.T, pool *connPool) {
	t.Helper()
	resp, err := pool.h1.RoundTrip(httptest.NewRequest(http.MethodGet, "http://up:1/", nil))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	synctest.Wait()
}

func TestHTTP1ConnectionsExpire(t *testing.T) {
	for maxAge, want := range map[time.Duration]int32{0: 1, time.Minute: 3} {
		synctest.Test(t, func(t *testing.T) {
			s := new(pipeServer)
			pool := new(targets).of("key", maxAge, s.dial)
			defer pool.close()
			for range 150 {
				time.Sleep(time.Second)
				getThrough(t, pool)
			}
			if s.dials.Load() != want || s.open.Load() != 1 {
				t.Errorf("maximum age %v: %d of %d connections are open, want 1 of %d", maxAge, s.open.Load(), s.dials.Load(), want)
			}
		})
	}
}

func TestReplacedPoolKeepsNoConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, all, plan := new(pipeServer), new(targets), planWithUpstreams("db")
		defer all.close()
		pool := all.of(plan.Upstreams["db"].Targets()[0].Key, time.Minute, s.dial)
		getThrough(t, pool)
		for i, step := range []struct {
			plan          *activePlan
			before, after int32 // the connections before and after a request
		}{{plan, 1, 1}, {planWithUpstreams(), 0, 0}, {plan, 0, 1}} {
			all.drainReplaced(step.plan.Plan)
			synctest.Wait()
			before := s.open.Load()
			getThrough(t, pool)
			if before != step.before || s.open.Load() != step.after {
				t.Errorf("step %d: %d and then %d connections, want %d and %d", i, before, s.open.Load(), step.before, step.after)
			}
		}
	})
}

func TestHTTP2ConnectionsExpire(t *testing.T) {
	for name, tt := range map[string]struct {
		maxAge      time.Duration
		endless     bool
		dials, open int
	}{
		"no limit": {0, false, 1, 1}, "short requests": {time.Minute, false, 20, 0}, "endless streams": {time.Minute, true, 4, 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newFrameServer(t, func(f *http2.Framer, _ int32, stream uint32) {
				time.Sleep(31 * time.Second) // every second request outlasts its connection's age
				respondOK(f, stream, !tt.endless)
			})
			s.maxAge = tt.maxAge
			for range 40 {
				err := s.send(t.Context(), "up:1", nil)
				if err != nil {
					t.Fatalf("%s: %v", name, err)
				}
			}
			time.Sleep(time.Second)
			synctest.Wait()
			if dials, open := int(s.dials.Load()), len(s.conns["up:1"]); dials != tt.dials || open != tt.open {
				t.Errorf("%s: %d of %d connections are open, want %d of %d", name, open, dials, tt.open, tt.dials)
			}
		})
	}
}

func TestAuthzClientsExpire(t *testing.T) {
	for maxAge, want := range map[time.Duration]bool{0: false, time.Minute: true} {
		synctest.Test(t, func(t *testing.T) {
			clients := new(authzClients)
			defer clients.close()
			use := func() *authzClient {
				client, err := clients.acquire(authzClientKey{address: "up:1"}, maxAge, nil)
				if err != nil {
					t.Fatal(err)
				}
				client.calls.RUnlock()
				return client
			}
			first := use()
			time.Sleep(2 * time.Minute)
			replaced, closed := use() != first, first.GetState() == connectivity.Shutdown
			if replaced != want || closed != want {
				t.Errorf("maximum age %v: replaced: %t, closed: %t", maxAge, replaced, closed)
			}
		})
	}
}
