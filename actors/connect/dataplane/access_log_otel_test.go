package dataplane

import (
	"net"
	"regexp"
	"sync/atomic"
	"testing"

	logsv1 "go.opentelemetry.io/proto/otlp/logs/v1"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

func TestRejectedLogRecordsAreCountedAndNotResent(t *testing.T) {
	var calls atomic.Int32
	collector := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		calls.Add(1)
		var response emptypb.Empty
		response.ProtoReflect().SetUnknown([]byte("\x0a\x0e\x08\x02\x12\x0aover quota")) // rejects two records
		return stream.SendMsg(&response)
	}))
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = collector.Serve(socket) }()
	defer collector.Stop()
	p := &sidecar{cfg: &Config{}, log: zap.NewNop(), stats: newStats("web", "dc1")}
	defer p.authz.close()
	p.active.Publish(planWithUpstreams())
	l := &otelLog{sidecar: p, OTelLog: &proxy.OTelLog{Retries: 3, AuthzGRPC: &extension.AuthzGRPC{Target: &extension.Target{URI: socket.Addr().String()}}}}
	l.deliver(t.Context(), []*logsv1.LogRecord{{}, {}, {}})
	dropped := regexp.MustCompile(`access_log_dropped_total\{.*\} (\d+)`).FindStringSubmatch(scrapeStats(p.stats))[1]
	if dropped != "2" || calls.Load() != 1 {
		t.Errorf("dropped %s records after %d calls, want 2 after 1", dropped, calls.Load())
	}
}
