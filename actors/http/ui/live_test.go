package ui

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

func TestLive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := cluster("web")
		api.answers["/v1/health/connect/web"], api.answers["/v1/health/changes"] = wire.CheckServiceNodes{}, []wire.StatusChange{}
		changed := make(chan struct{})
		var cancelled atomic.Int32
		api.waits = func(r *http.Request) {
			if r.URL.Query().Get("index") != "7" {
				t.Errorf("%s waits for another index", r.URL)
			}
			if r.URL.Path != "/v1/health/service/web" {
				<-r.Context().Done()
				cancelled.Add(1)
				return
			}
			select {
			case <-changed:
			case <-r.Context().Done():
			}
		}
		h := handler(api)
		if got := get(h, "/ui/dc1/services/web/instances").Body.String(); !strings.Contains(got, `data-live="7.7.7"`) {
			t.Fatalf("the page does not say what it shows:\n%s", got)
		}
		if got := get(h, "/ui/dc1/services/web/instances?live=6.7.7"); !strings.HasPrefix(got.Body.String(), "<main") {
			t.Errorf("an old page gets %s", got.Body)
		}

		answered := make(chan string)
		ask := func(ctx context.Context) {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/ui/dc1/services/web/instances?live=7.7.7", nil))
			answered <- w.Body.String()
		}
		go ask(t.Context())
		synctest.Wait()
		select {
		case got := <-answered:
			t.Fatalf("answered before a change: %s", got)
		default:
		}
		api.answers["/v1/health/service/web"].(wire.CheckServiceNodes)[1].Checks = nil
		changed <- struct{}{}
		if got := <-answered; !strings.HasPrefix(got, "<main") || !strings.Contains(got, "2 of 2") {
			t.Errorf("after a change: %s", got)
		}
		if n := cancelled.Load(); n != 2 {
			t.Errorf("%d other reads were cancelled, want 2", n)
		}

		start := time.Now()
		go ask(t.Context())
		if got := <-answered; !strings.HasPrefix(got, "<main") || time.Since(start) != maxWait {
			t.Errorf("without a change, after %v: %s", time.Since(start), got)
		}
		ctx, cancel := context.WithCancel(t.Context())
		go ask(ctx)
		synctest.Wait()
		cancel()
		if got := <-answered; got != "" {
			t.Errorf("a browser that has gone gets %s", got)
		}
	})
}

// TestLiveLeader checks that an open page notices that the leader is lost and that it is back, although no index changes.
func TestLiveLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, began := cluster("web"), time.Now()
		api.waits = func(r *http.Request) { <-r.Context().Done() }
		h := handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			leader := `"10.0.0.1:8300"`
			if since := time.Since(began); since > 5*time.Second && since < 15*time.Second {
				leader = `""`
				w.Header().Set("X-Consul-KnownLeader", "false")
			}
			if r.URL.Path == "/v1/status/leader" {
				_, _ = w.Write([]byte(leader))
				return
			}
			api.ServeHTTP(w, r)
		}))
		inOrder(t, get(h, "/ui/dc1/services?live=7").Body.String(), `data-live="7.leaderless" data-alarm="no leader"|No leader.`)
		inOrder(t, get(h, "/ui/dc1/services?live=7.leaderless").Body.String(), `data-live="7" data-alarm=""`)
		if took := time.Since(began); took > 15*time.Second+leaderWatch {
			t.Errorf("the page has noticed both after %v", took)
		}
	})
}
