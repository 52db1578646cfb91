package raft

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

// firstByte is the first byte of a connection to port 8300 that is for raft.
const firstByte = 1

// acceptQueue is how many incoming connections may wait until raft accepts them.
const acceptQueue = 64

// stream provides raft with connections. The actor delivers the incoming ones, and
// outgoing ones are dialled. Closing the stream closes all its connections, because the
// library would wait for peers that do not answer.
type stream struct {
	addr     net.Addr
	dial     func(context.Context, string) (net.Conn, error)
	accepted chan net.Conn
	contacts *contacts    // optional
	activity activity     // of the incoming connections
	diskTime atomic.Int64 // a time.Duration that is added to the timeout for each response

	ctx    context.Context // canceled when the stream is closed
	cancel context.CancelFunc

	mu   sync.Mutex // used by the goroutines of the transport
	open map[*tracked]struct{}
}

var _ raft.StreamLayer = (*stream)(nil)

func newStream(advertise string, dial func(context.Context, string) (net.Conn, error)) *stream {
	s := &stream{
		addr:     advertised(advertise),
		dial:     dial,
		accepted: make(chan net.Conn, acceptQueue),
		open:     map[*tracked]struct{}{},
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// deliver passes an incoming connection to raft. It never blocks: if the queue is full,
// it closes the connection, and the peer tries again.
func (s *stream) deliver(conn net.Conn) {
	conn, err := s.track(conn)
	if err != nil {
		return
	}
	select {
	case s.accepted <- &incoming{Conn: conn, activity: &s.activity}:
	default:
		_ = conn.Close()
	}
}

// Accept implements net.Listener.
func (s *stream) Accept() (net.Conn, error) {
	select {
	case conn := <-s.accepted:
		return conn, nil
	case <-s.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Dial implements raft.StreamLayer. See routeSeparator for its argument.
func (s *stream) Dial(route raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	id, address, _ := strings.Cut(string(route), routeSeparator)
	if s.contacts != nil {
		go s.cancelAfterMove(ctx, cancel, id, address)
	}
	conn, err := s.dial(ctx, address)
	if err != nil {
		return nil, err
	}
	if err := checkCertificate(conn, id); err != nil {
		_ = conn.Close()
		return nil, err
	}
	conn, err = s.track(conn)
	if err != nil {
		return nil, err
	}
	return &dialled{Conn: conn, diskTime: &s.diskTime}, nil
}

// cancelAfterMove cancels a dial when the server responds at a different address. If the old one is silent, the server would
// otherwise get heartbeats but no entries until the timeout, and look ready without counting towards the quorum.
func (s *stream) cancelAfterMove(dial context.Context, cancel context.CancelFunc, id, address string) {
	for began := time.Now(); wallclock.Pause(dial, contactInterval); {
		if s.contacts.movedFrom(id, address, began) {
			cancel()
		}
	}
}

// Close implements net.Listener.
func (s *stream) Close() error {
	s.cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	for conn := range s.open {
		_ = conn.Conn.Close()
	}
	clear(s.open)
	return nil
}

// tracked is a connection that its stream can close.
type tracked struct {
	net.Conn
	stream *stream
}

// track adds a connection to the stream, or closes it if the stream is closed.
func (s *stream) track(conn net.Conn) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		_ = conn.Close()
		return nil, net.ErrClosed
	}
	t := &tracked{conn, s}
	s.open[t] = struct{}{}
	return t, nil
}

// Read implements net.Conn. After the stream was closed it returns io.EOF, because the
// library logs every other error.
func (t *tracked) Read(b []byte) (int, error) {
	n, err := t.Conn.Read(b)
	if errors.Is(err, net.ErrClosed) && t.stream.ctx.Err() != nil {
		err = io.EOF
	}
	return n, err
}

// Close implements net.Conn.
func (t *tracked) Close() error {
	t.stream.mu.Lock()
	delete(t.stream.open, t)
	t.stream.mu.Unlock()
	return t.Conn.Close()
}

// Addr implements net.Listener. The library uses it as the address of this server.
func (s *stream) Addr() net.Addr { return s.addr }

// advertised is an address that is used as it is, without resolving it.
type advertised string

// Network implements net.Addr.
func (advertised) Network() string { return "tcp" }

// String implements net.Addr.
func (a advertised) String() string { return string(a) }

// dialTCP connects to port 8300 of another server and selects raft.
func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Write([]byte{firstByte}); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("select raft on %s: %w", address, err)
	}
	return conn, nil
}
