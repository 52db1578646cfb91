package agent

import (
	"math"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-metrics"
)

// TestPrometheus reads the metrics as Prometheus does.
func TestPrometheus(t *testing.T) {
	cfg := metrics.DefaultConfig("my-consul")
	cfg.EnableHostname, cfg.EnableRuntimeMetrics, cfg.BlockedPrefixes = false, false, []string{"my-consul.serf"}
	sink, handler, err := newPrometheus(func() metrics.Config { return *cfg }, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	m, err := metrics.New(cfg, sink)
	if err != nil {
		t.Fatal(err)
	}
	m.SetGauge([]string{"autopilot", "healthy"}, 1)
	m.SetGauge([]string{"autopilot", "healthy"}, float32(math.NaN()))
	answer := httptest.NewRecorder()
	handler.ServeHTTP(answer, httptest.NewRequest("GET", "/", nil))
	text := answer.Body.String()
	for _, want := range []string{
		"\nmy_consul_autopilot_healthy NaN\n", "\nmy_consul_raft_apply 0\n", "\nmy_consul_kvs_apply_count 0\n", "\nmy_consul_memberlist_tcp_accept{network=\"lan\"} 0\n", "\nprocess_start_time_seconds ",
		"\n# HELP my_consul_raft_apply log entries accepted by the leader\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the answer does not have %q", want)
		}
	}
	if strings.Contains(text, "my_consul_serf") {
		t.Error("the answer has metrics that the configuration excludes")
	}

	cfg.BlockedPrefixes = []string{"my-consul.raft"} // as in a reload
	answer = httptest.NewRecorder()
	handler.ServeHTTP(answer, httptest.NewRequest("GET", "/", nil))
	if text := answer.Body.String(); !strings.Contains(text, "my_consul_serf") || strings.Contains(text, "my_consul_raft") {
		t.Error("the response does not follow the new filter")
	}
}
