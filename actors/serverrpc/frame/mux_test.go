package frame

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/yamux"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The tests run in virtual time, on connections without a buffer: a write waits until the other side has read it.

// serve serves a connection, with a goroutine for each stream that has data. The channel gets the result of Serve.
func serve(conn net.Conn, handle func(net.Conn)) <-chan error {
	ended := make(chan error, 1)
	go func() {
		ended <- Serve(context.Background(), conn, func(s *Stream) bool {
			s.WhenReadable(func() { handle(s) })
			return true
		})
	}()
	return ended
}

// connect returns a client whose server passes its streams to handle.
func connect(t *testing.T, handle func(net.Conn)) *Mux {
	near, far := net.Pipe()
	serve(far, handle)
	return newTestClient(t, near)
}

func newTestClient(t *testing.T, conn net.Conn) *Mux {
	m := NewClient(conn)
	t.Cleanup(m.Close)
	return m
}

// open opens a stream, and sends a byte on it.
func open(t *testing.T, m *Mux) *Stream {
	t.Helper()
	s, err := m.Open(t.Context())
	if err == nil {
		_, err = io.WriteString(s, "x")
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func echo(s net.Conn) {
	_, _ = io.Copy(s, s)
	_ = s.Close()
}

// failOnLog fails a test when the library logs something.
type failOnLog struct{ t *testing.T }

func (f failOnLog) Write(line []byte) (int, error) {
	if !strings.Contains(string(line), "closed pipe") {
		f.t.Errorf("the library logs %s", line)
	}
	return len(line), nil
}

// library returns a side of a connection as Consul has it.
func library(t *testing.T, side func(io.ReadWriteCloser, *yamux.Config) (*yamux.Session, error), conn net.Conn) *yamux.Session {
	conf := yamux.DefaultConfig()
	conf.LogOutput, conf.Logger = nil, log.New(failOnLog{t}, "", 0)
	session, err := side(conn, conf)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = session.Close() })
	return session
}

// TestEcho has more streams than acceptBacklog send data at the same time, some of them more than their window. The library
// that Consul uses takes each side in turn. It keeps timers for later sessions, so this test runs in real time.
func TestEcho(t *testing.T) {
	type opener func() (net.Conn, error)
	ours := func(t *testing.T, conn net.Conn) opener {
		m := newTestClient(t, conn)
		return func() (net.Conn, error) { return m.Open(t.Context()) }
	}
	for name, pair := range map[string]func(t *testing.T, near, far net.Conn) opener{
		"ours": func(t *testing.T, near, far net.Conn) opener {
			serve(far, echo)
			return ours(t, near)
		},
		"client_of_consul": func(t *testing.T, near, far net.Conn) opener {
			serve(far, echo)
			return library(t, yamux.Client, near).Open
		},
		"server_of_consul": func(t *testing.T, near, far net.Conn) opener {
			server := library(t, yamux.Server, far)
			go func() {
				for s, err := server.Accept(); err == nil; s, err = server.Accept() {
					go echo(s)
				}
			}()
			return ours(t, near)
		},
	} {
		t.Run(name, func(t *testing.T) {
			near, far := net.Pipe()
			openStream := pair(t, near, far)
			var all sync.WaitGroup
			for i := range 3 * acceptBacklog {
				size := 1 + i
				if i%100 == 0 {
					size += 3 * streamWindow
				}
				all.Go(func() {
					s, err := openStream()
					if err != nil {
						t.Error(err)
						return
					}
					defer s.Close()
					sent, got := make([]byte, size), make([]byte, size)
					_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(sent)
					all.Go(func() { _, _ = s.Write(sent) })
					if _, err := io.ReadFull(s, got); err != nil || !bytes.Equal(got, sent) {
						t.Errorf("the echo of %d bytes differs: %v", size, err)
					}
				})
			}
			all.Wait()
		})
	}
}

// TestConnectionEndUnblocksStreams ends a connection while goroutines of both sides read from its streams.
func TestConnectionEndUnblocksStreams(t *testing.T) {
	const streams = 1000
	for name, end := range map[string]func(m *Mux){
		"mux_closed":        (*Mux).Close,
		"connection_closed": func(m *Mux) { _ = m.conn.Close() },
		"invalid_frame":     func(m *Mux) { _, _ = io.WriteString(m.conn, "HTTP/1.1 400 Bad Request\r\n\r\n") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var ended atomic.Int64
				read := func(s net.Conn) {
					_, _ = io.Copy(io.Discard, s)
					ended.Add(1)
				}
				m := connect(t, read)
				for range streams {
					go read(open(t, m))
				}
				synctest.Wait()
				before := ended.Load()
				end(m)
				synctest.Wait()
				if _, err := m.Open(t.Context()); before != 0 || ended.Load() != 2*streams || err == nil || !m.Broken() {
					t.Errorf("%d reads have ended before, and %d after; open: %v, broken: %v", before, ended.Load(), err, m.Broken())
				}
			})
		})
	}
}

// TestDeadlines has a server read nothing from a stream, and write nothing. That delays no other stream.
func TestDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		accepted := make(chan net.Conn, 2)
		m := connect(t, func(s net.Conn) { accepted <- s })
		s := open(t, m)
		server := <-accepted
		_ = s.SetDeadline(time.Now().Add(time.Minute))
		if n, err := s.Write(make([]byte, streamWindow)); n != streamWindow-1 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("wrote %d bytes, %v; want the rest of the window and a timeout", n, err)
		}
		if _, err := s.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read: %v, want a timeout", err)
		}
		open(t, m)
		<-accepted
		_ = s.SetDeadline(time.Time{})
		go echo(server)
		go func() { _, _ = io.WriteString(s, "y") }()
		if _, err := io.ReadFull(s, make([]byte, streamWindow+1)); err != nil {
			t.Errorf("without a deadline: %v", err)
		}
	})
}

// TestStreamsEnd checks that neither side keeps a stream that has ended, in whatever way.
func TestStreamsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		accepted := make(chan *Stream, 1)
		m := connect(t, func(s net.Conn) { accepted <- s.(*Stream) })
		unused, _ := m.Open(t.Context())
		_ = unused.Close()

		s := open(t, m)
		server := <-accepted
		_, _ = io.WriteString(server, "last")
		_ = server.Close()
		if got, err := io.ReadAll(s); string(got) != "last" || err != nil {
			t.Errorf("from a stream that the server has closed: %q, %v", got, err)
		}
		_ = s.Close()

		_ = open(t, m).Close()
		server = <-accepted
		if _, err := server.Write(make([]byte, 2*streamWindow)); !errors.Is(err, ErrStreamReset) {
			t.Errorf("to a stream that the client has closed: %v", err)
		}
		synctest.Wait()
		if len(m.streams)+len(m.opening)+len(server.mux.streams) > 0 || m.Broken() {
			t.Errorf("left: %d and %d streams, %d not accepted; %v", len(m.streams), len(server.mux.streams), len(m.opening), m.Cause())
		}
	})
}

// TestBacklog opens streams that the server does not accept.
func TestBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		m := newTestClient(t, near)
		for range acceptBacklog {
			open(t, m)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := m.Open(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("one more: %v", err)
		}
		_, _ = far.Write(frameHeader{typ: windowFrame, flags: flagACK, stream: 1}.appendTo(nil))
		open(t, m)
	})
}

// TestKeepalive has the other side of a client behave in several ways for an hour.
func TestKeepalive(t *testing.T) {
	for name, tt := range map[string]struct {
		other func(net.Conn)
		want  error
	}{
		"answers":       {func(c net.Conn) { <-serve(c, echo) }, nil},
		"silent":        {func(c net.Conn) { _, _ = io.Copy(io.Discard, c) }, errNoKeepalive},
		"reads_nothing": {func(net.Conn) {}, errNoKeepalive},
		"sends_other_frames": {func(c net.Conn) {
			go func() { _, _ = io.Copy(io.Discard, c) }()
			for err := error(nil); err == nil; time.Sleep(pingTimeout - time.Second) {
				_, err = c.Write(frameHeader{typ: windowFrame, stream: 1}.appendTo(nil))
			}
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				near, far := net.Pipe()
				go tt.other(far)
				m := NewClient(near)
				for _, pause := range []time.Duration{keepaliveClient + pingTimeout + time.Second, time.Hour} {
					if time.Sleep(pause); !errors.Is(m.Cause(), tt.want) {
						t.Errorf("after %v: %v, want %v", pause, m.Cause(), tt.want)
					}
				}
				m.Close()
				time.Sleep(2 * pingTimeout) // until the other side has noticed
			})
		})
	}
}

// TestInvalidFrames sends a server what ends the connection. The client reads nothing.
func TestInvalidFrames(t *testing.T) {
	opening := frameHeader{typ: windowFrame, flags: flagSYN, stream: 1}.appendTo(nil)
	data := func(before []byte, size uint32) []byte {
		return append(frameHeader{stream: 1, length: size}.appendTo(bytes.Clone(before)), make([]byte, size)...)
	}
	for name, tt := range map[string]struct {
		frames []byte
		want   error
	}{
		"version":           {append([]byte{1}, opening[1:]...), errProtocol},
		"type":              {frameHeader{typ: goAwayFrame + 1}.appendTo(nil), errProtocol},
		"long_frame":        {frameHeader{length: streamWindow + 1}.appendTo(nil), errProtocol},
		"beyond_the_window": {data(data(opening, streamWindow), 1), errProtocol},
		"opened_twice":      {bytes.Repeat(opening, 2), errProtocol},
		"pings":             {bytes.Repeat(frameHeader{typ: pingFrame, flags: flagSYN}.appendTo(nil), 3*maxControl/frameHeaderSize), errNotReading},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				near, far := net.Pipe()
				ended := serve(far, func(net.Conn) {})
				_, _ = near.Write(tt.frames)
				if err := <-ended; !errors.Is(err, tt.want) {
					t.Errorf("%v, want %v", err, tt.want)
				}
			})
		})
	}
}
