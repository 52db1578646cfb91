package dataplane_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// serve starts a service for the proxies of a test.
func serve(t *testing.T, handler http.HandlerFunc, http2 bool) (port int) {
	s := httptest.NewUnstartedServer(handler)
	s.Config.Protocols = &http.Protocols{}
	s.Config.Protocols.SetHTTP1(!http2)
	s.Config.Protocols.SetUnencryptedHTTP2(http2)
	s.Start()
	t.Cleanup(s.Close)
	return s.Listener.Addr().(*net.TCPAddr).Port
}

// bodyAt returns the response body from a local port, or the error.
func bodyAt(port int) string {
	resp, err := http.Get(fmt.Sprint("http://127.0.0.1:", port))
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

// TestRoute sends requests through a route that rewrites and retries them.
func TestRoute(t *testing.T) {
	var tries atomic.Int64
	local := serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if tries.Add(1)%3 != 0 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("X-Secret", "1")
		fmt.Fprint(w, r.RequestURI, " ", r.Header["X-Added"], " ", r.Host, " ", string(body))
	}, false)
	free := ports(t, 3)
	m := newMesh(t)
	m.add("api", "http", free[0], local)
	up := to(m.domain, "api", "http", free[2], free[0])
	up.Chain.StartNode = "router"
	up.Chain.Nodes["router"] = &wire.DiscoveryNode{Routes: []*wire.DiscoveryRoute{{NextNode: "r", Definition: &api.ServiceRoute{
		Match: &api.ServiceRouteMatch{HTTP: &api.ServiceRouteHTTPMatch{PathPrefix: "/old/"}},
		Destination: &api.ServiceRouteDestination{
			PrefixRewrite: "/new/", NumRetries: 2, RetryOnStatusCodes: []uint32{503},
			RequestHeaders:  &api.HTTPHeaderModifiers{Add: map[string]string{"X-Added": "yes"}, Set: map[string]string{"host": "other"}},
			ResponseHeaders: &api.HTTPHeaderModifiers{Remove: []string{"X-Secret"}},
		},
	}}}}
	m.add("web", "http", free[1], 1, up)
	m.run()
	post := func(path string) func() string {
		return func() string {
			tries.Store(0)
			resp, err := http.Post(fmt.Sprint("http://127.0.0.1:", free[2], path), "text/plain", strings.NewReader("body"))
			if err != nil {
				return err.Error()
			}
			defer resp.Body.Close()
			body, _ := io.ReadAll(resp.Body)
			return fmt.Sprint(resp.StatusCode, " ", string(body), resp.Header["X-Secret"])
		}
	}
	until(t, "200 /new/a%2Fb?c [yes] other body[]", post("/old/a%2Fb?c"))
	until(t, "404 []", post("/other"))
}

// TestStream streams in both directions over HTTP/2 and receives trailers, as gRPC does.
func TestStream(t *testing.T) {
	local := serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Trailer", "Grpc-Status")
		in := bufio.NewScanner(r.Body)
		for in.Scan() {
			fmt.Fprintln(w, "got", in.Text())
			if _ = http.NewResponseController(w).Flush(); in.Text() == "two" {
				break // before the client has finished its request
			}
		}
		w.Header().Set("Grpc-Status", "0")
	}, true)
	free := ports(t, 3)
	m := newMesh(t)
	m.add("api", "grpc", free[0], local)
	m.add("web", "grpc", free[1], 1, to(m.domain, "api", "grpc", free[2], free[0]))
	m.run()
	transport := &http.Transport{Protocols: &http.Protocols{}}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	until(t, "got one, got two, 0", func() string {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		out, in := io.Pipe()
		defer in.Close()
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, fmt.Sprint("http://127.0.0.1:", free[2], "/s/m"), out)
		if err != nil {
			return err.Error()
		}
		go fmt.Fprintln(in, "one")
		resp, err := transport.RoundTrip(r)
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		answers := bufio.NewReader(resp.Body)
		first, err := answers.ReadString('\n')
		if err != nil {
			return fmt.Sprint(resp.Status, err)
		}
		go fmt.Fprintln(in, "two") // after the first response
		rest, err := io.ReadAll(answers)
		if err != nil {
			return err.Error()
		}
		return fmt.Sprintf("%s, %s, %s", strings.TrimSpace(first), bytes.TrimSpace(rest), resp.Trailer.Get("Grpc-Status"))
	})
}

// TestUpgrade upgrades a connection, as WebSockets do.
func TestUpgrade(t *testing.T) {
	local := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		c, both, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer c.Close()
		fmt.Fprint(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		line, _ := both.ReadString('\n')
		fmt.Fprint(c, "echo ", line)
	}, false)
	free := ports(t, 3)
	m := newMesh(t)
	m.add("api", "http", free[0], local)
	m.add("web", "http", free[1], 1, to(m.domain, "api", "http", free[2], free[0]))
	m.run()
	until(t, "echo hello\n", func() string {
		c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", free[2]))
		if err != nil {
			return err.Error()
		}
		defer c.Close()
		fmt.Fprint(c, "GET / HTTP/1.1\r\nHost: api\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		in := bufio.NewReader(c)
		resp, err := http.ReadResponse(in, nil)
		if err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
			return fmt.Sprint(resp, err)
		}
		fmt.Fprintln(c, "hello")
		line, _ := in.ReadString('\n')
		return line
	})
}

// TestFailover skips an unresponsive instance, and fails over when none is healthy.
func TestFailover(t *testing.T) {
	local := serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "ok") }, false)
	free := ports(t, 4)
	m := newMesh(t)
	m.add("api", "http", free[0], local)
	up := to(m.domain, "api", "http", free[2], free[3], free[0]) // nothing listens at the first port
	m.add("web", "http", free[1], 1, up)
	m.run()
	awaitListening(t, free[0]) // otherwise both instances refuse, and the wrong one may be ejected
	get := func() string { return bodyAt(free[2]) }
	until(t, "ok", get)
	for range 20 {
		if got := get(); got != "ok" {
			t.Fatalf("got %q while one instance is down", got)
		}
	}
	m.change("web", func(snap *proxy.Snapshot) {
		next := to(m.domain, "api", "http", free[2], free[3])
		next.Targets["t"].Instances.Nodes[0].Checks = wire.HealthChecks{{Status: "critical"}}
		next.Chain.Nodes["r"].Resolver.Failover = &wire.DiscoveryFailover{Targets: []string{"other"}}
		next.Chain.Targets["other"] = next.Chain.Targets["t"]
		next.Targets["other"] = to(m.domain, "api", "http", 0, free[0]).Targets["t"]
		snap.Upstreams = []*proxy.Upstream{next}
	})
	for range 20 {
		if got := get(); got != "ok" {
			t.Fatalf("got %q while the first target is down", got)
		}
	}
}

// TestHash sends all requests of a user to the same instance.
func TestHash(t *testing.T) {
	free := ports(t, 5)
	m := newMesh(t)
	for i, name := range []string{"api#1", "api#2", "api#3"} {
		m.add(name, "http", free[i], serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) }, false))
	}
	up := to(m.domain, "api", "http", free[4], free[0], free[1], free[2])
	up.Chain.Nodes["r"].LoadBalancer = &api.LoadBalancer{Policy: "maglev", HashPolicies: []api.HashPolicy{{Field: "cookie", FieldValue: "at", CookieConfig: &api.CookieConfig{Session: true}}}}
	m.add("web", "http", free[3], 1, up)
	m.run()
	get := func(jar http.CookieJar) string {
		resp, err := (&http.Client{Jar: jar}).Get(fmt.Sprint("http://127.0.0.1:", free[4]))
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return string(body)
	}
	for i := range 3 { // all proxies listen
		until(t, "", func() string {
			c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", free[i]))
			if err != nil {
				return err.Error()
			}
			c.Close()
			return ""
		})
	}
	until(t, "api#", func() string { return strings.TrimRight(get(nil), "123") })
	seen := map[string]bool{}
	for range 20 {
		jar, err := cookiejar.New(nil)
		if err != nil {
			t.Fatal(err)
		}
		first := get(jar)
		seen[first] = true
		for range 3 {
			if again := get(jar); again != first {
				t.Errorf("the first request of a user reaches %s, and a later one %s", first, again)
			}
		}
	}
	if len(seen) < 2 {
		t.Errorf("20 users reach only %v", seen)
	}
}

// TestExposedPaths exposes a path and a check to clients without a certificate.
func TestExposedPaths(t *testing.T) {
	local := serve(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RequestURI) }, false)
	free := ports(t, 3)
	m := newMesh(t)
	m.add("api", "tcp", free[0], 1)
	snap := m.proxies["api"]
	snap.Service.Proxy.Expose.Paths = []wire.ExposePath{{Path: "/metrics", ListenerPort: free[1], LocalPathPort: local}}
	snap.Inbound[0].Checks = []*wire.CheckType{{HTTP: fmt.Sprint("http://127.0.0.1:", local, "/health"), ProxyHTTP: fmt.Sprint("http://127.0.0.1:", free[2], "/health")}}
	m.run()
	get := func(port int, path string) func() string {
		return func() string {
			resp, err := http.Get(fmt.Sprint("http://127.0.0.1:", port, path))
			if err != nil {
				return err.Error()
			}
			defer resp.Body.Close()
			body, _ := io.ReadAll(resp.Body)
			return fmt.Sprint(resp.StatusCode, " ", string(body))
		}
	}
	until(t, "200 /metrics?a=b", get(free[1], "/metrics?a=b"))
	until(t, "200 /health", get(free[2], "/health"))
	until(t, "404 ", get(free[1], "/metrics/../secret"))
	until(t, "404 ", get(free[2], "/metrics"))
}
