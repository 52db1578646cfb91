package routing

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

const (
	streamPath = "/stream"
	// serviceTime is the duration of a request. It keeps all clients' connections busy with little CPU time.
	serviceTime = 250 * time.Millisecond
)

// serveAtRest responds slowly to requests, and echoes the lines of WebSockets and gRPC streams.
func serveAtRest(w http.ResponseWriter, r *http.Request) {
	control := http.NewResponseController(w)
	switch {
	case r.URL.Path != streamPath:
		_, _ = io.Copy(io.Discard, r.Body)
		realtime.Sleep(serviceTime) // the duration of a request
	case r.ProtoMajor == 1:
		conn, in, err := control.Hijack()
		if err != nil {
			return
		}
		defer conn.Close()
		fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		_, _ = io.Copy(conn, in)
	default:
		_ = control.Flush()
		for lines := bufio.NewScanner(r.Body); lines.Scan(); {
			fmt.Fprintln(w, lines.Text())
			_ = control.Flush()
		}
	}
}

func (m *restMesh) clientOf(path restPath) *client {
	return newClient(m.planes[0], meshtest.At(path.port), path.protocol)
}

// sender returns a function that sends one request. With TCP, all of them use one connection.
func (m *restMesh) sender(path restPath) func() error {
	if path.protocol == "tcp" {
		return m.streamer(path)
	}
	c := m.clientOf(path)
	return func() error {
		_, err := c.post(request{path: "/"}, 0)
		return err
	}
}

// streamer opens a stream, and returns a function that exchanges one line on it.
func (m *restMesh) streamer(path restPath) func() error {
	in, out, err := openStream(m.t.Context(), m.clientOf(path))
	agenttest.Check(m.t, err)
	m.t.Cleanup(func() { out.Close(); in.Close() })
	lines := bufio.NewReader(in)
	return func() error {
		realtime.Sleep(serviceTime) // the rate of the load
		defer time.AfterFunc(requestTimeout, func() { in.Close() }).Stop()
		_, sent := fmt.Fprintln(out, "ping")
		_, received := lines.ReadString('\n')
		return errors.Join(sent, received)
	}
}

// streamOpener returns a function that opens another stream, and leaves it open.
func (m *restMesh) streamOpener(path restPath) func() error {
	return func() error {
		in, out, err := openStream(m.t.Context(), m.clientOf(path))
		if err != nil {
			return err
		}
		m.t.Cleanup(func() { out.Close(); in.Close() })
		realtime.Sleep(connectionAge / 2) // each connection gets a stream
		return nil
	}
}

// openStream opens a TCP connection, a WebSocket or a bidirectional HTTP/2 stream.
func openStream(ctx context.Context, c *client) (io.ReadCloser, io.WriteCloser, error) {
	if c.protocol == "tcp" {
		conn, err := net.Dial("tcp", c.address)
		return conn, conn, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.address+streamPath, nil)
	if err != nil {
		return nil, nil, err
	}
	var out io.WriteCloser
	want := http.StatusOK
	if c.protocol == "http" {
		req.Header, want = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}}, http.StatusSwitchingProtocols
	} else {
		req.Method = http.MethodPost
		req.Body, out = io.Pipe()
	}
	resp, err := c.kept.Transport.RoundTrip(req)
	if err != nil {
		return nil, nil, err
	}
	if resp.StatusCode != want {
		resp.Body.Close()
		return nil, nil, fmt.Errorf("the %s stream got the status %s", c.protocol, resp.Status)
	}
	if out == nil {
		out = resp.Body.(io.WriteCloser)
	}
	return resp.Body, out, nil
}

// warmUp waits until a path works.
func (m *restMesh) warmUp(path restPath) {
	agenttest.Retry(m.t, "reach "+path.service, func() error {
		if path.protocol != "tcp" {
			return m.sender(path)()
		}
		conn, err := m.clientOf(path).dial(0)
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = ping(conn)
		return err
	})
}
