package promtraffic

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/telemetry"
)

func TestReportsDoNotHideFailures(t *testing.T) {
	type counts = telemetry.Counts
	for name, tt := range map[string]struct {
		all, failed    string
		reported, want counts
	}{
		"dead instance": {"responses 2", "server_errors 1", counts{Requests: 60, Denied: 3}, counts{Requests: 120, Errors: 60, Denied: 3}},
		"TCP":           {"connections 2", "connect_failures 1", counts{Connections: 60}, counts{Connections: 120, FailedConnections: 60}},
		"seen by both":  {"responses 2", "server_errors 1", counts{Requests: 119, Errors: 60}, counts{Requests: 119, Errors: 60}},
		"timeouts":      {"responses 1", "server_errors 1", counts{Requests: 60}, counts{Requests: 120, Errors: 60}},
		"healthy":       {"responses 2", "server_errors 0", counts{Requests: 110}, counts{Requests: 110}},
		"denied":        {"connections 1", "connect_failures 1", counts{Connections: 60, Denied: 60}, counts{Connections: 60, Denied: 60}},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, now := telemetry.Figures{Counts: tt.reported}, time.Now()
			step := telemetry.Point{Time: now.Add(-time.Minute), Seconds: 60, Figures: f}
			s := &telemetry.Summary{
				Now: now, Seconds: 60, Coverage: []telemetry.Coverage{{Service: "old", Proxies: 1}}, Inbound: &telemetry.Total{Figures: f, Series: []telemetry.Point{step}},
				Pairs: []telemetry.Pair{{Caller: named("old"), Callee: named("db"), Source: telemetry.SourceCallee, Figures: f, Series: []telemetry.Point{step}}},
			}
			clientOf(t, func(*http.Request) (int, string) {
				return http.StatusOK, resultOf("old db - "+tt.all, "old db - "+tt.failed)
			}).Complete(t.Context(), s, Request{
				Server: messages.MetricsProxy{BaseURL: "http://prometheus.test"}, Datacenter: "dc1", Resolvers: resolvers,
				Service: "db", Series: true, Sees: func(telemetry.Service) bool { return true },
			})
			p := s.Pairs[0]
			for i, got := range []counts{p.Counts, p.Series[0].Counts, s.Inbound.Counts, s.Inbound.Series[0].Counts} {
				if got != tt.want {
					t.Errorf("%s, figure %d: got %+v, want %+v", name, i, got, tt.want)
				}
			}
			if len(s.Pairs) != 1 || p.Source != telemetry.SourceCallee || !p.LastAllowed.IsZero() || p.FailingSince.IsZero() != (tt.want == tt.reported) {
				t.Errorf("%s: got %+v", name, s.Pairs)
			}
		})
	}
}
