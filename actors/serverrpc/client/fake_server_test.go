package client

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/yamux"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/serverrpc/frame"
	"github.com/actor-consul/consul/messages/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// patience is how long a test waits for something that must happen.
const patience = 30 * time.Second

// fakeServer is a server whose streams are served by the test. It multiplexes with the library that Consul uses.
type fakeServer struct {
	t     *testing.T
	ln    net.Listener
	serve func(*serverStream)

	running sync.WaitGroup
	mu      sync.Mutex
	muxes   []*yamux.Session // all connections that were accepted
	streams int
}

// serverStream is the server's end of a stream.
type serverStream struct {
	net.Conn
	mux *yamux.Session
	in  *frame.Reader
}

// newFakeServer starts a server. serve is called on a goroutine for each stream, which is
// closed when it returns.
func newFakeServer(t *testing.T, serve func(*serverStream)) *fakeServer {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fakeServer{t: t, ln: ln, serve: serve}
	f.running.Go(f.accept)
	t.Cleanup(func() {
		_ = ln.Close()
		f.closeConns()
		f.running.Wait()
	})
	return f
}

func (f *fakeServer) addr() string { return f.ln.Addr().String() }

func (f *fakeServer) accept() {
	for {
		conn, err := f.ln.Accept()
		if err != nil {
			return
		}
		var first [1]byte
		if _, err := io.ReadFull(conn, first[:]); err != nil || frame.Kind(first[0]) != frame.MultiplexV2 {
			f.t.Errorf("first byte %v, %v, want %v", first, err, frame.MultiplexV2)
		}
		conf := yamux.DefaultConfig()
		conf.LogOutput = io.Discard
		mux, err := yamux.Server(conn, conf)
		if err != nil {
			panic(err)
		}
		f.mu.Lock()
		f.muxes = append(f.muxes, mux)
		f.mu.Unlock()
		f.running.Go(func() { f.serveMux(mux) })
	}
}

func (f *fakeServer) serveMux(mux *yamux.Session) {
	for {
		conn, err := mux.Accept()
		if err != nil {
			return
		}
		f.mu.Lock()
		f.streams++
		f.mu.Unlock()
		f.running.Go(func() {
			defer conn.Close()
			f.serve(&serverStream{conn, mux, frame.NewReader(conn, frame.RequestLimits(1<<20))})
		})
	}
}

// closeConns closes every connection.
func (f *fakeServer) closeConns() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, m := range f.muxes {
		_ = m.Close()
	}
}

// counts returns how many connections and streams were accepted.
func (f *fakeServer) counts() (conns, streams int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.muxes), f.streams
}

// next reads a request and its arguments. It returns false at the end of the stream.
func (s *serverStream) next(args any) (*frame.RequestHeader, bool) {
	var req frame.RequestHeader
	if s.in.Header(&req) != nil {
		return nil, false
	}
	body, err := s.in.Body()
	if err != nil || s.in.Decode(body, args) != nil {
		return nil, false
	}
	return &req, true
}

// answer writes an answer. It ignores errors, because the client may have closed the stream.
func (s *serverStream) answer(resp *frame.ResponseHeader, reply any) {
	b, err := frame.Marshal(resp, reply)
	if err != nil {
		panic(err)
	}
	_, _ = s.Write(b)
}

// echo answers every request with its method and key, and a request for the key "bad" with an
// error.
func echo(s *serverStream) {
	for {
		var args wire.KeyRequest
		req, ok := s.next(&args)
		switch {
		case !ok:
			return
		case args.Key == "bad":
			s.answer(&frame.ResponseHeader{Seq: req.Seq, Error: "no such thing"}, struct{}{})
		default:
			s.answer(&frame.ResponseHeader{Seq: req.Seq}, req.ServiceMethod+" "+args.Key)
		}
	}
}

func newPool(t *testing.T, tweak func(*Config)) *Pool {
	t.Helper()
	cfg := Config{Logger: zap.NewNop()}
	if tweak != nil {
		tweak(&cfg)
	}
	p := NewPool(cfg)
	t.Cleanup(p.Close)
	return p
}

// get calls a read, and put a write of the key k.
func get(ctx context.Context, p *Pool, addr, key string) (reply string, err error) {
	err = p.Call(ctx, addr, "KVS.Get", &wire.KeyRequest{Key: key}, &reply)
	return reply, err
}

func put(ctx context.Context, p *Pool, addr string) error {
	return p.Call(ctx, addr, "KVS.Apply", &wire.KVSRequest{Op: wire.KVSet, DirEnt: wire.DirEntry{Key: "k"}}, new(bool))
}

func unsent(err error) bool {
	var u *dispatch.Unsent
	return errors.As(err, &u)
}

// within returns the next value of a channel.
func within[T any](t *testing.T, ch <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-ch:
	case <-time.After(patience):
		t.Fatal("the channel has no value")
	}
	return v
}
