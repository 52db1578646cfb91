package certs

import (
	"crypto/tls"
	"testing"
	"time"

	"github.com/hashicorp/go-metrics"

	"github.com/actor-consul/consul/actors/lib/util/metric"
)

// gaugeCounter counts the gauge values that it receives.
type gaugeCounter struct {
	metrics.BlackholeSink
	values chan float32
}

func (g *gaugeCounter) SetGaugeWithLabels(_ []string, value float32, _ []metrics.Label) {
	select {
	case g.values <- value:
	default:
	}
}

func TestAgentCertificateGauge(t *testing.T) {
	for name, tt := range map[string]struct {
		telemetry Telemetry
		auto      *autoCert
		reported  bool
	}{
		"renewable":          {auto: &autoCert{}, reported: true},
		"renewable excluded": {telemetry: Telemetry{ExcludeRenewable: true}, auto: &autoCert{}},
		"file":               {telemetry: Telemetry{ExcludeRenewable: true}, reported: true},
		"disabled":           {telemetry: Telemetry{Disabled: true}},
	} {
		sink := &gaugeCounter{values: make(chan float32, 1)}
		if err := metric.Install(&metrics.Config{FilterDefault: true}, time.Minute, sink); err != nil {
			t.Fatal(err)
		}
		now, s := time.Now(), &set{}
		s.rpc.cert, s.rpc.info.until = &tls.Certificate{}, now.Add(time.Hour)
		a := &certsActor{cfg: Config{Telemetry: tt.telemetry}, loads: &loadState{auto: tt.auto}}
		a.reportExpiry(s, now)
		if reported := len(sink.values) > 0 && <-sink.values == 3600; reported != tt.reported {
			t.Errorf("%s: reported is %t", name, reported)
		}
	}
}
