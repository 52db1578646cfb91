package dataplane

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
)

// frameServer is an HTTP/2 server behind a client, whose dials take a second.
type frameServer struct {
	*http2Client
	dials atomic.Int32
}

// newFrameServer allows 50 streams per connection, and calls respond for each request. connection counts from 1.
func newFrameServer(t *testing.T, respond func(f *http2.Framer, connection int32, stream uint32)) *frameServer {
	s := &frameServer{}
	s.http2Client = newHTTP2Client(func(_ context.Context, address string, _ ...string) (net.Conn, error) {
		connection := s.dials.Add(1)
		if time.Sleep(time.Second); address == "down:1" {
			return nil, notConnected{io.EOF}
		}
		client, server := net.Pipe()
		go func() {
			out := batch(server)
			defer out.Close()
			_, _ = io.CopyN(io.Discard, server, int64(len(http2.ClientPreface)))
			f := http2.NewFramer(out, server)
			_ = f.WriteSettings(http2.Setting{ID: http2.SettingMaxConcurrentStreams, Val: 50})
			for frame, err := f.ReadFrame(); err == nil; frame, err = f.ReadFrame() {
				if frame.Header().Type == http2.FrameHeaders {
					respond(f, connection, frame.Header().StreamID)
				}
			}
		}()
		return client, nil
	}, 0)
	t.Cleanup(s.Close)
	return s
}

func respondOK(f *http2.Framer, stream uint32, end bool) {
	_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: []byte{0x88}, EndHeaders: true, EndStream: end})
}

func (s *frameServer) send(ctx context.Context, address string, body io.Reader) error {
	r, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address, body)
	_, err := s.RoundTrip(r) //nolint:bodyclose // the stream stays open
	return err
}

// TestHTTP2ClientSharesDials sends a burst of requests, the first of which is canceled while it waits.
func TestHTTP2ClientSharesDials(t *testing.T) {
	for address, want := range map[string]error{"up:1": nil, "down:1": io.EOF} {
		synctest.Test(t, func(t *testing.T) {
			s := newFrameServer(t, func(f *http2.Framer, _ int32, stream uint32) { respondOK(f, stream, false) })
			first, cancel := context.WithCancel(t.Context())
			go s.send(first, address, nil) //nolint:errcheck // it is canceled
			synctest.Wait()
			results := make(chan error, 125)
			for range cap(results) {
				go func() { results <- s.send(t.Context(), address, nil) }()
			}
			synctest.Wait()
			cancel()
			for range cap(results) {
				if err := <-results; !errors.Is(err, want) {
					t.Fatalf("%s: got %v, want %v", address, err, want)
				}
			}
			if got, want := s.dials.Load(), map[string]int32{"up:1": 3, "down:1": 1}[address]; got != want {
				t.Errorf("%s is dialed %d times, want %d", address, got, want)
			}
		})
	}
}

func TestHTTP2ClientForgetsIdleConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFrameServer(t, func(f *http2.Framer, _ int32, stream uint32) { respondOK(f, stream, true) })
		err := errors.Join(s.send(t.Context(), "up:1", nil), s.send(t.Context(), "up:1", nil))
		time.Sleep(idleTimeout)
		if synctest.Wait(); err != nil || s.dials.Load() != 1 || len(s.conns) != 0 {
			t.Errorf("after %d dials, the pool holds %v: %v", s.dials.Load(), s.conns, err)
		}
	})
}

// TestHTTP2ClientResends rejects the first request in several ways. It must be resent only if that is safe.
func TestHTTP2ClientResends(t *testing.T) {
	goAway := func(f *http2.Framer) error { return f.WriteGoAway(0, http2.ErrCodeNo, nil) }
	for name, tt := range map[string]struct {
		reject func(*http2.Framer) error
		body   string
		resent bool
	}{
		"GOAWAY":               {goAway, "", true},
		"GOAWAY, body is read": {goAway, "body", false},
		"REFUSED_STREAM":       {func(f *http2.Framer) error { return f.WriteRSTStream(1, http2.ErrCodeRefusedStream) }, "", true},
		"INTERNAL_ERROR":       {func(f *http2.Framer) error { return f.WriteRSTStream(1, http2.ErrCodeInternal) }, "", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newFrameServer(t, func(f *http2.Framer, connection int32, stream uint32) {
				if time.Sleep(time.Second); connection == 1 && stream == 1 {
					_ = tt.reject(f)
				} else {
					respondOK(f, stream, true)
				}
			})
			if err := s.send(t.Context(), "up:1", strings.NewReader(tt.body)); (err == nil) != tt.resent {
				t.Errorf("%s: got %v, want a resend: %t", name, err, tt.resent)
			}
		})
	}
	synctest.Test(t, func(t *testing.T) { // GOAWAY arrives between the reservation and the request
		s := newFrameServer(t, func(f *http2.Framer, _ int32, stream uint32) {
			respondOK(f, stream, false)
			time.Sleep(time.Second)
			_ = f.WriteGoAway(stream, http2.ErrCodeNo, nil)
		})
		_ = s.send(t.Context(), "up:1", nil)
		conn, _ := s.reserve(t.Context(), "up:1")
		time.Sleep(2 * time.Second)
		body := &lentBody{body: io.NopCloser(strings.NewReader("body"))}
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://up:1", body)
		if _, err := conn.RoundTrip(r); err == nil || !unprocessed(err) || !body.withdraw() { //nolint:bodyclose // there is no response
			t.Errorf("a request on a connection that is shutting down cannot be resent: %v", err)
		}
	})
}
