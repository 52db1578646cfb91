package supervisor

import (
	"testing"

	"github.com/actor-consul/consul/actors/http"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/serverrpc"
	"github.com/actor-consul/consul/actors/serverrpc/client"
)

// TestLimitsAlongTheWay compares the limits that a request meets on its way from the HTTP listener of a client agent to
// a server. Each must let through what the one before it has accepted.
func TestLimitsAlongTheWay(t *testing.T) {
	for _, gib := range []int64{0, 1, 64} {
		b := &builder{cfg: Config{Memory: gib << 30}}
		waiting, served := b.waiting(http.DefaultLimits().MaxRequests), b.waiting(2*serverrpc.DefaultMaxRequests)/2
		if gib != 1 && served <= waiting {
			t.Errorf("with %d GiB, an agent accepts %d requests, and a server %d from it", gib, waiting, served)
		}
		if all := b.waiting(serverrpc.DefaultMaxAllRequests); served > all || gib != 0 && served > all/2+1 {
			t.Errorf("with %d GiB, one agent may have %d of %d requests", gib, served, all)
		}
	}
	if client.DefaultMaxReply < memory.MaxAnswer {
		t.Error("an agent reads no answer of the size that a server sends")
	}
	for _, value := range []int64{0, 512 << 10, 20 << 20} {
		b := &builder{cfg: Config{HTTP: HTTP{KVMaxValueSize: value, TxnMaxReqLen: value / 2}}}
		if accepted := max(http.DefaultLimits().MaxBodyBytes, value); int64(b.maxRequest()) <= accepted {
			t.Errorf("an agent accepts %d bytes, and a server %d", accepted, b.maxRequest())
		}
	}
}

func TestHTTPRequestsFitInMemory(t *testing.T) {
	https := []string{"127.0.0.1:8501"}
	for _, tt := range []struct {
		gib      int64
		tlsAddrs []string
		want     int
	}{{1, nil, 13107}, {1, https, 10082}, {4, https, 32768}, {0, https, 32768}} {
		b := &builder{cfg: Config{Memory: tt.gib << 30, HTTP: HTTP{TLSAddrs: tt.tlsAddrs}}}
		if got := b.httpLimits().MaxRequests; got != tt.want {
			t.Errorf("with %d GiB and HTTPS at %v: %d requests, want %d", tt.gib, tt.tlsAddrs, got, tt.want)
		}
	}
}
