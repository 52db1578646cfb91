package dataplane_test

import (
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// TestLateErrorsLose balances by latency between a slow instance and one that fails right after its response headers.
func TestLateErrorsLose(t *testing.T) {
	for name, fail := range map[string]func(http.ResponseWriter){
		"trailers": func(w http.ResponseWriter) { w.Header().Set(http.TrailerPrefix+"Grpc-Status", "14") },
		"reset":    func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
	} {
		t.Run(name, func(t *testing.T) {
			const requests = 30
			var failed atomic.Int64
			started := make(chan struct{}, requests)
			failing := serve(t, func(w http.ResponseWriter, r *http.Request) {
				failed.Add(1)
				w.Header().Set("X-Failing", "true")
				_ = http.NewResponseController(w).Flush()
				select {
				case <-started:
				case <-r.Context().Done():
				}
				fail(w)
			}, true)
			slow := serve(t, func(http.ResponseWriter, *http.Request) {
				realtime.Sleep(20 * time.Millisecond) // the instance's latency
			}, true)
			url := callerOf(t, "grpc", func(u *proxy.Upstream) { u.Chain.Nodes["r"].PeakEWMA = true }, failing, slow)
			for range requests {
				resp, err := http.Get(url)
				if err != nil {
					t.Fatal(err)
				}
				if resp.Header["X-Failing"] != nil {
					started <- struct{}{}
				}
				_, _ = io.Copy(io.Discard, resp.Body)
				resp.Body.Close()
			}
			if failed.Load() > requests/3 {
				t.Errorf("the failing instance got %d of %d requests", failed.Load(), requests)
			}
		})
	}
}

// TestDeadInstanceKeepsBalance checks that the other instances share the turns of one that refuses connections.
func TestDeadInstanceKeepsBalance(t *testing.T) {
	free, m := ports(t, 4), newMesh(t)
	for i := range 2 {
		m.add(fmt.Sprint("api#", i), "http", free[i], echo(t, fmt.Sprint(i)))
	}
	m.add("web", "http", 0, 1, to(m.domain, "api", "http", free[3], free[:3]...))
	m.run()
	awaitListening(t, free[0], free[1], free[3])
	count := map[string]int{}
	for range 60 {
		count[bodyAt(free[3])]++
	}
	if count["0/[]"] < 20 || count["1/[]"] < 20 {
		t.Errorf("got %v, want each instance to keep at least its own 20 turns", count)
	}
}
