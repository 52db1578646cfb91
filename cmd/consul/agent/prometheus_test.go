package agent

import (
	"fmt"
	"math"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-metrics"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

// TestPrometheus reads the metrics as Prometheus does.
func TestPrometheus(t *testing.T) {
	cfg := metrics.DefaultConfig("my-consul")
	cfg.EnableHostname, cfg.EnableRuntimeMetrics, cfg.BlockedPrefixes = false, false, []string{"my-consul.serf"}
	sink, export, err := newPrometheus(func() metrics.Config { return *cfg }, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	m, err := metrics.New(cfg, sink)
	if err != nil {
		t.Fatal(err)
	}
	m.SetGauge([]string{"autopilot", "healthy"}, 1)
	m.SetGauge([]string{"autopilot", "healthy"}, float32(math.NaN()))
	scrape := func(url, accept string) (body, contentType string) {
		r := httptest.NewRequest("GET", url, nil)
		r.Header.Set("Accept", accept)
		b, contentType := export(r)
		return string(b), contentType
	}
	text, _ := scrape("/", "")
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

	m.IncrCounter([]string{"client", "rpc"}, 3)
	for _, format := range []expfmt.Format{expfmt.NewFormat(expfmt.TypeProtoDelim), expfmt.NewFormat(expfmt.TypeTextPlain)} {
		body, contentType := scrape("/?name[]=my_consul_raft_apply&name[]=my_consul_client_rpc", string(format))
		var got []string
		decoder := expfmt.NewDecoder(strings.NewReader(body), format)
		for family := new(dto.MetricFamily); decoder.Decode(family) == nil; {
			got = append(got, fmt.Sprint(family.GetName(), "=", family.GetMetric()[0].GetCounter().GetValue()))
		}
		if slices.Sort(got); !strings.HasPrefix(contentType, string(format)) || fmt.Sprint(got) != "[my_consul_client_rpc=3 my_consul_raft_apply=0]" {
			t.Errorf("%s: %q as %s", format, got, contentType)
		}
	}

	cfg.BlockedPrefixes = []string{"my-consul.raft"} // as in a reload
	if text, _ := scrape("/", ""); !strings.Contains(text, "my_consul_serf") || strings.Contains(text, "my_consul_raft") {
		t.Error("the response does not follow the new filter")
	}
}
