package grpc

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/url"
	"strings"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
	"github.com/actor-consul/consul/actors/connect/grpc/envoystats"
	"github.com/actor-consul/consul/actors/lib/mesh/envoyreport"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/telemetry"
)

// The services to which Envoy reports traffic.
const (
	envoyMetrics = "envoy.service.metrics.v3.MetricsService"
	envoyLogs    = "envoy.service.accesslog.v3.AccessLogService"
)

const (
	// maxEnvoyReport is the size of Envoy's largest report, in bytes. Each upstream with traffic takes about 8 KiB.
	maxEnvoyReport = 16 << 20
	// envoyReportRate is the number of bytes per second that are read from one stream. Envoy drops the access logs beyond it.
	envoyReportRate = 8 << 20
	// minReportCost is the size that a smaller report counts as.
	minReportCost = 16 << 10
	// envoyHeartbeat is how often the telemetry actor hears of an Envoy whose stats flush interval is longer.
	envoyHeartbeat = 3 * time.Second
)

var errNoProxyHeader = status.Error(codes.InvalidArgument, "the call must name the proxy in the metadata field "+envoyreport.IDHeader)

// registerEnvoyReports registers the metrics service and the access log service.
func (s *services) registerEnvoyReports(r registrar) {
	for _, m := range [][2]string{{envoyMetrics, "StreamMetrics"}, {envoyLogs, "StreamAccessLogs"}} {
		r.RegisterService(&grpc.ServiceDesc{ServiceName: m[0], HandlerType: (*any)(nil), Streams: []grpc.StreamDesc{{
			StreamName: m[1], ClientStreams: true,
			Handler: func(_ any, stream grpc.ServerStream) error {
				return (&reportStream{services: s, stream: stream, access: s.access(stream.Context()), metrics: m[0] == envoyMetrics}).serve()
			},
		}}}, s)
	}
}

// reportStream is a stream of Envoy's stats or access logs. Its fields belong to the goroutine that runs serve.
type reportStream struct {
	*services
	stream  grpc.ServerStream
	access  dispatch.Access
	metrics bool // stats rather than access logs

	snap    *proxy.Snapshot // nil until the stream is authorized
	callees envoy.Callees   // of snap; nil until they are needed
	stats   envoystats.Stream
}

// serve authorizes the stream for the proxy that its headers name, and only then reads reports. After an error, Envoy opens a new
// stream for its next report.
func (r *reportStream) serve() error {
	ctx := r.stream.Context()
	updates, err := r.watchProxy(ctx)
	if err != nil {
		return err
	}
	reports, ended := make(chan []byte), make(chan error, 1)
	var heartbeat <-chan time.Time
	for err == nil {
		select {
		case u := <-updates:
			first := r.snap == nil
			if err = r.update(u); err == nil && first && r.snap != nil {
				go func() { ended <- receiveReports(r.stream, reports) }()
			}
		case report := <-reports:
			if err = r.translate(report); r.metrics {
				heartbeat = time.After(envoyHeartbeat)
			}
		case <-heartbeat:
			err, heartbeat = r.record(nil), time.After(envoyHeartbeat)
		case err = <-ended:
		case <-r.leaving:
			err = errLeaving
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if errors.Is(err, io.EOF) {
		return r.stream.SendMsg(new(emptypb.Empty))
	}
	return err
}

// watchProxy subscribes to the proxy's config snapshots, which it shares with the proxy's xDS stream.
func (r *reportStream) watchProxy(ctx context.Context) (watch.Latest[proxy.Update], error) {
	header := func(key string) (string, error) {
		return url.QueryUnescape(strings.Join(metadata.ValueFromIncomingContext(ctx, key), ","))
	}
	id, badID := header(envoyreport.IDHeader)
	node, badNode := header(envoyreport.NodeHeader)
	if id == "" || badID != nil || badNode != nil {
		return nil, errNoProxyHeader
	}
	updates := make(watch.Latest[proxy.Update], 1)
	r.cfg.Mesh.Tell(&proxy.WatchProxy{Until: ctx, ID: id, Node: node, Token: secret.Text(secretOf(ctx)), Deliver: updates.Put})
	return updates, nil
}

func (r *reportStream) update(u proxy.Update) error {
	if err := cmp.Or(u.Err, deniedProxy(u)); err != nil {
		return err
	}
	if u.Snapshot != nil && u.Snapshot != r.snap {
		r.snap, r.callees = u.Snapshot, nil
	}
	if r.snap == nil {
		return nil
	}
	return authorizeProxy(r.stream.Context(), r.access, r.snap.Service)
}

// receiveReports forwards a stream's messages, still encoded, until the stream ends.
func receiveReports(stream grpc.ServerStream, reports chan<- []byte) error {
	ctx, limiter := stream.Context(), rate.NewLimiter(envoyReportRate, maxEnvoyReport)
	for {
		var m emptypb.Empty // all fields are unknown, so none is decoded
		if err := stream.RecvMsg(&m); err != nil {
			return err
		}
		report := m.ProtoReflect().GetUnknown()
		select {
		case reports <- report:
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := limiter.WaitN(ctx, max(len(report), minReportCost)); err != nil {
			return err
		}
	}
}

func (r *reportStream) translate(report []byte) (err error) {
	var samples []telemetry.Sample
	if r.metrics {
		if r.callees == nil {
			r.callees = envoy.CalleesOf(r.snap)
		}
		samples, err = r.stats.Outbound(report, r.callees, time.Now())
	} else {
		samples, err = envoystats.Inbound(report, r.snap)
	}
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	if len(samples) == 0 && !r.metrics {
		return nil
	}
	return r.record(samples)
}

// record sends samples to the telemetry actor, unless the token has lost its permission.
func (r *reportStream) record(samples []telemetry.Sample) error {
	if err := authorizeProxy(r.stream.Context(), r.access, r.snap.Service); err != nil {
		return err
	}
	r.cfg.Telemetry.Tell(&messages.RecordTraffic{Node: r.snap.Node.Node, ID: r.snap.Service.ID, Service: servedBy(r.snap.Service), Samples: samples})
	return nil
}
