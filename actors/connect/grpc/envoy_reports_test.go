package grpc

import (
	"context"
	"strings"
	"testing"
	"time"

	metricsv3 "github.com/envoyproxy/go-control-plane/envoy/service/metrics/v3"
	prom "github.com/prometheus/client_model/go"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/mesh/envoyreport"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// streamMetrics opens a metrics stream for a proxy.
func (e *envoys) streamMetrics(token, id string) metricsv3.MetricsService_StreamMetricsClient {
	e.t.Helper()
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(e.t.Context(), tokenKey, token, envoyreport.IDHeader, id), time.Minute)
	e.t.Cleanup(cancel)
	stream, err := metricsv3.NewMetricsServiceClient(e.dial(plain, insecure.NewCredentials())).StreamMetrics(ctx)
	if err != nil {
		e.t.Fatal(err)
	}
	return stream
}

func counterReport(name string) *metricsv3.StreamMetricsMessage {
	return &metricsv3.StreamMetricsMessage{EnvoyMetrics: []*prom.MetricFamily{{Name: &name, Metric: []*prom.Metric{{Counter: &prom.Counter{Value: new(3.0)}}}}}}
}

func TestEnvoyReportsAreRejected(t *testing.T) {
	e := newEnvoys(t)
	tooLarge := counterReport(strings.Repeat("x", maxEnvoyReport))
	for _, tt := range []struct {
		name, token, id string
		update          *proxy.Update // nil if the stream ends before that
		want            codes.Code
	}{
		{"unknown token", "unknown", "web-proxy", nil, codes.Unauthenticated},
		{"no proxy", "", "", nil, codes.InvalidArgument},
		{"token of another service", "weak", "web-proxy", &proxy.Update{Snapshot: snapshot()}, codes.PermissionDenied},
		{"too large", "", "web-proxy", &proxy.Update{Snapshot: snapshot()}, codes.ResourceExhausted},
	} {
		stream := e.streamMetrics(tt.token, tt.id)
		if tt.update != nil {
			actortest.Next[*proxy.WatchProxy](t, e.mesh).Deliver(*tt.update)
		}
		_ = stream.Send(tooLarge) // only an authorized stream gets as far as the size check
		if _, err := stream.CloseAndRecv(); status.Code(err) != tt.want {
			t.Errorf("%s: the stream ends with %v, want %v", tt.name, err, tt.want)
		}
	}
}

func TestEnvoyReportsUntilItsTokenIsDeleted(t *testing.T) {
	sys := actortest.System(t)
	collector := actortest.NewProbe(t, sys, "telemetry")
	e := newEnvoys(t, func(cfg *Config) { cfg.Telemetry = collector.Address[messages.Telemetry](sys) })
	stream, report := e.streamMetrics("lost", "web%2Fproxy"), counterReport("cluster.db.default.partner.external.other.upstream_cx_total")
	if err := stream.Send(report); err != nil {
		t.Fatal(err)
	}
	snap := snapshot()
	snap.Upstreams = []*proxy.Upstream{{
		Settings: &wire.Upstream{DestinationName: "db", DestinationPeer: "partner"},
		Targets:  map[string]*proxy.Target{"": {Peer: &proxy.Peer{Name: "partner", TrustDomain: "other"}}},
	}}
	watch := actortest.Next[*proxy.WatchProxy](t, e.mesh)
	if watch.ID != "web/proxy" || watch.Stream != nil {
		t.Errorf("the stream watches %+v", watch)
	}
	watch.Deliver(proxy.Update{Snapshot: snap})
	got := actortest.Next[*messages.RecordTraffic](t, collector)
	if got.Node != "a" || got.ID != "web-proxy" || got.Service != "web" || len(got.Samples) != 1 || got.Samples[0].Connections != 3 {
		t.Errorf("the agent has recorded %+v", got)
	}
	e.lost.Store(true)
	_ = stream.Send(report) // the error comes with the response
	if _, err := stream.CloseAndRecv(); err == nil || !strings.Contains(err.Error(), wire.ErrACLNotFound.Error()) {
		t.Errorf("with a deleted token, the stream ends with %v", err)
	}
}
