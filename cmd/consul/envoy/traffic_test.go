package envoy

import (
	"strings"
	"testing"
)

func TestTrafficReports(t *testing.T) {
	for name, tt := range map[string]struct {
		settings Settings
		reports  bool
		interval string
	}{
		"default":        {Settings{}, true, reportInterval},
		"own interval":   {Settings{FlushInterval: "30s"}, true, "30s"},
		"own sink":       {Settings{Statsd: "udp://127.0.0.1:9125"}, true, ""},
		"collector":      {Settings{CollectorDir: "/run"}, true, "60s"},
		"own tags":       {Settings{StatsConfig: `{"stats_tags": []}`}, true, reportInterval},
		"disabled":       {Settings{DisableTrafficReports: true}, false, ""},
		"filtered stats": {Settings{StatsConfig: `{"stats_matcher": {"reject_all": true}}`}, false, ""},
		"template":       {Settings{Template: `{"stats_sinks": [{{.StatsSinksJSON}}], "clusters": [{{.StaticClustersJSON}}]}`}, false, ""},
	} {
		b := sidecar()
		b.ID, b.Version, b.Settings = "web/1", "1.40.0", tt.settings
		without, _ := b.JSON()
		b.Agent.AcceptsReports = true
		with, err := b.JSON()
		if err != nil || strings.Contains(string(without), reportsCluster) || (string(with) != string(without)) != tt.reports {
			t.Fatalf("%s: %v: %s", name, err, with)
		}
		if p, _ := b.parts(); p.flushInterval != tt.interval {
			t.Errorf("%s: the flush interval is %q, want %q", name, p.flushInterval, tt.interval)
		}
		if tt.reports && !strings.Contains(compact(t, string(with)), `{"key":"x-consul-proxy-id","value":"web%%2F1"}`) {
			t.Errorf("%s: the reports do not name the proxy: %s", name, with)
		}
	}
}
