package tracing

import (
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

const (
	traceID = "0af7651916cd43dd8448eb211c80319c"
	sampled = "00-" + traceID + "-b7ad6b7169203331-01"
)

// start returns a tracer whose collector is a handler. flush exports its spans, and returns its counters by reason.
func start(t *testing.T, ratio float64, collector http.HandlerFunc) (tracer *Tracer, flush func() map[string]float64) {
	server := httptest.NewServer(collector)
	t.Cleanup(server.Close)
	e, err := NewExporter(Config{Logger: zap.NewNop(), Endpoint: server.URL, SampleRatio: ratio})
	if err != nil {
		t.Fatal(err)
	}
	registry := prometheus.NewRegistry()
	return e.Tracer(Proxy{Service: "web"}, registry), func() map[string]float64 {
		if err := e.batcher.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		counts := map[string]float64{}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				reason := "exported"
				for _, l := range m.GetLabel() {
					reason = l.GetValue()
				}
				counts[reason] = m.GetCounter().GetValue()
			}
		}
		return counts
	}
}

func request(traceparent string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	if traceparent != "" {
		r.Header.Set("Traceparent", traceparent)
	}
	return r
}

func TestPropagation(t *testing.T) {
	unsampled := strings.TrimSuffix(sampled, "1") + "0"
	for _, tt := range []struct {
		ratio           float64
		header          string
		want, sameTrace bool
	}{
		{0, sampled, true, true}, {1, unsampled, false, true}, {1, "", true, false}, {0, "", false, false}, {1, "garbage", true, false},
	} {
		tracer, flush := start(t, tt.ratio, func(http.ResponseWriter, *http.Request) {})
		r := request(tt.header)
		r.Header["Tracestate"] = []string{"a=1", "b=2"}
		span := tracer.Start(r, Server)
		got, state := r.Header.Get("Traceparent"), strings.Join(r.Header["Tracestate"], ",")
		if (span != nil) != tt.want || len(got) != len(sampled) || strings.HasSuffix(got, "1") != tt.want || strings.Contains(got, traceID) != tt.sameTrace {
			t.Errorf("%q at a ratio of %v: sampled %t, forwarded as %q", tt.header, tt.ratio, span != nil, got)
		}
		if (got == tt.header) != (tt.header == unsampled) || (state == "a=1,b=2") != tt.sameTrace {
			t.Errorf("%q: forwarded as %q with the state %q", tt.header, got, state)
		}
		flush()
	}
}

func TestOffCostsNothing(t *testing.T) {
	tracer, r := (*Exporter)(nil).Tracer(Proxy{}, nil), request(sampled)
	if allocs := testing.AllocsPerRun(10, func() { tracer.Start(r, Server) }); allocs != 0 || r.Header.Get("Traceparent") != sampled {
		t.Errorf("%v allocations, and the headers %v", allocs, r.Header)
	}
}

// TestHangingCollector ends more spans than the queue holds while the collector does not respond.
func TestHangingCollector(t *testing.T) {
	release := make(chan struct{})
	tracer, flush := start(t, 1, func(w http.ResponseWriter, _ *http.Request) {
		<-release
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	for range maxQueued + 100 {
		tracer.Start(request(""), Client).End(Result{Status: http.StatusOK})
	}
	close(release)
	if got := flush(); got["queue_full"] != 100 || got["export_failed"] != maxQueued || got["exported"] != 0 {
		t.Errorf("counted %v", got)
	}
}

// TestUnusualRequest checks that one request can neither spoil its batch nor export its query.
func TestUnusualRequest(t *testing.T) {
	bodies := make(chan []byte, 1)
	tracer, flush := start(t, 1, func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- body
	})
	r := httptest.NewRequest(http.MethodPost, "/%ff"+strings.Repeat("é", 10000)+"?token=secret", nil)
	r.Header.Set("Content-Type", "application/grpc")
	tracer.Start(r, Server).End(Result{Status: http.StatusOK, GRPCStatus: "\xff"})
	if got := flush(); got["exported"] != 1 {
		t.Fatalf("counted %v", got)
	}
	body := <-bodies
	if err := proto.Unmarshal(body, &tracepb.TracesData{}); err != nil || len(body) > 2000 || strings.Contains(string(body), "secret") {
		t.Errorf("exported %d bytes, %v: %q", len(body), err, body)
	}
}

func TestInvalidConfig(t *testing.T) {
	for _, cfg := range []Config{
		{Endpoint: "localhost:4318"}, {Endpoint: "grpc://user:secret@localhost:4317"}, {Endpoint: "http://"},
		{Endpoint: "http://localhost", SampleRatio: 10}, {Endpoint: "http://localhost", SampleRatio: math.NaN()},
	} {
		if _, err := NewExporter(cfg); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%+v: %v", cfg, err)
		}
	}
}

// TestRejectedRequest checks that a span has the path as it was sent, and that a 4xx status is an error only for the client.
func TestRejectedRequest(t *testing.T) {
	for kind, want := range map[Kind]tracepb.Status_StatusCode{Server: tracepb.Status_STATUS_CODE_UNSET, Client: tracepb.Status_STATUS_CODE_ERROR} {
		bodies := make(chan []byte, 1)
		tracer, flush := start(t, 1, func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			bodies <- body
		})
		tracer.Start(httptest.NewRequest(http.MethodGet, "/a%2Fb\xff", nil), kind).End(Result{Status: http.StatusNotFound, Err: io.EOF})
		flush()
		body, data := <-bodies, &tracepb.TracesData{}
		if err := proto.Unmarshal(body, data); err != nil {
			t.Fatal(err)
		}
		span := data.GetResourceSpans()[0].GetScopeSpans()[0].GetSpans()[0]
		if span.GetStatus().GetCode() != want || !strings.Contains(string(body), "/a%2Fb%FF") {
			t.Errorf("exported %v", span)
		}
	}
}

func TestRejectedSpansAreDropped(t *testing.T) {
	for response, want := range map[string]float64{
		"\x0a\x0e\x08\x01\x12\x0aover quota": 1,
		"\x0a\x02\x08\x63":                   1, // more than were sent
		"\x0a\x09\x12\x07warning":            0,
		"OK":                                 0,
		`{"partialSuccess": {"rejectedSpans": "1"}}`: 1,
		`{"partialSuccess": {}}`:                     0,
	} {
		var responded atomic.Bool
		tracer, flush := start(t, 1, func(w http.ResponseWriter, _ *http.Request) {
			if response[0] == '{' {
				w.Header().Set("Content-Type", "application/json")
			}
			if !responded.Swap(true) {
				_, _ = io.WriteString(w, response)
			}
		})
		spans := 3.0
		if strings.HasSuffix(response, "\x63") {
			spans = 1
		}
		for range int(spans) {
			tracer.Start(request(""), Client).End(Result{Status: http.StatusOK})
		}
		if got := flush(); got["rejected"] != want || got["exported"] != spans-want || got["export_failed"] != 0 {
			t.Errorf("%q: counted %v", response, got)
		}
	}
}
