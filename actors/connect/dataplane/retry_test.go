package dataplane_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// callerOf starts a sidecar for each local port, and a caller whose upstream configure can change. It returns the upstream's URL
// when all listeners are open.
func callerOf(t *testing.T, protocol string, configure func(*proxy.Upstream), localPorts ...int) string {
	n := len(localPorts)
	free, m := ports(t, n+2), newMesh(t)
	m.drain = time.Millisecond
	for i, port := range localPorts {
		m.add(fmt.Sprint("api#", i), protocol, free[i], port)
	}
	up := to(m.domain, "api", protocol, free[n], free[:n]...)
	configure(up)
	m.add("web", protocol, free[n+1], 1, up)
	m.run()
	awaitListening(t, free[:n+1]...)
	return fmt.Sprint("http://127.0.0.1:", free[n])
}

func awaitListening(t *testing.T, ports ...int) {
	t.Helper()
	for _, port := range ports {
		until(t, "listening", func() string {
			c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
			if err != nil {
				return err.Error()
			}
			c.Close()
			return "listening"
		})
	}
}

func retryingOn(conditions ...string) func(*proxy.Upstream) {
	return func(up *proxy.Upstream) {
		up.Chain.StartNode = "router"
		up.Chain.Nodes["router"] = &wire.DiscoveryNode{Routes: []*wire.DiscoveryRoute{{
			NextNode: "r", Definition: &api.ServiceRoute{Destination: &api.ServiceRouteDestination{NumRetries: 2, RetryOn: conditions}},
		}}}
	}
}

// postStream sends a request whose body has no length, and returns the response's headers.
func postStream(t *testing.T, url string, grpc bool, body io.Reader, trailer http.Header) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, io.MultiReader(body))
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{Protocols: &http.Protocols{}}
	transport.Protocols.SetHTTP1(!grpc)
	transport.Protocols.SetUnencryptedHTTP2(grpc)
	if r.Trailer = trailer; grpc {
		r.Header.Set("Content-Type", "application/grpc")
	}
	resp, err := transport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		resp.Body.Close()
		transport.CloseIdleConnections()
	})
	return resp
}

func TestRetryChunkedBody(t *testing.T) {
	var tries atomic.Int64
	url := callerOf(t, "http", retryingOn("5xx"), serve(t, func(w http.ResponseWriter, r *http.Request) {
		n, _ := io.Copy(io.Discard, r.Body)
		if tries.Add(1) < 3 {
			w.WriteHeader(http.StatusBadGateway)
		}
		fmt.Fprint(w, n, " ", r.Trailer.Get("Sum"))
	}, false))
	for size, want := range map[int]string{5: "200 5 abc", 1 << 20: "200 1048576 abc", 2 << 20: "502 2097152 abc"} {
		tries.Store(0)
		resp := postStream(t, url, false, strings.NewReader(strings.Repeat("x", size)), http.Header{"Sum": {"abc"}})
		if body, err := io.ReadAll(resp.Body); err != nil || fmt.Sprint(resp.StatusCode, " ", string(body)) != want {
			t.Errorf("%d bytes: got %d %s, %v; want %s", size, resp.StatusCode, body, err, want)
		}
	}
}

// TestRetryGRPCStream retries a call whose client waits for a response before it sends its second message.
func TestRetryGRPCStream(t *testing.T) {
	var tries atomic.Int64
	url := callerOf(t, "grpc", retryingOn("unavailable"), serve(t, func(w http.ResponseWriter, r *http.Request) {
		failing := tries.Add(1) < 3
		for in := bufio.NewScanner(r.Body); in.Scan(); {
			if failing {
				w.Header().Set("Grpc-Status", "14")
				return
			}
			fmt.Fprint(w, in.Text(), ";")
			_ = http.NewResponseController(w).Flush()
		}
	}, true))
	out, client := io.Pipe()
	defer client.Close()
	resp := postStream(t, url, true, io.MultiReader(strings.NewReader("one\n"), out), nil)
	if status := resp.Header.Get("Grpc-Status"); status != "" {
		t.Fatalf("gRPC status %s after %d tries", status, tries.Load())
	}
	fmt.Fprintln(client, "two")
	client.Close()
	if body, err := io.ReadAll(resp.Body); err != nil || string(body) != "one;two;" {
		t.Errorf("got %q, %v", body, err)
	}
}

// TestDeadGRPCInstance sends calls to two sidecars, one of which cannot reach its service.
func TestDeadGRPCInstance(t *testing.T) {
	for name, tt := range map[string]struct {
		configure func(*proxy.Upstream)
		most      int // failures in 40 calls
	}{
		"ejected": {func(up *proxy.Upstream) {
			up.Settings.Config = map[string]any{"passive_health_check": map[string]any{"max_ejection_percent": 50, "base_ejection_time": "1h"}}
		}, 5},
		"avoided by the latency policy": {func(up *proxy.Upstream) { up.Chain.Nodes["r"].PeakEWMA = true }, 10},
	} {
		t.Run(name, func(t *testing.T) {
			healthy := serve(t, func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) }, true)
			dead := serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, true)
			url, failures := callerOf(t, "grpc", tt.configure, healthy, dead), 0
			for range 40 {
				if postStream(t, url, true, strings.NewReader("call"), nil).Header.Get("Grpc-Status") != "" {
					failures++
				}
			}
			if failures > tt.most {
				t.Errorf("%d of 40 calls failed, want at most %d", failures, tt.most)
			}
		})
	}
}
