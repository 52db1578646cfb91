package envoystats

import (
	"math"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	datav3 "github.com/envoyproxy/go-control-plane/envoy/data/accesslog/v3"
	logsv3 "github.com/envoyproxy/go-control-plane/envoy/service/accesslog/v3"
	metricsv3 "github.com/envoyproxy/go-control-plane/envoy/service/metrics/v3"
	prom "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

func encode(t testing.TB, m proto.Message) []byte {
	t.Helper()
	data, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// stats maps the names of cluster stats to their values.
type stats map[string]float64

func (s stats) report(more ...*prom.MetricFamily) *metricsv3.StreamMetricsMessage {
	for name, value := range s {
		metric := &prom.Metric{Counter: &prom.Counter{Value: &value}}
		if name == "db.upstream_cx_active" {
			metric = &prom.Metric{Gauge: &prom.Gauge{Value: &value}}
		}
		more = append(more, &prom.MetricFamily{Name: new("cluster." + name), Metric: []*prom.Metric{metric}})
	}
	return &metricsv3.StreamMetricsMessage{EnvoyMetrics: more}
}

func summary(count uint64, values ...float64) *prom.Summary {
	s := &prom.Summary{SampleCount: &count}
	for i, rank := range []float64{0, 0.25, 0.5, 0.75, 0.9, 0.95, 0.99, 0.995, 0.999, 1} {
		s.Quantile = append(s.Quantile, &prom.Quantile{Quantile: &rank, Value: &values[min(i, len(values)-1)]})
	}
	return s
}

func named(name string) telemetry.Service { return telemetry.Service{Name: name} }

var callees = envoy.Callees{
	"v1.grpc.dc1": {Service: named("grpc"), Subset: "v1", HTTP: true},
	"api":         {Service: named("api"), HTTP: true, Members: []string{"0~api", "1~api"}},
	"0~api":       {Service: named("api"), HTTP: true},
	"1~api":       {Service: telemetry.Service{Name: "api", Datacenter: "dc2"}, HTTP: true},
	"db":          {Service: named("db")},
}

// outbound translates the first report of a stream.
func outbound(report []byte, callees envoy.Callees) ([]telemetry.Sample, error) {
	return new(Stream).Outbound(report, callees, time.Now())
}

// TestRequestsThatOutlastAFlush sends reports about a cluster that has failed over, so all traffic belongs to its second member.
func TestRequestsThatOutlastAFlush(t *testing.T) {
	const (
		sent, active, canceled = "1~api.upstream_rq_total", "1~api.upstream_rq_active", "1~api.upstream_rq_cancelled"
		closed, reset          = "1~api.upstream_cx_destroy_local_with_active_rq", "1~api.upstream_rq_tx_reset"
		done, failed, retried  = "api.upstream_rq_completed", "api.upstream_rq_5xx", "api.upstream_rq_retry"
	)
	long := func(s stats) []stats { return slices.Repeat([]stats{s}, 10) }
	for name, tt := range map[string]struct {
		reports          []stats
		requests, errors uint64
	}{
		"hung, HTTP/1":       {[]stats{{sent: 5, active: 5}, {closed: 5}}, 5, 5},
		"hung, HTTP/2":       {[]stats{{sent: 5, active: 5}, {sent: 5, reset: 5, active: 5}}, 5, 5},
		"hung handshake":     {[]stats{{canceled: 5}}, 5, 5},
		"partly hung":        {[]stats{{sent: 9, done: 4, closed: 5}, {sent: 1, done: 1}}, 10, 5},
		"hung retry":         {[]stats{{sent: 2, retried: 1, active: 1}, {closed: 1}}, 1, 1},
		"hung and overflow":  {[]stats{{sent: 4, "1~api.upstream_rq_active_overflow": 1, done: 1, failed: 1, reset: 4}, {}}, 5, 5},
		"hung, open streams": {append([]stats{{sent: 50, done: 50, active: 50}, {sent: 5, reset: 5, active: 50}}, long(stats{active: 50})...), 55, 5},
		"hung, lost report":  {[]stats{{sent: 1, done: 9}, {}, {sent: 5, reset: 5}}, 14, 5},
		"truncated":          {[]stats{{sent: 5, done: 5, "1~api.upstream_rq_rx_reset": 2}}, 5, 2},
		"retried reset":      {[]stats{{sent: 7, retried: 2, done: 5, "1~api.upstream_rq_rx_reset": 2}}, 5, 0},
		"timeout":            {[]stats{{sent: 5, active: 5}, {closed: 5, "api.upstream_rq_timeout": 5, done: 5, failed: 5}, {}}, 5, 5},
		"closed streams":     {[]stats{{sent: 5, done: 5, active: 5}, {reset: 5}, {}}, 5, 0},
		"closed and slow":    {[]stats{{sent: 5, done: 5, active: 5}, {sent: 3, reset: 5, active: 3}, {active: 3}, {done: 3}, {}}, 8, 0},
		"retries and polls":  {append([]stats{{sent: 3, active: 3}}, long(stats{sent: 2, retried: 1, closed: 1, done: 1, active: 3})...), 10, 0},
		"racing counters":    {[]stats{{sent: 11, done: 10, reset: 3}, {sent: 9, done: 10, reset: 3}, {}}, 20, 0},
	} {
		var stream Stream
		var got telemetry.Counts
		for i, report := range tt.reports {
			samples, err := stream.Outbound(encode(t, report.report()), callees, time.Unix(int64(2*i), 0))
			if err != nil {
				t.Fatal(err)
			}
			for _, s := range samples {
				if got.Add(s.Counts); s.Other != callees["1~api"].Service {
					t.Errorf("%s: report %d counts for %v", name, i, s.Other)
				}
			}
		}
		if got != (telemetry.Counts{Requests: tt.requests, Errors: tt.errors}) {
			t.Errorf("%s: got %+v, want %d errors in %d requests", name, got, tt.errors, tt.requests)
		}
	}
}

func TestOutbound(t *testing.T) {
	type counts = telemetry.Counts
	for name, tt := range map[string]struct {
		stats stats
		want  *telemetry.Sample
	}{
		"idle":    {stats{"api.upstream_rq_completed": 0, "api.upstream_cx_total": 1, "db.upstream_cx_total": 0, "local_app.upstream_rq_completed": 5}, nil},
		"invalid": {stats{"api.upstream_rq_completed": math.NaN(), "db.upstream_cx_total": -1, "": 1}, nil},
		"HTTP": {
			stats{"api.upstream_rq_completed": 9, "api.external.upstream_rq_completed": 9, "api.upstream_rq_5xx": 2, "api.upstream_rq_503": 2, "api.retry.upstream_rq_5xx": 4},
			&telemetry.Sample{Other: named("api"), Counts: counts{Requests: 9, Errors: 2}},
		},
		"failover": {
			stats{"api.upstream_rq_completed": 9, "0~api.upstream_rq_total": 1, "1~api.upstream_rq_total": 8, "1~api.upstream_cx_total": 1},
			&telemetry.Sample{Other: callees["1~api"].Service, Counts: counts{Requests: 9}},
		},
		"gRPC": {
			stats{
				"v1.grpc.dc1.upstream_rq_completed": 20, "v1.grpc.dc1.upstream_rq_5xx": 1, "v1.grpc.dc1.grpc.a.B.Get.14": 3, "v1.grpc.dc1.grpc.a.B.Put.2": 1,
				"v1.grpc.dc1.grpc.a.B.Get.5": 7, "v1.grpc.dc1.grpc.a.B.Get.0": 9, "v1.grpc.dc1.grpc.a.B.Get.failure": 10,
			},
			&telemetry.Sample{Other: named("grpc"), Subset: "v1", Counts: counts{Requests: 20, Errors: 4}},
		},
		"TCP": {
			stats{"db.upstream_rq_total": 4, "db.upstream_cx_total": 5, "db.upstream_cx_connect_fail": 1, "db.upstream_cx_none_healthy": 2, "db.upstream_cx_tx_bytes_total": 10, "db.upstream_cx_rx_bytes_total": 20},
			&telemetry.Sample{Other: named("db"), Counts: counts{Connections: 7, FailedConnections: 3, BytesSent: 10, BytesReceived: 20}},
		},
		"open connection": {stats{"db.upstream_cx_active": 1}, &telemetry.Sample{Other: named("db")}},
	} {
		var want []telemetry.Sample
		if tt.want != nil {
			tt.want.Side = telemetry.Outbound
			want = append(want, *tt.want)
		}
		if got, err := outbound(encode(t, tt.stats.report()), callees); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v; want %+v", name, got, err, want)
		}
	}
}

func TestLatencyKeepsCountAndQuantiles(t *testing.T) {
	values := []float64{0, 2, 5, 9, 40, 100, 800, 900, 2000, 60000}
	for _, count := range []uint64{0, 1, 2, 7, 1000, 123456} {
		s := summary(count, values...)
		family := &prom.MetricFamily{Name: new("cluster.api.upstream_rq_time"), Metric: []*prom.Metric{{Summary: s}}}
		samples, err := outbound(encode(t, stats{"api.upstream_rq_completed": 1}.report(family)), callees)
		if err != nil {
			t.Fatal(err)
		}
		for _, q := range s.GetQuantile() {
			var upTo uint64
			for _, b := range samples[0].Latency {
				if telemetry.BucketStart(b.Index) <= time.Duration((q.GetValue()+0.5)*1e6) {
					upTo += b.Count
				}
			}
			if rank := uint64(math.Ceil(q.GetQuantile() * float64(count))); upTo < rank || upTo > count || count > 100 && q.GetQuantile() == 0.5 && upTo > count*6/10 {
				t.Errorf("%d of %d requests took up to %v ms, which is quantile %v", upTo, count, q.GetValue(), q.GetQuantile())
			}
		}
	}
}

func common(id, linked, termination string) *datav3.AccessLogCommon {
	c := &datav3.AccessLogCommon{ConnectionTerminationDetails: termination, CustomTags: map[string]string{envoy.LinkedTag: linked}}
	if id != "" {
		c.TlsProperties = &datav3.TLSProperties{PeerCertificateProperties: &datav3.TLSProperties_CertificateProperties{
			SubjectAltName: []*datav3.TLSProperties_CertificateProperties_SubjectAltName{{San: &datav3.TLSProperties_CertificateProperties_SubjectAltName_Uri{Uri: "spiffe://" + id}}},
		}}
	}
	return c
}

func proxyOf(kind wire.ServiceKind) *proxy.Snapshot {
	return &proxy.Snapshot{
		Datacenter: "dc1", Service: &wire.NodeService{Kind: kind},
		Inbound: []*proxy.Inbound{{Service: "db", Peers: []*proxy.Peer{{Name: "partner", TrustDomain: "other.consul"}}}},
	}
}

const web = "own.consul/ns/default/dc/dc1/svc/web"

func TestDeniedRequests(t *testing.T) {
	logs := new(logsv3.StreamAccessLogsMessage_HTTPAccessLogEntries)
	for _, e := range [][3]string{
		{web, "", "rbac_access_denied_matched_policy[none]"}, {web, "", deniedByRBAC}, {web, "", "via_upstream"}, {web, "victim", deniedByRBAC},
		{"own.consul/ns/default/dc/dc2/svc/web", "", deniedByRBAC}, {"other.consul/ns/default/dc/dc1/svc/web", "", deniedByRBAC}, {"own.consul/gateway/mesh/dc/dc1", "", deniedByRBAC},
	} {
		logs.LogEntry = append(logs.LogEntry, &datav3.HTTPAccessLogEntry{CommonProperties: common(e[0], e[1], ""), Response: &datav3.HTTPResponseProperties{ResponseCodeDetails: e[2]}})
	}
	denied := func(caller telemetry.Service, n uint64) telemetry.Sample {
		return telemetry.Sample{Side: telemetry.Inbound, Other: caller, Counts: telemetry.Counts{Requests: n, Denied: n}}
	}
	want := []telemetry.Sample{
		denied(named("web"), 2), denied(telemetry.Service{Name: "web", Datacenter: "dc2"}, 1), denied(telemetry.Service{Name: "web", Peer: "partner"}, 1), denied(named(""), 1),
	}
	report := encode(t, &logsv3.StreamAccessLogsMessage{LogEntries: &logsv3.StreamAccessLogsMessage_HttpLogs{HttpLogs: logs}})
	if got, err := Inbound(report, proxyOf(wire.ServiceKindConnectProxy)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func connections(t testing.TB) []byte {
	failed := common(web, "db", "")
	failed.ResponseFlags = &datav3.ResponseFlags{UpstreamConnectionFailure: true}
	logs := new(logsv3.StreamAccessLogsMessage_TCPAccessLogEntries)
	for _, c := range []*datav3.AccessLogCommon{common(web, "db", ""), common(web, "db", deniedByRBAC), failed, common("", "db", ""), common(web, "victim", ""), common(web, "", "")} {
		logs.LogEntry = append(logs.LogEntry, &datav3.TCPAccessLogEntry{CommonProperties: c, ConnectionProperties: &datav3.ConnectionProperties{ReceivedBytes: 3, SentBytes: 5}})
	}
	return encode(t, &logsv3.StreamAccessLogsMessage{LogEntries: &logsv3.StreamAccessLogsMessage_TcpLogs{TcpLogs: logs}})
}

func TestTerminatingGatewayReportsOnlyLinkedServices(t *testing.T) {
	want := []telemetry.Sample{{
		Side: telemetry.Inbound, Other: named("web"), Linked: "db",
		Counts: telemetry.Counts{Connections: 3, Denied: 1, FailedConnections: 1, BytesSent: 3, BytesReceived: 5},
	}}
	if got, err := Inbound(connections(t), proxyOf(wire.ServiceKindTerminatingGateway)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestDamagedReportsDoNotPanic(t *testing.T) {
	latency := &prom.MetricFamily{Name: new("cluster.api.upstream_rq_time"), Metric: []*prom.Metric{{Summary: summary(math.MaxUint64, 1, math.Inf(1), math.NaN())}}}
	for _, report := range [][]byte{connections(t), encode(t, stats{"api.grpc.a.b.14": math.Inf(1)}.report(latency))} {
		if _, err := outbound(report[:len(report)-1], callees); err == nil {
			t.Error("a truncated report is accepted")
		}
		for i := range report {
			for _, flip := range []byte{1, 0x10, 0x80} {
				report[i] ^= flip
				_, _ = Inbound(report, proxyOf(wire.ServiceKindTerminatingGateway))
				samples, _ := outbound(report, callees)
				if len(samples) > 0 && samples[0].Requests > maxCount {
					t.Errorf("a damaged report has %d requests", samples[0].Requests)
				}
				report[i] ^= flip
			}
		}
	}
}

// FuzzReports checks that any report yields only consistent samples about the proxy's own services, and that the scanner agrees
// with the protobuf library.
func FuzzReports(f *testing.F) {
	latency := &prom.MetricFamily{Name: new("cluster.api.upstream_rq_time"), Metric: []*prom.Metric{{Summary: summary(9, 1, 20, 300)}}}
	f.Add(connections(f))
	f.Add([]byte("\x80\x80\x80\x80\x10\x00")) // a field number that is too large
	f.Add(encode(f, stats{"api.upstream_rq_completed": 9, "api.grpc.a.b.14": 2, "1~api.upstream_rq_total": 8}.report(latency)))
	f.Add(encode(f, stats{"db.upstream_cx_total": 5, "db.upstream_cx_overflow": math.Inf(1), "db.upstream_cx_active": 1}.report()))
	f.Fuzz(func(t *testing.T, report []byte) {
		in, inErr := Inbound(report, proxyOf(wire.ServiceKindTerminatingGateway))
		out, outErr := outbound(report, callees)
		if err := proto.Unmarshal(report, new(emptypb.Empty)); err != nil && (inErr == nil || outErr == nil) {
			t.Fatalf("accepted, but the library says: %v", err)
		}
		for _, s := range in {
			if entries := s.Requests + s.Connections; s.Linked != "db" || s.Denied+s.FailedConnections > entries || entries > uint64(len(report)) {
				t.Errorf("inbound: %+v", s)
			}
		}
		for _, s := range out {
			var timed uint64
			for i, b := range s.Latency {
				if timed += b.Count; b.Count == 0 || timed > maxCount || b.Index >= telemetry.Buckets || i > 0 && b.Index <= s.Latency[i-1].Index {
					t.Errorf("histogram: %v", s.Latency)
				}
			}
			if !slices.Contains([]string{"api", "db", "grpc"}, s.Other.Name) || s.Errors > s.Requests || s.Requests > maxCount*uint64(len(report)) {
				t.Errorf("outbound: %+v", s)
			}
		}
		var metrics metricsv3.StreamMetricsMessage
		if (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(report, &metrics) == nil {
			checkRequests(t, &metrics)
		}
	})
}

// checkRequests compares the scanner's count of one cluster's requests with the count in the decoded report.
func checkRequests(t *testing.T, report *metricsv3.StreamMetricsMessage) {
	report.EnvoyMetrics = slices.DeleteFunc(report.EnvoyMetrics, func(f *prom.MetricFamily) bool { return len(f.Metric) == 0 })
	var want uint64
	for _, family := range report.EnvoyMetrics {
		family.Name, family.Metric[0].Gauge = new("cluster.api.upstream_rq_completed"), nil
		if value := family.Metric[0].GetCounter().GetValue(); value > 0 {
			want += uint64(min(value, maxCount))
		}
	}
	if got, err := outbound(encode(t, report), callees); err != nil || append(got, telemetry.Sample{})[0].Requests != want {
		t.Errorf("got %+v, %v; want %d requests", got, err, want)
	}
}

// BenchmarkOutbound translates a report of the size that a proxy with ten busy upstreams sends.
func BenchmarkOutbound(b *testing.B) {
	all, known := stats{}, envoy.Callees{}
	for i := range 10 {
		name := "service-" + strconv.Itoa(i) + ".default.dc1.internal.11111111-2222-3333-4444-555555555555.consul"
		known[name], all[name+".upstream_rq_completed"] = callees["api"], 100
		for stat := range 80 {
			all[name+".upstream_other_"+strconv.Itoa(stat)] = float64(stat % 2)
		}
	}
	report := encode(b, all.report())
	b.SetBytes(int64(len(report)))
	for b.Loop() {
		if samples, _ := outbound(report, known); len(samples) != 10 {
			b.Fatal(samples)
		}
	}
}
