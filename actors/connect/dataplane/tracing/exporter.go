// Package tracing records a span for each HTTP request through the built-in proxy, and exports the spans over OTLP/HTTP.
//
//	request ──Tracer.Start, Span.End──▶ queue (one per process) ──batches──▶ collector
//
// Requests never wait for the collector. Spans are dropped, and counted, if the queue is full or their batch cannot be delivered.
package tracing

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

const (
	maxQueued     = 4096 // spans, including the batch that is being sent
	maxBatch      = 512
	maxResponse   = 1 << 20 // bytes
	batchDelay    = time.Second
	exportTimeout = 10 * time.Second
	flushTimeout  = 2 * time.Second // when the process stops
)

// Config holds the tracing settings.
type Config struct {
	Logger      *zap.Logger // required
	Endpoint    string      // required: the collector's URL; the default path is /v1/traces
	SampleRatio float64     // the share of requests without a traceparent header that start a sampled trace
}

// Exporter sends the spans of all proxies in a process to a collector.
type Exporter struct {
	sampler sdktrace.Sampler
	batcher sdktrace.SpanProcessor
	sender  *sender
}

// NewExporter starts an exporter. It connects when it has spans to send.
func NewExporter(cfg Config) (*Exporter, error) {
	to, err := url.Parse(cfg.Endpoint)
	if err != nil || to.Scheme != "http" && to.Scheme != "https" || to.Host == "" {
		return nil, errors.New("the endpoint must be the URL of an OTLP/HTTP receiver, such as http://localhost:4318") // not quoted: it may contain a password
	}
	if !(cfg.SampleRatio >= 0 && cfg.SampleRatio <= 1) {
		return nil, fmt.Errorf("the sample ratio must be between 0 and 1, not %v", cfg.SampleRatio)
	}
	if strings.Trim(to.Path, "/") == "" {
		to.Path = "/v1/traces"
	}
	otlp, err := otlptrace.New(context.Background(), newClient(to.String()))
	if err != nil {
		return nil, err
	}
	s := &sender{SpanExporter: otlp, log: cfg.Logger.With(zap.String("collector", to.Host))}
	return &Exporter{
		sampler: sdktrace.ParentBased(sdktrace.TraceIDRatioBased(cfg.SampleRatio)), sender: s,
		batcher: sdktrace.NewBatchSpanProcessor(s,
			sdktrace.WithMaxQueueSize(maxQueued), sdktrace.WithMaxExportBatchSize(maxBatch), sdktrace.WithBatchTimeout(batchDelay), sdktrace.WithExportTimeout(exportTimeout)),
	}, nil
}

// Close sends the queued spans, and waits at most flushTimeout for the collector. It does nothing on a nil Exporter.
func (e *Exporter) Close() {
	if e == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
	defer cancel()
	if err := e.batcher.Shutdown(ctx); err != nil {
		e.sender.log.Warn("stopped before all spans were exported", zap.Error(err))
	}
}

// queuedSpan is a span with the counters of its proxy.
type queuedSpan struct {
	sdktrace.ReadOnlySpan
	counters *counters
}

// enqueuer passes one proxy's spans to the shared queue. It enforces the queue's limit itself, because the SDK does not report drops.
type enqueuer struct {
	sdktrace.SpanProcessor
	queued   *atomic.Int64
	counters *counters
}

// OnEnd implements sdktrace.SpanProcessor.
func (q enqueuer) OnEnd(span sdktrace.ReadOnlySpan) {
	if q.queued.Add(1) > maxQueued {
		q.queued.Add(-1)
		q.counters.queueFull.Inc()
		return
	}
	q.SpanProcessor.OnEnd(queuedSpan{span, q.counters})
}

// sender exports batches, one at a time, and counts their spans.
type sender struct {
	sdktrace.SpanExporter
	log     *zap.Logger
	queued  atomic.Int64
	failing bool // the last batch failed
}

// ExportSpans implements sdktrace.SpanExporter. It logs errors itself, once per outage.
func (s *sender) ExportSpans(ctx context.Context, spans []sdktrace.ReadOnlySpan) error {
	err := s.SpanExporter.ExportSpans(ctx, spans)
	s.queued.Add(-int64(len(spans)))
	rejection, partial := errors.AsType[*RejectedError](err)
	for i, span := range spans {
		switch counters := span.(queuedSpan).counters; {
		case partial && int64(i) < rejection.Count: // the collector does not say which spans
			counters.rejected.Inc()
		case !partial && err != nil:
			counters.exportFailed.Inc()
		default:
			counters.exported.Inc()
		}
	}
	if err != nil && !s.failing {
		s.log.Warn("cannot export spans; they are dropped until the collector accepts them", zap.Error(err))
	} else if err == nil && s.failing {
		s.log.Info("exporting spans again")
	}
	s.failing = err != nil
	return nil
}

// client implements otlptrace.Client for OTLP/HTTP.
type client struct {
	url  string
	http *http.Client
}

func newClient(url string) client {
	return client{url, &http.Client{
		Transport:     &http.Transport{IdleConnTimeout: time.Minute},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Start implements otlptrace.Client.
func (client) Start(context.Context) error { return nil }

// Stop implements otlptrace.Client.
func (c client) Stop(context.Context) error {
	c.http.CloseIdleConnections()
	return nil
}

// UploadTraces implements otlptrace.Client. TracesData has the same encoding as ExportTraceServiceRequest, whose package would link
// grpc-gateway.
func (c client) UploadTraces(ctx context.Context, spans []*tracepb.ResourceSpans) error {
	body, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: spans})
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/x-protobuf")
	resp, err := c.http.Do(r)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return failed.Err // without the URL, which may contain credentials
	} else if err != nil {
		return err
	}
	defer resp.Body.Close()
	response, err := io.ReadAll(http.MaxBytesReader(nil, resp.Body, maxResponse))
	switch {
	case resp.StatusCode/100 != 2:
		return fmt.Errorf("the collector responded with status %d", resp.StatusCode)
	case err != nil:
		return fmt.Errorf("cannot read the collector's response: %w", err)
	case strings.HasPrefix(resp.Header.Get("Content-Type"), "application/json"):
		return jsonRejection(response)
	}
	return Rejection(response)
}
