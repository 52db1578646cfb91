package agent

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-metrics"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
)

// TestDogstatsd sends a metric to a DogStatsD server of the test.
func TestDogstatsd(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	sinks, err := remoteSinks(config.Telemetry{DogstatsdAddr: server.LocalAddr().String(), DogstatsdTags: []string{"team:shop"}}, zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	sinks.SetGaugeWithLabels([]string{"consul", "members"}, 3, []metrics.Label{{Name: "dc", Value: "dc1"}})
	packet := make([]byte, 1<<10)
	n, _, err := server.ReadFrom(packet)
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.TrimSpace(string(packet[:n])); got != "consul.members:3|g|#team:shop,dc:dc1" {
		t.Errorf("the server has received %q", got)
	}
}

// TestUnreachableSinks checks that the agent warns and starts while the server for metrics is not there.
func TestUnreachableSinks(t *testing.T) {
	const unresolved = "no..name:8125" // the resolver rejects it without a query
	for name, telemetry := range map[string]config.Telemetry{
		"statsite_refused":     {StatsiteAddress: fmt.Sprint("127.0.0.1:", agenttest.FreePort(t))},
		"statsd_unresolved":    {StatsdAddress: unresolved},
		"dogstatsd_no_socket":  {DogstatsdAddr: "unix://" + filepath.Join(t.TempDir(), "socket")},
		"dogstatsd_unresolved": {DogstatsdAddr: unresolved, RetryFailedConnection: true},
	} {
		t.Run(name, func(t *testing.T) {
			core, lines := observer.New(zap.WarnLevel)
			sinks, err := remoteSinks(telemetry, zap.New(core))
			if err != nil {
				t.Fatal(err)
			}
			defer sinks.Shutdown()
			if !realtime.Poll(time.Millisecond, agenttest.Patience, func() bool { return lines.FilterLevelExact(zap.WarnLevel).Len() > 0 }) {
				t.Error("no warning")
			}
		})
	}
	_, err := remoteSinks(config.Telemetry{DogstatsdAddr: unresolved}, zap.NewNop())
	if err == nil || !strings.Contains(err.Error(), "cannot reach telemetry.dogstatsd_addr") {
		t.Errorf("without retry_failed_connection: %v", err)
	}
}

// TestOpenLater opens a sink at the third attempt.
func TestOpenLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := metrics.NewInmemSink(time.Hour, time.Hour)
		attempts := 0
		sink := openLater(func() (metrics.MetricSink, error) {
			if attempts++; attempts < 3 {
				return nil, errors.New("no such host")
			}
			return store, nil
		})
		sink.SetGauge([]string{"early"}, 1)
		time.Sleep(7 * minReopen) // 1 + 2 + 4
		synctest.Wait()
		sink.SetGauge([]string{"late"}, 1)
		gauges := store.Data()[0].Gauges
		if _, dropped := gauges["early"]; attempts != 3 || dropped || gauges["late"].Value != 1 {
			t.Errorf("after %d attempts the sink has %v", attempts, gauges)
		}
	})
}
