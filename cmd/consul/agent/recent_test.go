package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-metrics"

	"github.com/actor-consul/consul/actors/lib/util/metric"
)

// TestRecentMetrics sends random metrics to the sink and to that of go-metrics, which must show the same.
func TestRecentMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := newRecentMetrics(metricsInterval), metrics.NewInmemSink(metricsInterval, time.Minute)
		var ourStream, theirStream strings.Builder
		ctx, cancel := context.WithCancel(t.Context())
		var streams sync.WaitGroup
		streams.Go(func() { ours.Stream(ctx, json.NewEncoder(&ourStream)) })
		streams.Go(func() { theirs.Stream(ctx, json.NewEncoder(&theirStream)) })
		random := rand.New(rand.NewPCG(1, 2))
		names := [][]string{{"consul", "http", "GET"}, {"consul", "a b"}, {"consul", "raft"}}
		labels := [][]metrics.Label{nil, {{Name: "path", Value: "x y"}}, {{Name: "path", Value: "z"}}, {{Name: "a", Value: "z"}, {Name: "b"}}}
		kept := map[string]func(float32, time.Time){}
		for range 500 {
			for _, sink := range []metrics.MetricSink{ours, theirs} {
				sink.SetGauge([]string{"always"}, 1) // go-metrics leaves out an interval without any metric
			}
			name, with, value := names[random.IntN(len(names))], labels[random.IntN(len(labels))], random.Float32()
			kind := random.IntN(4)
			if kind == 3 { // a counter that is kept
				theirs.IncrCounterWithLabels(name, value, with)
				id := fmt.Sprint(name, with)
				if kept[id] == nil {
					kept[id] = ours.Direct(metric.TypeCounter, name, with)
				}
				kept[id](value, time.Now())
				continue
			}
			for _, sink := range []metrics.MetricSink{ours, theirs} {
				switch kind {
				case 0:
					sink.SetGaugeWithLabels(name, value, with)
				case 1:
					sink.IncrCounterWithLabels(name, value, with)
				default:
					sink.AddSampleWithLabels(name, value, with)
				}
			}
			if got, want := shown(t, ours), shown(t, theirs); got != want {
				t.Fatalf("got  %s\nwant %s", got, want)
			}
			time.Sleep(time.Duration(random.IntN(2000)) * time.Millisecond)
		}
		cancel()
		streams.Wait()
		// go-metrics sends an interval when the next one gets a metric, so it may not have sent the last one.
		if got, want := ourStream.String(), theirStream.String(); !strings.HasPrefix(got, want) || want == "" {
			t.Errorf("the stream has %d bytes, and that of go-metrics %d others", len(got), len(want))
		}
		time.Sleep(3 * metricsInterval)
		ours.SetGauge([]string{"new"}, 1)
		if len(ours.series) != 1 {
			t.Errorf("there are still %d series", len(ours.series))
		}
	})
}

func shown(t *testing.T, sink interface {
	DisplayMetrics(http.ResponseWriter, *http.Request) (any, error)
}) string {
	t.Helper()
	summary, err := sink.DisplayMetrics(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(summary)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
