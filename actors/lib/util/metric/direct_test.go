package metric

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-metrics"
)

// TestKept reports metrics that are kept, and the same ones by the way of go-metrics. The sinks must receive the same.
func TestKept(t *testing.T) {
	cfg := metrics.DefaultConfig("consul")
	cfg.EnableHostname, cfg.EnableRuntimeMetrics = false, false
	cfg.BlockedPrefixes = []string{"consul.txn"}
	t.Cleanup(func() {
		installed.Store(nil)
		_, _ = metrics.NewGlobal(cfg, &metrics.BlackholeSink{})
	})
	for range 2 { // the second installation replaces the first
		plain, quick := &callSink{}, &quickSink{}
		if err := Install(cfg, time.Hour, plain, ValuesOnly(quick)); err != nil {
			t.Fatal(err)
		}
		for _, report := range []func(){
			func() { RPCQuery.Add(2) },
			func() { metrics.IncrCounter(RPCQuery.name, 2) },
			func() { RPCCrossDC.With("a|b").Kept().Add(1) },
			func() { RPCCrossDC.With("a|b").Add(1) },
			func() { TxnApply.Since(time.Now()) },
			func() { KVSApply.Since(time.Now()) },
			func() { metrics.AddSample(KVSApply.name, 0) },
		} {
			report()
		}
		want := []string{
			"counter [consul rpc query] 2 []", "counter [consul rpc query] 2 []",
			"counter [consul rpc cross-dc] 1 [{datacenter a_b}]", "counter [consul rpc cross-dc] 1 [{datacenter a_b}]",
			"summary [consul kvs apply] 0 []", "summary [consul kvs apply] 0 []",
		}
		for name, got := range map[string][]string{"a sink of go-metrics": plain.calls, "a direct sink": quick.calls} {
			if !slices.Equal(got, want) {
				t.Errorf("%s received\n%q, want\n%q", name, got, want)
			}
		}
		if quick.direct != 3 { // the counters and the summary that are kept
			t.Errorf("the direct sink was asked for %d series, want 3", quick.direct)
		}
	}
}

// callSink records its calls. Durations count as 0.
type callSink struct {
	metrics.BlackholeSink
	calls []string
}

func (s *callSink) IncrCounterWithLabels(key []string, v float32, labels []metrics.Label) {
	s.calls = append(s.calls, fmt.Sprint("counter ", key, " ", v, " ", labels))
}

func (s *callSink) AddSampleWithLabels(key []string, _ float32, labels []metrics.Label) {
	s.calls = append(s.calls, fmt.Sprint("summary ", key, " 0 ", labels))
}

// quickSink is a DirectSink.
type quickSink struct {
	callSink
	direct int
}

func (s *quickSink) Direct(kind Type, key []string, labels []metrics.Label) func(float32, time.Time) {
	s.direct++
	return func(v float32, _ time.Time) {
		if kind == TypeCounter {
			s.IncrCounterWithLabels(key, v, labels)
		} else {
			s.AddSampleWithLabels(key, v, labels)
		}
	}
}
