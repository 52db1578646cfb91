package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestReuse checks that successive calls use the same stream until the server answers one with an
// error.
func TestReuse(t *testing.T) {
	f, p := newFakeServer(t, echo), newPool(t, nil)
	for _, key := range []string{"a", "b", "bad", "c", "d"} {
		got, err := get(t.Context(), p, f.addr(), key)
		var remote RemoteError
		switch {
		case key == "bad" && (!errors.As(err, &remote) || err.Error() != "no such thing"):
			t.Errorf("the refused call: %v", err)
		case key != "bad" && (got != "KVS.Get "+key || err != nil):
			t.Errorf("got %q, %v", got, err)
		}
	}
	if conns, streams := f.counts(); conns != 1 || streams != 2 {
		t.Errorf("%d connections, %d streams, want 1 and 2", conns, streams)
	}
}

// TestWriteAfterRefusal checks that a write does not use a stream that the server closes after an
// error, as Consul's servers do for an unknown method.
func TestWriteAfterRefusal(t *testing.T) {
	f, p := newFakeServer(t, func(s *serverStream) {
		var args any
		req, ok := s.next(&args)
		switch {
		case !ok:
		case req.ServiceMethod == "KVS.Get":
			s.answer(&frame.ResponseHeader{Seq: req.Seq, Error: "rpc: can't find method KVS.Get"}, struct{}{})
		default:
			s.answer(&frame.ResponseHeader{Seq: req.Seq}, true)
			_, _ = s.next(&args)
		}
	}), newPool(t, nil)
	for range 20 {
		if _, err := get(t.Context(), p, f.addr(), "k"); err == nil {
			t.Fatal("the unknown method was not refused")
		}
		if err := put(t.Context(), p, f.addr()); err != nil {
			t.Fatalf("the write after it: %v", err)
		}
	}
}

// TestConcurrentCalls checks that many calls wait for their answers on one connection.
func TestConcurrentCalls(t *testing.T) {
	const calls = 200
	var waiting sync.WaitGroup
	waiting.Add(calls)
	f := newFakeServer(t, func(s *serverStream) {
		var args wire.KeyRequest
		req, ok := s.next(&args)
		if !ok {
			return
		}
		waiting.Done()
		waiting.Wait() // until all calls have arrived
		s.answer(&frame.ResponseHeader{Seq: req.Seq}, args.Key)
		_, _ = s.next(&args)
	})
	p := newPool(t, nil)
	var all sync.WaitGroup
	for i := range calls {
		all.Go(func() {
			key := fmt.Sprint(i)
			if got, err := get(t.Context(), p, f.addr(), key); got != key || err != nil {
				t.Errorf("key %s: %q, %v", key, got, err)
			}
		})
	}
	all.Wait()
	if conns, streams := f.counts(); conns != 1 || streams != calls {
		t.Errorf("%d connections, %d streams, want 1 and %d", conns, streams, calls)
	}
}

// TestUnreachableServer calls an address where no server listens.
func TestUnreachableServer(t *testing.T) {
	addr := fmt.Sprint("127.0.0.1:", agenttest.FreePort(t))
	p := newPool(t, nil)
	for range 2 {
		if err := put(t.Context(), p, addr); !unsent(err) || !strings.Contains(err.Error(), addr) {
			t.Errorf("err = %v, want an Unsent that names %s", err, addr)
		}
	}
}

// TestConnectionLostWhileWaiting closes the connection after the server has received the request.
func TestConnectionLostWhileWaiting(t *testing.T) {
	f := newFakeServer(t, func(s *serverStream) {
		var args any
		if _, ok := s.next(&args); ok {
			_ = s.mux.Close()
		}
	})
	p := newPool(t, nil)
	if err := put(t.Context(), p, f.addr()); unsent(err) || !errors.Is(err, ErrOutcomeUnknown) {
		t.Errorf("write: err = %v, want %v", err, ErrOutcomeUnknown)
	}
	if _, err := get(t.Context(), p, f.addr(), "k"); !unsent(err) {
		t.Errorf("read: err = %v, want an Unsent", err)
	}
}

// limitedConn is a connection that closes itself instead of writing more than left bytes.
type limitedConn struct {
	net.Conn
	left atomic.Int64
}

func (c *limitedConn) Write(p []byte) (int, error) {
	if c.left.Add(-int64(len(p))) < 0 {
		_ = c.Close()
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

// TestConnectionLostWhileWriting breaks the connection at several bytes of a write request. If
// the server cannot have the whole request, the error is an Unsent; otherwise the outcome is
// unknown.
func TestConnectionLostWhileWriting(t *testing.T) {
	const frameHeader = 12 // bytes before the data of a yamux frame
	f := newFakeServer(t, func(s *serverStream) {
		var args any
		for range 2 { // a read, which is answered, and the write, which is not
			req, ok := s.next(&args)
			if !ok {
				return
			}
			if req.ServiceMethod == "KVS.Get" {
				s.answer(&frame.ResponseHeader{Seq: req.Seq}, "")
			}
		}
		_ = s.mux.Close()
	})
	request, err := frame.Marshal(&frame.RequestHeader{ServiceMethod: "KVS.Apply", Seq: 2}, &wire.KVSRequest{Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k"}})
	if err != nil {
		t.Fatal(err)
	}
	whole := int64(frameHeader + len(request))
	for _, left := range []int64{0, frameHeader - 1, frameHeader, whole / 2, whole - 1, whole} {
		t.Run(fmt.Sprintf("after_%d_of_%d", left, whole), func(t *testing.T) {
			var conn *limitedConn
			p := newPool(t, func(cfg *Config) {
				cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
					nc, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
					conn = &limitedConn{Conn: nc}
					conn.left.Store(1 << 40)
					return conn, err
				}
			})
			if _, err := get(t.Context(), p, f.addr(), "k"); err != nil {
				t.Fatal(err)
			}
			conn.left.Store(left)
			err := put(t.Context(), p, f.addr())
			if left < whole && !unsent(err) {
				t.Errorf("err = %v, want an Unsent", err)
			}
			if left == whole && (unsent(err) || !errors.Is(err, ErrOutcomeUnknown)) {
				t.Errorf("err = %v, want %v", err, ErrOutcomeUnknown)
			}
		})
	}
}

// TestContextEnds cancels calls that wait for an answer. The server's stream ends, and the error
// is no Unsent, so that no other server is asked.
func TestContextEnds(t *testing.T) {
	began, ended := make(chan bool, 10), make(chan bool, 10)
	f := newFakeServer(t, func(s *serverStream) {
		var args any
		_, ok := s.next(&args)
		began <- ok
		_, more := s.next(&args)
		ended <- !more
	})
	p := newPool(t, nil)
	for name, call := range map[string]func(context.Context) error{
		"read":  func(ctx context.Context) error { _, err := get(ctx, p, f.addr(), "k"); return err },
		"write": func(ctx context.Context) error { return put(ctx, p, f.addr()) },
	} {
		t.Run(name, func(t *testing.T) {
			cause := errors.New("enough")
			ctx, cancel := context.WithCancelCause(t.Context())
			got := make(chan error, 1)
			go func() { got <- call(ctx) }()
			if !within(t, began) {
				t.Fatal("the server has received no request")
			}
			cancel(cause)
			if err := within(t, got); unsent(err) || !errors.Is(err, cause) {
				t.Errorf("err = %v, want one that wraps %q and is no Unsent", err, cause)
			}
			if !within(t, ended) {
				t.Error("the stream is still open")
			}
			if err := call(ctx); unsent(err) || !errors.Is(err, cause) {
				t.Errorf("with a context that has ended: %v", err)
			}
		})
	}
}

// TestHangingServer calls a server that accepts the connection and no stream. There are more
// calls than streams that may wait to be accepted.
func TestHangingServer(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	p := newPool(t, nil)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	var all sync.WaitGroup
	for range 400 {
		all.Go(func() {
			if _, err := get(ctx, p, ln.Addr().String(), "k"); unsent(err) || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("err = %v, want %v", err, context.DeadlineExceeded)
			}
		})
	}
	all.Wait()
}

// TestInvalidReplies checks that an invalid reply is an error, and that the error of a read is no
// Unsent, so that no other server is asked.
func TestInvalidReplies(t *testing.T) {
	for _, tt := range []struct {
		name, answer string
		want         error
	}{
		{"another_request", "\x83\xa5Error\xa0\xa3Seq\x63\xadServiceMethod\xa0\xa0", frame.ErrMalformed},
		{"not_msgpack", "\xc1\xc1\xc1", frame.ErrMalformed},
		{"http", "HTTP/1.1 400 Bad Request\r\n\r\n", frame.ErrMalformed},
		{"huge_error", "\x81\xa5Error\xdb\x7f\xff\xff\xff", frame.ErrTooLarge},
		{"huge_reply", "\x81\xa3Seq\x01\xdb\x7f\xff\xff\xff", frame.ErrTooLarge},
		{"huge_list", "\x81\xa3Seq\x01\xdd\xff\xff\xff\xff", frame.ErrTooLarge},
		{"wrong_type", "\x81\xa3Seq\x01\x81\xa1a\x01", frame.ErrMalformed},
		{"deep", "\x81\xa3Seq\x01" + strings.Repeat("\x91", 1000) + "\xc0", frame.ErrMalformed},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newFakeServer(t, func(s *serverStream) {
				var args any
				if _, ok := s.next(&args); ok {
					_, _ = io.WriteString(s, tt.answer)
					_, _ = s.next(&args)
				}
			})
			p := newPool(t, func(cfg *Config) { cfg.MaxReply = 1 << 20 })
			if _, err := get(t.Context(), p, f.addr(), "k"); unsent(err) || !errors.Is(err, tt.want) {
				t.Errorf("read: err = %v, want %v", err, tt.want)
			}
			err := p.Call(t.Context(), f.addr(), "KVS.Apply", &wire.KVSRequest{}, new(string))
			if unsent(err) || !errors.Is(err, ErrOutcomeUnknown) {
				t.Errorf("write: err = %v, want %v", err, ErrOutcomeUnknown)
			}
		})
	}
}

// TestIdleTimeout checks that an unused connection is closed, and that the next call makes a new
// one.
func TestIdleTimeout(t *testing.T) {
	closed := make(chan bool, 10)
	f := newFakeServer(t, func(s *serverStream) {
		echo(s)
		closed <- true
	})
	p := newPool(t, func(cfg *Config) { cfg.IdleTimeout = time.Millisecond })
	for range 2 {
		if _, err := get(t.Context(), p, f.addr(), "k"); err != nil {
			t.Fatal(err)
		}
		within(t, closed)
	}
	if conns, _ := f.counts(); conns != 2 {
		t.Errorf("%d connections, want 2", conns)
	}
}

// TestReconnect closes the connection between calls. A read may fail only with an Unsent, after
// which it can be repeated.
func TestReconnect(t *testing.T) {
	f, p := newFakeServer(t, echo), newPool(t, nil)
	for range 5 {
		for {
			_, err := get(t.Context(), p, f.addr(), "k")
			if err == nil {
				break
			}
			if !unsent(err) {
				t.Fatalf("err = %v, want an Unsent", err)
			}
		}
		f.closeConns()
	}
}

// TestLost checks that gossip is told about a connection that the server has closed, and not
// for those that the pool has closed.
func TestLost(t *testing.T) {
	sys := actortest.System(t)
	lost := actortest.NewProbe(t, sys, "gossip")
	t.Cleanup(func() { // runs after all connections have ended
		if err := goleak.Find(); err != nil {
			t.Error(err)
		}
		if got := lost.Got(); len(got) > 0 {
			t.Errorf("got %s for a connection that the pool has closed", got)
		}
	})
	ended := make(chan bool, 10)
	otherServer := newFakeServer(t, func(s *serverStream) {
		echo(s)
		ended <- true
	})
	closingServer := newFakeServer(t, echo)
	idle := newPool(t, func(cfg *Config) {
		cfg.GossipLAN, cfg.IdleTimeout = lost.Address[messages.Gossip](sys), time.Millisecond
	})
	p := newPool(t, func(cfg *Config) { cfg.GossipLAN = lost.Address[messages.Gossip](sys) })
	for _, tt := range []struct {
		pool   *Pool
		server *fakeServer
	}{{idle, otherServer}, {p, otherServer}, {p, closingServer}} {
		if _, err := get(t.Context(), tt.pool, tt.server.addr(), "k"); err != nil {
			t.Fatal(err)
		}
	}
	within(t, ended) // the idle connection was closed
	closingServer.closeConns()
	if addr := actortest.Next[*messages.ConnectionLost](t, lost).Address; addr != closingServer.addr() {
		t.Errorf("lost %s, want %s", addr, closingServer.addr())
	}
}

// TestDialOnce checks that concurrent calls share one attempt to connect, which continues if the
// first of them is cancelled.
func TestDialOnce(t *testing.T) {
	f := newFakeServer(t, echo)
	var dials atomic.Int32
	dialing, dial := make(chan bool, 100), make(chan bool)
	p := newPool(t, func(cfg *Config) {
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			dials.Add(1)
			dialing <- true
			<-dial
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	})
	ctx, cancel := context.WithCancel(t.Context())
	cancelled := make(chan error, 1)
	go func() { _, err := get(ctx, p, f.addr(), "k"); cancelled <- err }()
	within(t, dialing)
	var all sync.WaitGroup
	for range 10 {
		all.Go(func() {
			if _, err := get(t.Context(), p, f.addr(), "k"); err != nil {
				t.Error(err)
			}
		})
	}
	cancel()
	if err := within(t, cancelled); unsent(err) || !errors.Is(err, context.Canceled) {
		t.Errorf("the cancelled call: %v", err)
	}
	close(dial)
	all.Wait()
	if n := dials.Load(); n != 1 {
		t.Errorf("%d connections were tried, want 1", n)
	}
}

// TestClose checks that closing the pool ends the calls in flight, and that later calls fail.
func TestClose(t *testing.T) {
	began := make(chan bool, 1)
	f := newFakeServer(t, func(s *serverStream) {
		var args any
		s.next(&args)
		began <- true
		s.next(&args)
	})
	p := newPool(t, nil)
	got := make(chan error, 1)
	go func() { got <- put(t.Context(), p, f.addr()) }()
	within(t, began)
	p.Close()
	if err := within(t, got); !errors.Is(err, ErrOutcomeUnknown) {
		t.Errorf("the call that waited: %v, want %v", err, ErrOutcomeUnknown)
	}
	if err := put(t.Context(), p, f.addr()); !errors.Is(err, ErrClosed) || unsent(err) {
		t.Errorf("a later call: %v, want %v", err, ErrClosed)
	}
	p.Close()
}

// TestRefusingServer checks that the pool pauses between connections to a server that closes each of
// them, as one does that wants TLS, and that the error names the reason.
func TestRefusingServer(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var conns atomic.Int32
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			conns.Add(1)
			_ = conn.Close()
		}
	})
	t.Cleanup(func() { _ = ln.Close(); accepting.Wait() })
	p, paused := newPool(t, nil), 0
	for range 1000 {
		err := put(t.Context(), p, ln.Addr().String())
		if !unsent(err) {
			t.Fatalf("a call: %v, want an Unsent", err)
		}
		if strings.Contains(err.Error(), "refused the last") {
			paused++
		}
	}
	if n := conns.Load(); n > 50 || paused == 0 {
		t.Errorf("%d connections for 1000 calls, of which %d were not sent because of a pause", n, paused)
	}
}

// TestUnreachedServer checks that waiting requests do not each try to connect, and that their error stays the same.
func TestUnreachedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		p := newPool(t, func(c *Config) {
			c.Dial = func(context.Context, string) (net.Conn, error) {
				attempts.Add(1)
				return nil, &net.OpError{Op: "dial", Net: "tcp", Err: errors.New("no route")}
			}
		})
		for range 2000 {
			if err := put(t.Context(), p, "10.0.0.1:8300"); !unsent(err) || !strings.HasSuffix(err.Error(), "connect to the server at 10.0.0.1:8300: dial tcp: no route") {
				t.Fatalf("a call: %v", err)
			}
			time.Sleep(10 * time.Millisecond)
		}
		if n := attempts.Load(); n < 40 || n > 80 {
			t.Errorf("%d attempts to connect in 20 s, want at least two a second, and not many more", n)
		}
	})
}
