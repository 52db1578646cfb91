package dataplane

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	logsv1 "go.opentelemetry.io/proto/otlp/logs/v1"
	resourcev1 "go.opentelemetry.io/proto/otlp/resource/v1"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/actor-consul/consul/actors/connect/dataplane/tracing"
	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/actors/lib/mesh/headervalue"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

const (
	// maxQueuedRecords is how many log records may wait for a collector. Further ones are dropped, so logging never delays a request.
	maxQueuedRecords = 4096
	// maxBatchBytes keeps a batch well below gRPC's default message limit.
	maxBatchBytes = 1 << 20
	exportTimeout = 10 * time.Second
	exportMethod  = "/opentelemetry.proto.collector.logs.v1.LogsService/Export"
)

// otelLog sends access log records to an OpenTelemetry collector in batches. Its goroutine runs only while records are queued.
type otelLog struct {
	*proxy.OTelLog
	sidecar *sidecar
	body    headervalue.Value
	values  []headervalue.Value // of the attributes

	queue   chan *logsv1.LogRecord
	sending atomic.Bool
	dropped atomic.Int64
}

// otelLogsOf returns a plan's OpenTelemetry logs. It reuses the active plan's logs whose settings are unchanged.
func (p *sidecar) otelLogsOf(next *activePlan) (all []*otelLog) {
	var last []*otelLog
	if before := p.active.Load(); before != nil {
		last = before.otelLogs
	}
	for _, settings := range next.Enforced.OTelLogs {
		if at := slices.IndexFunc(last, func(l *otelLog) bool { return reflect.DeepEqual(l.OTelLog, settings) }); at >= 0 {
			all = append(all, last[at])
			continue
		}
		l := &otelLog{OTelLog: settings, sidecar: p, body: headervalue.Lenient(settings.Body), queue: make(chan *logsv1.LogRecord, maxQueuedRecords)}
		for _, a := range settings.Attributes {
			l.values = append(l.values, headervalue.Lenient(a.Value))
		}
		all = append(all, l)
	}
	return all
}

// logAccess writes an entry to all access logs of its direction.
func (a *activePlan) logAccess(e *accessEntry) {
	a.accessLog.write(e)
	for _, l := range a.otelLogs {
		if inbound := e.cluster == localCluster || certsOf(e.conn) != nil; inbound == l.Inbound {
			l.add(l.record(e))
		}
	}
}

func (l *otelLog) record(e *accessEntry) *logsv1.LogRecord {
	lookup := func(v headervalue.Variable) string {
		if value := e.value(v.Name, v.Argument); value != nil {
			return fmt.Sprint(value)
		}
		return "-"
	}
	attributes := slices.Clone(l.Attributes)
	for i := range attributes {
		attributes[i].Value = l.values[i].Expand(lookup)
	}
	r := &logsv1.LogRecord{TimeUnixNano: uint64(e.begun.UnixNano()), Attributes: proxy.OTelAttributes(attributes)}
	if l.Body != "" {
		r.Body = proxy.OTelString(l.body.Expand(lookup))
	}
	return r
}

func (l *otelLog) add(r *logsv1.LogRecord) {
	select {
	case l.queue <- r:
	default:
		l.dropped.Add(1)
		l.sidecar.stats.accessDropped.Inc()
	}
	if l.sending.CompareAndSwap(false, true) {
		go l.send()
	}
}

// send exports batches until the queue is empty or the proxy has stopped.
func (l *otelLog) send() {
	ctx := l.sidecar.ctx
	for {
		batch := l.collect()
		if ctx.Err() != nil {
			return
		}
		l.deliver(ctx, batch)
		if n := l.dropped.Swap(0); n > 0 {
			l.sidecar.log.Warn("dropped access log records: the OpenTelemetry collector is too slow", zap.Int64("records", n))
		}
		if l.sending.Store(false); len(l.queue) == 0 || !l.sending.CompareAndSwap(false, true) {
			return
		}
	}
}

// collect returns the records that arrive until the buffer is full or the flush interval has passed. A backlog makes the batch larger.
func (l *otelLog) collect() (batch []*logsv1.LogRecord) {
	flush := time.NewTimer(l.FlushInterval)
	defer flush.Stop()
	for size := 0; size < maxBatchBytes && (size < l.BufferBytes || len(l.queue) > 0); {
		select {
		case r := <-l.queue:
			batch, size = append(batch, r), size+proto.Size(r)
		case <-flush.C:
			return batch
		case <-l.sidecar.ctx.Done():
			return batch
		}
	}
	return batch
}

// deliver exports a batch, and reports the records that are lost.
func (l *otelLog) deliver(ctx context.Context, batch []*logsv1.LogRecord) {
	err := l.exportWithRetries(ctx, batch)
	if err == nil {
		return
	}
	lost := int64(len(batch))
	if rejection, ok := errors.AsType[*tracing.RejectedError](err); ok {
		lost = min(lost, rejection.Count)
	}
	l.sidecar.stats.accessDropped.Add(float64(lost))
	l.sidecar.log.Warn("cannot send access log records to the OpenTelemetry collector", zap.Int64("records", lost), zap.Error(err))
}

func (l *otelLog) exportWithRetries(ctx context.Context, batch []*logsv1.LogRecord) error {
	if len(batch) == 0 {
		return nil
	}
	for retries, delay := l.Retries, l.BaseBackoff; ; retries, delay = retries-1, min(2*delay, l.MaxBackoff) {
		err := l.export(ctx, batch)
		if err == nil || retries == 0 || errors.As(err, new(*tracing.RejectedError)) {
			return err
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return err
		}
	}
}

// export sends one batch. LogsData has the same encoding as the service's request type, whose package would add a REST gateway to the binary.
func (l *otelLog) export(ctx context.Context, batch []*logsv1.LogRecord) error {
	ctx, cancel := context.WithTimeout(ctx, extension.Duration(l.Target.Timeout, exportTimeout))
	defer cancel()
	plan := l.sidecar.active.Load()
	to, err := endpointOf(plan, l.Upstream, l.Target)
	if err != nil {
		return err
	}
	labels := []proxy.Attribute{{Key: "log_name", Value: l.Name}, {Key: "cluster_name", Value: plan.Name()}, {Key: "node_name", Value: plan.Service.ID}} // as in Envoy

	var response emptypb.Empty // keeps all fields as unknown ones
	err = l.sidecar.callGRPC(ctx, l.AuthzGRPC, to, exportMethod, &logsv1.LogsData{ResourceLogs: []*logsv1.ResourceLogs{{
		Resource: &resourcev1.Resource{Attributes: proxy.OTelAttributes(append(labels, l.Resource...))}, ScopeLogs: []*logsv1.ScopeLogs{{LogRecords: batch}},
	}}}, &response)
	if err != nil {
		return err
	}
	return tracing.Rejection(response.ProtoReflect().GetUnknown())
}
