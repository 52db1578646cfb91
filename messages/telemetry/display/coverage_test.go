package display

import (
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
)

func TestMeasures(t *testing.T) {
	c := NewCoverage([]telemetry.Coverage{{Service: "reports", Proxies: 1, Reporting: 1}, {Service: "silent", Proxies: 1}, {Service: "scraped", Proxies: 1, Prometheus: true}})
	reports, silent, allowed := telemetry.Service{Name: "reports"}, telemetry.Service{Name: "silent"}, time.Unix(1, 0)
	for name, tt := range map[string]struct {
		pair telemetry.Pair
		want bool
	}{
		"the caller reports":              {telemetry.Pair{Caller: reports, Callee: silent}, true},
		"the caller is scraped":           {telemetry.Pair{Caller: telemetry.Service{Name: "scraped"}}, true},
		"a peer's caller with that name":  {telemetry.Pair{Caller: telemetry.Service{Name: "reports", Peer: "east"}}, false},
		"never seen":                      {telemetry.Pair{Caller: silent, Callee: reports}, false},
		"only the caller has reported":    {telemetry.Pair{Caller: silent, Callee: reports, Source: telemetry.SourceCaller, LastAllowed: allowed}, false},
		"the callee has reported denials": {telemetry.Pair{Caller: silent, Callee: reports, Source: telemetry.SourceCallee}, false},
		"the callee has reported traffic": {telemetry.Pair{Caller: silent, Callee: reports, Source: telemetry.SourceCallee, LastAllowed: allowed}, true},
		"both have stopped":               {telemetry.Pair{Caller: silent, Callee: silent, Source: telemetry.SourceBoth, LastAllowed: allowed}, false},
	} {
		if got := c.Measures(tt.pair); got != tt.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
