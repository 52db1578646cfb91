package tracing

import (
	"context"
	"net"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
)

// Tracer records one proxy's spans.
type Tracer struct{ tracer trace.Tracer }

// Proxy identifies the proxy in its spans.
type Proxy struct{ Service, ID, Datacenter string }

type counters struct{ exported, queueFull, exportFailed, rejected prometheus.Counter }

// Tracer returns a proxy's tracer, and registers its metrics. It returns nil on a nil Exporter.
func (e *Exporter) Tracer(p Proxy, metrics prometheus.Registerer) *Tracer {
	if e == nil {
		return nil
	}
	exported := prometheus.NewCounter(prometheus.CounterOpts{Name: "consul_proxy_spans_exported_total", Help: "spans delivered to the collector"})
	dropped := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "consul_proxy_spans_dropped_total", Help: "spans that were lost"}, []string{"reason"})
	metrics.MustRegister(exported, dropped)
	provider := sdktrace.NewTracerProvider(
		sdktrace.WithSampler(e.sampler),
		sdktrace.WithSpanProcessor(enqueuer{e.batcher, &e.sender.queued, &counters{
			exported, dropped.WithLabelValues("queue_full"), dropped.WithLabelValues("export_failed"), dropped.WithLabelValues("rejected"),
		}}),
		sdktrace.WithResource(resource.NewSchemaless(text("service.name", p.Service), text("service.instance.id", p.ID), text("consul.datacenter", p.Datacenter))),
	)
	return &Tracer{provider.Tracer("consul-proxy")}
}

// Kind is the proxy's role in a request.
type Kind = trace.SpanKind

// The kinds of spans.
const (
	Server = trace.SpanKindServer // the proxy receives the request for its service, or as a gateway
	Client = trace.SpanKindClient // the proxy sends its service's request to an upstream
)

// Span is a sampled request in flight.
type Span struct {
	span trace.Span
	kind Kind
}

// Start starts a span as a child of the request's traceparent header, and makes it the parent in that header. It returns nil if the
// request is not sampled, or on a nil Tracer.
func (t *Tracer) Start(r *http.Request, kind Kind) *Span {
	if t == nil {
		return nil
	}
	parent := propagation.TraceContext{}.Extract(context.Background(), carrier(r.Header))
	if caller := trace.SpanContextFromContext(parent); !caller.IsValid() {
		r.Header.Del("Tracestate") // it belongs to no trace
	} else if !caller.IsSampled() {
		return nil
	}
	ctx, span := t.tracer.Start(parent, spanName(r), trace.WithSpanKind(kind))
	propagation.TraceContext{}.Inject(ctx, carrier(r.Header)) // even if it is not sampled, so that later proxies do not decide again
	if !span.IsRecording() {
		return nil
	}
	span.SetAttributes(
		text("http.request.method", r.Method), text("server.address", r.Host), text("url.path", match.Escape(match.RawPath(r.URL), "")),
		text("client.address", hostOf(r.RemoteAddr)), text("consul.request_id", r.Header.Get("X-Request-Id")),
	)
	return &Span{span, kind}
}

// spanName returns a gRPC call's method, or else the HTTP method. Other paths would produce too many names.
func spanName(r *http.Request) string {
	if strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
		return bounded(strings.TrimPrefix(r.URL.Path, "/"))
	}
	return bounded(r.Method)
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

// Result is how a request ended. Zero values are omitted.
type Result struct {
	Status            int
	GRPCStatus        string
	Cluster, Upstream string // the target, and the last instance tried
	Resends           int
	Err               error // why the proxy could not forward the request or the response
}

// End finishes the span and queues it for export.
func (s *Span) End(r Result) {
	for _, a := range [...]attribute.KeyValue{
		attribute.Int("http.response.status_code", r.Status), attribute.Int("http.request.resend_count", r.Resends),
		text("consul.grpc_status", r.GRPCStatus), text("consul.upstream.cluster", r.Cluster), text("consul.upstream.address", r.Upstream),
	} {
		if a.Value.AsInt64() != 0 || a.Value.AsString() != "" {
			s.span.SetAttributes(a)
		}
	}
	rejected := s.kind == Server && r.Status/100 == 4 // the client's error, by OpenTelemetry's conventions
	switch {
	case r.Err != nil && !rejected:
		s.span.SetStatus(codes.Error, bounded(r.Err.Error()))
	case r.Status >= http.StatusInternalServerError, r.Status >= http.StatusBadRequest && s.kind == Client, r.GRPCStatus != "" && r.GRPCStatus != "0":
		s.span.SetStatus(codes.Error, "")
	}
	s.span.End()
}

// maxText is the length at which a span's strings are cut, in bytes.
const maxText = 256

func text(key, value string) attribute.KeyValue { return attribute.String(key, bounded(value)) }

// bounded returns a short copy of a client's string, so that a queued span does not keep a large request in memory. It also removes
// invalid UTF-8, which would make the whole batch unencodable.
func bounded(s string) string {
	return strings.Clone(strings.ToValidUTF8(s[:min(len(s), maxText)], "?"))
}

// carrier gives the propagator access to a request's headers.
type carrier http.Header

// maxTraceState is the longest tracestate header that is parsed. A longer one is forwarded, but not recorded.
const maxTraceState = 512

// Get implements propagation.TextMapCarrier. Several lines are one list.
func (c carrier) Get(key string) string {
	value := strings.Join(http.Header(c).Values(key), ",")
	if len(value) > maxTraceState {
		return ""
	}
	return strings.Clone(value)
}

// Set implements propagation.TextMapCarrier.
func (c carrier) Set(key, value string) { http.Header(c).Set(key, value) }

// Keys implements propagation.TextMapCarrier.
func (c carrier) Keys() []string { return propagation.HeaderCarrier(c).Keys() }
