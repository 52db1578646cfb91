package health

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestRegistrationRestartsDeregistrationTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.setProbe("a", always("critical", ""))
		deregistered := func() bool {
			return slices.ContainsFunc(s.takeMessages(), func(line string) bool { return strings.Contains(line, "deregister web") })
		}
		for _, until := range []time.Duration{55 * time.Second, 110 * time.Second} {
			s.register(withInterval("a", time.Second, func(r *wire.CheckType) { r.DeregisterCriticalServiceAfter = time.Minute }))
			s.health.Tell(&messages.RegistrationsChanged{Checks: []string{"a"}})
			s.advanceTo(until)
		}
		if deregistered() {
			t.Error("deregistered within a minute of the registration")
		}
		if s.advanceTo(150 * time.Second); !deregistered() {
			t.Error("never deregistered")
		}
	})
}

func TestLastPassEndsBeforeThreshold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.register(withInterval("a", time.Second, func(r *wire.CheckType) { r.FailuresBeforeCritical = 100 }))
		for i, status := range []string{"passing", "critical"} {
			s.setProbe("a", always(status, ""))
			s.advanceTo(time.Duration(i+1) * 10 * time.Second)
			passes, err := ask.Do(t.Context(), s.health, &messages.GetLastPasses{})
			if _, passed := passes["a"]; err != nil || passed != (status == "passing") || s.status("a") != "passing" {
				t.Errorf("%s probes: passes %v, status %s, error %v", status, passes, s.status("a"), err)
			}
		}
	})
}

func TestIncompleteBodyIsCritical(t *testing.T) {
	for length, want := range map[string]string{"2": wire.HealthPassing, "100": wire.HealthCritical} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", length)
			_, _ = io.WriteString(w, "ok")
		}))
		if got := httpRequest(&Config{OutputMaxSize: 1}, &wire.CheckType{HTTP: server.URL})(t.Context()); got.status != want {
			t.Errorf("Content-Length %s: %+v", length, got)
		}
		server.Close()
	}
}

func TestBrokenBody(t *testing.T) {
	var (
		sized      = &http.Response{ContentLength: 100}
		chunked    = &http.Response{ContentLength: -1, TransferEncoding: []string{"chunked"}}
		untilClose = &http.Response{ContentLength: -1}
		events     = &http.Response{ContentLength: -1, Header: http.Header{"Content-Type": {"text/event-stream"}}}
	)
	for name, tt := range map[string]struct {
		resp             *http.Response
		lastData         int64
		timedOut, broken bool
	}{
		"stream":              {chunked, 9, true, false},
		"stalled stream":      {chunked, 1, true, true},
		"aborted stream":      {chunked, 9, false, true},
		"slow body":           {sized, 9, true, true},
		"reset ends the body": {untilClose, 1, false, false},
		"never closed":        {untilClose, 1, true, true},
		"rare events":         {events, 1, true, false},
	} {
		b := watchedBody{size: 2, opened: time.Unix(0, 0), lastData: time.Unix(tt.lastData, 0), failed: time.Unix(10, 0), err: io.ErrUnexpectedEOF}
		if b.broken(tt.resp, tt.timedOut) != tt.broken {
			t.Errorf("%s: broken is %t", name, !tt.broken)
		}
	}
}
