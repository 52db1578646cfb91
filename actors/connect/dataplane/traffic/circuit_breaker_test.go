package traffic

import (
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

func TestCircuitBreaker(t *testing.T) {
	one, two, none := 1, 2, 0
	given := make(chan struct{})
	close(given) // nothing may queue
	for name, tt := range map[string]struct {
		protocol string
		limits   proxy.Limits
		enter    int // of three
	}{
		"no limits":              {"http", proxy.Limits{}, 3},
		"connections":            {"tcp", proxy.Limits{MaxConnections: &two, MaxConcurrentRequests: &one}, 2},
		"no connections":         {"tcp", proxy.Limits{MaxConnections: &none}, 0},
		"connections of HTTP/1":  {"http", proxy.Limits{MaxConnections: &one}, 1},
		"at least one of HTTP/1": {"http", proxy.Limits{MaxConnections: &none}, 1},
		"connections of HTTP/2":  {"grpc", proxy.Limits{MaxConnections: &one}, 3},
		"requests":               {"http2", proxy.Limits{MaxConcurrentRequests: &two}, 2},
	} {
		b := newCircuitBreaker(tt.limits, tt.protocol, nil)
		if newCircuitBreaker(tt.limits, tt.protocol, b) != b {
			t.Errorf("%s: the same limits make another gate, which has counted nothing", name)
		}
		for round := range 2 { // releasing frees capacity
			var in []func()
			for range 3 {
				if release, ok := b.Acquire(given); ok {
					in = append(in, release)
				}
			}
			if len(in) != tt.enter {
				t.Errorf("%s, round %d: %d of 3 enter, want %d", name, round, len(in), tt.enter)
			}
			for _, release := range in {
				release()
			}
		}
	}

	b := newCircuitBreaker(proxy.Limits{MaxConnections: &one, MaxPendingRequests: &one}, "http", nil)
	first, _ := b.Acquire(nil)
	entered := make(chan bool)
	for range 2 {
		go func() {
			release, ok := b.Acquire(nil)
			entered <- ok
			if ok {
				release()
			}
		}()
	}
	if <-entered {
		t.Error("two requests wait, want one")
	}
	first()
	if !<-entered {
		t.Error("a request that waits is refused when there is room")
	}
}
