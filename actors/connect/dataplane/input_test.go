package dataplane_test

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages/wire"
)

// dial connects to a proxy with the certificate of a service.
func (m *meshKit) dial(as string, port int) *tls.Conn {
	m.Helper()
	return m.dialWith(m.proxies[as].Inbound[0].Leaf, port)
}

func (m *meshKit) dialWith(leaf *wire.IssuedCert, port int) *tls.Conn {
	m.Helper()
	cert, err := tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM))
	if err != nil {
		m.Fatal(err)
	}
	c, err := tls.Dial("tcp", fmt.Sprint("127.0.0.1:", port), &tls.Config{Certificates: []tls.Certificate{cert}, InsecureSkipVerify: true}) //nolint:gosec // a test
	if err != nil {
		m.Fatal(err)
	}
	m.Cleanup(func() { c.Close() })
	_ = c.SetReadDeadline(time.Now().Add(20 * time.Second))
	return c
}

const incompleteHead = "GET / HTTP/1.1\r\nHost: a\r\n"

// TestSlowHead checks that the proxy closes a connection whose request head stays incomplete, without a response.
func TestSlowHead(t *testing.T) {
	m, port := newMesh(t), ports(t, 1)[0]
	m.headerTimeout = time.Second
	m.add("api", "http", port, serve(t, func(_ http.ResponseWriter, r *http.Request) { t.Errorf("the service gets %s %s", r.Method, r.URL) }, false))
	web := m.leaf("web")
	m.run()
	awaitListening(t, port)
	c := m.dialWith(web, port)
	fmt.Fprint(c, incompleteHead)
	if response, err := io.ReadAll(c); len(response) > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %q and %v, want a closed connection", response, err)
	}
}

// TestBadRequests sends malformed requests. Each must get an error status or a closed connection, none may reach a denied path,
// and other clients must be unaffected.
func TestBadRequests(t *testing.T) {
	local := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "secret") || r.Header["Upgrade"] != nil || r.Header["X-Forwarded-Client-Cert"] == nil {
			t.Errorf("the service gets %s %s %v", r.Method, r.URL, r.Header)
		}
		_, _ = io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, "ok")
	}, false)
	free := ports(t, 3)
	m := newMesh(t)
	m.headerTimeout = agenttest.Patience
	m.add("api", "http", free[0], local)
	m.proxies["api"].Inbound[0].Intentions = &proxy.Intentions{List: []*wire.Intention{{SourceName: "web", DestinationName: "api", Permissions: []*api.IntentionPermission{
		{Action: "deny", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/secret"}}, {Action: "allow", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/"}},
	}}}}
	m.add("web", "http", free[1], 1, to(m.domain, "api", "http", free[2], free[0]))
	m.run()
	get := func() string { return bodyAt(free[2]) }
	until(t, "ok", get)
	fmt.Fprint(m.dial("web", free[0]), incompleteHead) // this client stalls during all cases

	const hidden = "GET /secret HTTP/1.1\r\nHost: a\r\n\r\n"
	const last = "GET /last HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"
	for name, tt := range map[string]struct{ input, want string }{
		"two lengths":           {"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\nContent-Length: 40\r\n\r\nabc" + hidden, "400"},
		"a length and chunks":   {"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n" + hidden + last, "400"},
		"unknown encoding":      {"POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: xchunked\r\n\r\n0\r\n\r\n" + hidden, "501"},
		"folded header":         {"GET / HTTP/1.1\r\nHost: a\r\nX-A: b\r\n GET /secret HTTP/1.1\r\n\r\n" + last, "400"},
		"folded first header":   {"GET / HTTP/1.1\r\n Host: a\r\n\r\n", "400"},
		"obsolete line ends":    {"GET / HTTP/1.1\nHost: a\n\n" + hidden + last, "400"},
		"carriage return alone": {"GET / HTTP/1.1\r\nHost: a\r\nX-A: b\rX-B: c\r\n\r\n" + hidden, "400"},
		"space before a colon":  {"POST / HTTP/1.1\r\nHost: a\r\nContent-Length : 3\r\n\r\nabc" + hidden, "400"},
		"oversized head":        {"GET / HTTP/1.1\r\nHost: a\r\nX-A: " + strings.Repeat("a", 80<<10) + "\r\n\r\n", "431"},
		"no host":               {"GET / HTTP/1.1\r\n\r\n", "400"},
		"no request":            {"\x00\x01\x02", ""},
		"a tunnel":              {"CONNECT /secret HTTP/1.1\r\nHost: a\r\n\r\n" + last, "400"},
		"many headers":          {"GET / HTTP/1.1\r\nHost: a\r\n" + strings.Repeat("A: b\r\n", 300) + "\r\n", "431"},
		"a broken chunk":        {"POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\na\r\n0\r\n\r\n" + hidden, ""},
		"a request in a body":   {"POST /secret HTTP/1.1\r\nHost: a\r\nContent-Length: 33\r\n\r\n" + hidden + last, "403 200"},
		"a URL without a host":  {"GET x:/a HTTP/1.1\r\nHost: a\r\n\r\n" + last, "400 200"},
		"a whole URL":           {"GET http://a/secret HTTP/1.1\r\nHost: a\r\n\r\n" + last, "403 200"},
		"an upgrade to TLS":     {"GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: TLS/1.2\r\n\r\n" + hidden + last, "200 403 200"},
		"an upgrade to HTTP/2":  {"GET / HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n" + hidden + last, "200 403 200"},
		"removing the caller":   {"GET / HTTP/1.1\r\nHost: a\r\nConnection: X-Forwarded-Client-Cert\r\n\r\n" + last, "200 200"},
	} {
		t.Run(name, func(t *testing.T) {
			c := m.dial("web", free[0])
			_, _ = io.WriteString(c, tt.input) // the proxy may reject it before it is complete
			var got []string
			for in := bufio.NewReader(c); ; {
				resp, err := http.ReadResponse(in, nil)
				if err != nil {
					break
				}
				got = append(got, fmt.Sprint(resp.StatusCode))
				if _, err := io.Copy(io.Discard, resp.Body); err != nil {
					break
				}
			}
			if strings.Join(got, " ") != tt.want {
				t.Errorf("the answers are %q, want %q", got, tt.want)
			}
			if got := get(); got != "ok" {
				t.Errorf("another client gets %q", got)
			}
		})
	}
}

// TestEndlessBody sends a body to a service that does not read it. The proxy must buffer only a little.
func TestEndlessBody(t *testing.T) {
	read := make(chan struct{})
	local := serve(t, func(http.ResponseWriter, *http.Request) { <-read }, false)
	defer close(read)
	free := ports(t, 1)
	m := newMesh(t)
	m.add("api", "http", free[0], local)
	m.run()
	until(t, "", func() string {
		c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", free[0]))
		if err != nil {
			return err.Error()
		}
		c.Close()
		return ""
	})
	c := m.dial("api", free[0])
	fmt.Fprint(c, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000000\r\n\r\n")
	block, sent := bytes.Repeat([]byte("a"), 64<<10), 0
	for ; sent < 64<<20; sent += len(block) {
		_ = c.SetWriteDeadline(time.Now().Add(time.Second))
		if _, err := c.Write(block); err != nil {
			return // all buffers are full
		}
	}
	t.Errorf("the proxy has taken %d bytes that nobody reads", sent)
}

// TestLimits opens more connections and requests than allowed.
func TestLimits(t *testing.T) {
	entered, leave := make(chan struct{}), make(chan struct{})
	local := serve(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/wait" {
			entered <- struct{}{}
			<-leave
		}
	}, false)
	free := ports(t, 3)
	m := newMesh(t)
	m.add("api", "http", free[0], local)
	up := to(m.domain, "api", "http", free[2], free[0])
	up.Settings.Config = map[string]any{"limits": map[string]any{"max_concurrent_requests": 1}}
	m.add("web", "http", free[1], 1, up)
	m.run()
	get := func(path string) string {
		resp, err := http.Get(fmt.Sprint("http://127.0.0.1:", free[2], path))
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		return fmt.Sprint(resp.StatusCode, resp.Header["X-Envoy-Overloaded"])
	}
	until(t, "200 []", func() string { return get("/") })
	full := func() { // a change takes a moment
		t.Helper()
		until(t, "503 [true], 200 []", func() string {
			first := make(chan string)
			go func() { first <- get("/wait") }()
			select {
			case <-entered:
			case early := <-first: // the previous request counts for a moment after its response
				return early
			}
			second := get("/")
			leave <- struct{}{}
			return second + ", " + <-first
		})
		until(t, "200 []", func() string { return get("/") })
	}
	full()
	m.change("web", func(snap *proxy.Snapshot) {
		snap.Upstreams = []*proxy.Upstream{to(m.domain, "api", "http", free[2], free[0])}
	})
	m.change("api", func(snap *proxy.Snapshot) {
		service := *snap.Service
		service.Proxy.Config = map[string]any{"protocol": "http", "local_limits": map[string]any{"max_concurrent_requests": 1}}
		snap.Service = &service
	})
	full()

	m.change("api", func(snap *proxy.Snapshot) {
		service := *snap.Service
		service.Proxy.Config = map[string]any{"protocol": "http", "max_inbound_connections": 1} // web keeps one
		snap.Service = &service
	})
	connect := func() string {
		c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", free[0]))
		if err != nil {
			return err.Error()
		}
		defer c.Close()
		_ = c.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		if _, err := c.Read(make([]byte, 1)); err == io.EOF { //nolint:errorlint // as net returns it
			return "closed"
		}
		return "open"
	}
	until(t, "closed", connect)
	if got := get("/"); got != "200 []" {
		t.Errorf("a client that is connected gets %s", got)
	}

	m.change("api", func(snap *proxy.Snapshot) {
		service := *snap.Service
		service.Proxy.Config = map[string]any{"protocol": "http", "max_inbound_connections": -1} // has no effect, as in Envoy
		snap.Service = &service
	})
	until(t, "open", connect)
}
