package dataplane

import (
	"cmp"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/actor-consul/consul/actors/connect/dataplane/meter"
	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/messages/identity"
)

// stats holds a proxy's metrics. Names and labels match Envoy's in a Consul mesh, so that existing dashboards work.
type stats struct {
	registry                          *prometheus.Registry
	peered                            *prometheus.Registry   // for series with a peer label; in one registry, all series of a metric need the same labels
	labeled                           prometheus.Registerer  // adds the labels that identify the proxy
	http, listener, tcp               *family                // by listener
	cluster                           *family                // by destination
	local, inbound, inList            *statSet               // the local service, and the public listener
	sets                              sync.Map               // *statSet, by statKey
	limits                            *prometheus.CounterVec // by limit
	accessDropped                     prometheus.Counter
	rateLimited                       prometheus.Counter
	deniedRequests, deniedConnections prometheus.Counter // by intentions
	// TCP connections: inbound from the mesh, inbound in permissive mode, and outbound to addresses outside the mesh.
	accepted, permitted, passthrough func() *statSet
}

var (
	upstreamLabels = []string{"consul_upstream_service", "consul_upstream_datacenter", "consul_upstream_namespace", "consul_upstream_partition"}
	clusterLabels  = []string{
		"envoy_cluster_name", "consul_destination_service", "consul_destination_service_subset", "consul_destination_namespace", "consul_destination_datacenter",
		"consul_destination_routing_type", "consul_destination_trust_domain", "consul_destination_target", "consul_destination_full_target",
	}
)

const (
	publicListener = "public_listener"
	toUpstream     = "upstream"
)

// newStats returns the metrics for a service's proxy.
func newStats(service, datacenter string) *stats {
	s := &stats{registry: prometheus.NewRegistry(), peered: prometheus.NewRegistry()}
	source := prometheus.Labels{
		"local_cluster": service, "consul_source_service": service, "consul_source_datacenter": datacenter, "consul_source_namespace": identity.Default, "consul_source_partition": identity.Default,
	}
	r, peered := prometheus.WrapRegistererWith(source, s.registry), prometheus.WrapRegistererWith(source, s.peered)
	s.labeled = r
	s.http = newFamily(r, "envoy_http_downstream", append([]string{"envoy_http_conn_manager_prefix"}, upstreamLabels...))
	s.listener = newFamily(r, "envoy_listener_http_downstream", []string{"envoy_http_conn_manager_prefix"})
	s.tcp = newFamily(r, "envoy_tcp_downstream", append([]string{"envoy_tcp_prefix"}, upstreamLabels...))
	s.cluster = newFamily(r, "envoy_cluster_upstream", clusterLabels)
	for f, label := range map[*family]string{s.http: "consul_upstream_peer", s.tcp: "consul_upstream_peer", s.cluster: "consul_destination_peer"} {
		f.peered = newFamily(peered, f.name, append([]string{label}, f.labels...))
	}
	s.local = s.cluster.with(localCluster, "", "", "", "", "", "", "", "")
	s.inbound, s.inList = s.http.with(publicListener, "", "", "", ""), s.listener.with(publicListener)
	listener := func(name string) func() *statSet {
		return sync.OnceValue(func() *statSet { return s.tcp.with(name, "", "", "", "") })
	}
	s.accepted, s.permitted, s.passthrough = listener(publicListener), listener("permissive_"+publicListener), listener(toUpstream)
	live := prometheus.NewGauge(prometheus.GaugeOpts{Name: "envoy_server_live", Help: "1 while the proxy runs"})
	live.Set(1)
	s.limits = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "consul_proxy_limit_reached_total", Help: "times that a client was queued or rejected by a limit"}, []string{"limit"})
	for _, l := range limitReports {
		s.limits.WithLabelValues(l.label)
	}
	s.rateLimited = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "envoy_http_local_rate_limit_rate_limited", Help: "requests that got status 429 because of the service's RateLimits",
		ConstLabels: prometheus.Labels{"envoy_local_http_ratelimit_prefix": publicListener},
	})
	s.deniedRequests = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "envoy_http_rbac_denied", Help: "requests that intentions denied", ConstLabels: prometheus.Labels{"envoy_http_conn_manager_prefix": publicListener},
	})
	s.deniedConnections = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "envoy_rbac_denied", Help: "connections that intentions denied", ConstLabels: prometheus.Labels{"envoy_rbac_prefix": "connect_authz"},
	})
	s.accessDropped = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "consul_proxy_access_log_dropped_total", Help: "access log lines dropped because their destination was stalled or failing",
	})
	r.MustRegister(live, s.accessDropped, s.limits, s.rateLimited, s.deniedRequests, s.deniedConnections)
	return s
}

// ServeHTTP serves the metrics.
func (s *stats) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	promhttp.HandlerFor(prometheus.Gatherers{s.registry, s.peered}, promhttp.HandlerOpts{}).ServeHTTP(w, r)
}

// metricsHandler serves the dedicated metrics listener.
func (p *sidecar) metricsHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", p.stats)
	return mux
}

// statKey identifies the metrics of a target, an upstream or a gateway's listener.
type statKey struct {
	family           *family
	name             string // a target's SNI, or a service
	datacenter, peer string
	listener         string
}

// set returns the metrics with a key, and creates them on first use.
func (s *stats) set(key statKey, create func() *statSet) *statSet {
	kept, known := s.sets.Load(key)
	if !known {
		kept, _ = s.sets.LoadOrStore(key, create())
	}
	set := kept.(*statSet)
	set.used.mark()
	return set
}

// keysOf returns the keys that a plan's traffic can use.
func (s *stats) keysOf(plan *traffic.Plan) map[statKey]bool {
	keys := map[statKey]bool{}
	for _, t := range plan.AllTargets() {
		keys[statKey{family: s.cluster, name: t.SNI}] = true
	}
	for _, t := range plan.DirectTargets() {
		keys[statKey{family: s.tcp, name: t.Service, datacenter: plan.Datacenter}] = true
	}
	for name := range plan.Listeners {
		keys[statKey{listener: name}] = true
	}
	for _, f := range []*family{s.http, s.tcp} {
		for _, u := range plan.Upstreams {
			keys[upstreamKey(f, u, plan.Datacenter)] = true
		}
		for _, in := range plan.Inbound {
			if in.Behind != nil {
				keys[statKey{family: f, name: in.Service, datacenter: plan.Datacenter}] = true
			}
		}
	}
	return keys
}

// to returns a target's metrics.
func (s *stats) to(t *traffic.Target) *statSet {
	return s.set(statKey{family: s.cluster, name: t.SNI}, func() *statSet {
		p := identity.SplitSNI(t.SNI)
		if strings.Contains(t.Service, ".") { // the SNI is ambiguous
			p.Service, p.Subset, p.Namespace = t.Service, t.Callee.Subset, identity.Default
		}
		trust, _, _ := strings.Cut(p.TrustDomain, ".")
		return s.cluster.withPeer(t.Peer, p.Service, p.Service, p.Subset, p.Namespace, p.Datacenter, p.Routing, trust, p.Target, p.Target+"."+p.Routing+"."+trust)
	})
}

func upstreamKey(f *family, u *traffic.Upstream, datacenter string) statKey {
	return statKey{family: f, name: u.Settings.DestinationName, datacenter: cmp.Or(u.Settings.Datacenter, datacenter), peer: u.Settings.DestinationPeer}
}

// by returns the metrics of an upstream's listener.
func (s *stats) by(f *family, u *traffic.Upstream, datacenter string) *statSet {
	return s.upstreamSet(upstreamKey(f, u, datacenter))
}

// through returns a terminating gateway's metrics for a linked service.
func (s *stats) through(f *family, e *traffic.LinkedService, datacenter string) *statSet {
	return s.upstream(f, e.In.Service, datacenter)
}

func (s *stats) upstream(f *family, service, datacenter string) *statSet {
	return s.upstreamSet(statKey{family: f, name: service, datacenter: datacenter})
}

func (s *stats) upstreamSet(key statKey) *statSet {
	return s.set(key, func() *statSet {
		return key.family.withPeer(key.peer, toUpstream, key.name, key.datacenter, identity.Default, identity.Default)
	})
}

// ingress returns the metrics of an ingress or API gateway's HTTP listener.
func (s *stats) ingress(listener string) *statSet {
	return s.set(statKey{listener: listener}, func() *statSet { return s.http.with("ingress_upstream_"+listener, "", "", "", "") })
}

// family holds the metrics that share a name prefix.
type family struct {
	name   string
	labels []string
	peered *family // the same metrics for a cluster peer's services

	total, completed, classes, codes                       *prometheus.CounterVec // requests
	connections, received, sent, failed, noRoute, overflow *prometheus.CounterVec
	active, open                                           *prometheus.GaugeVec
	time                                                   *prometheus.HistogramVec
}

// milliseconds are Envoy's buckets.
var milliseconds = []float64{0.5, 1, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10000, 30000, 60000, 300000, 600000, 1800000, 3600000}

func newFamily(r prometheus.Registerer, name string, labels []string) *family {
	counter := func(suffix, help string, more ...string) *prometheus.CounterVec {
		v := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name + suffix, Help: help}, append(more, labels...))
		r.MustRegister(v)
		return v
	}
	gauge := func(suffix, help string) *prometheus.GaugeVec {
		v := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name + suffix, Help: help}, labels)
		r.MustRegister(v)
		return v
	}
	f := &family{
		name: name, labels: labels,
		total: counter("_rq_total", "requests"), completed: counter("_rq_completed", "completed requests"),
		classes: counter("_rq_xx", "responses by status class", "envoy_response_code_class"), codes: counter("_rq", "responses by status code", "envoy_response_code"),
		connections: counter("_cx_total", "connections"), received: counter("_cx_rx_bytes_total", "bytes received"), sent: counter("_cx_tx_bytes_total", "bytes sent"),
		failed: counter("_cx_connect_fail", "failed connection attempts"), noRoute: counter("_cx_no_route", "connections without a route"),
		overflow: counter("_rq_pending_overflow", "requests rejected by a circuit breaker"), active: gauge("_rq_active", "requests in flight"), open: gauge("_cx_active", "open connections"),
		time: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: name + "_rq_time", Help: "request duration in milliseconds", Buckets: milliseconds}, labels),
	}
	r.MustRegister(f.time)
	return f
}

// statSet holds a family's metrics for one set of labels.
type statSet struct {
	total, completed, connections, received, sent, failed, noRoute, overflow prometheus.Counter

	active, open prometheus.Gauge
	time         prometheus.Observer
	classes      [6]prometheus.Counter // by the first digit of the status
	family       *family
	used         usage
	values       []string
	byStatus     sync.Map // caches the counters from family.codes
}

func (f *family) with(values ...string) *statSet {
	s := &statSet{
		total: f.total.WithLabelValues(values...), completed: f.completed.WithLabelValues(values...), connections: f.connections.WithLabelValues(values...),
		received: f.received.WithLabelValues(values...), sent: f.sent.WithLabelValues(values...), failed: f.failed.WithLabelValues(values...),
		noRoute: f.noRoute.WithLabelValues(values...), overflow: f.overflow.WithLabelValues(values...), active: f.active.WithLabelValues(values...),
		open: f.open.WithLabelValues(values...), time: f.time.WithLabelValues(values...), family: f, values: values,
	}
	for class := 1; class < len(s.classes); class++ {
		s.classes[class] = f.classes.WithLabelValues(append([]string{strconv.Itoa(class)}, values...)...)
	}
	return s
}

// withPeer is with for a service that may belong to a cluster peer.
func (f *family) withPeer(peer string, values ...string) *statSet {
	if peer == "" {
		return f.with(values...)
	}
	return f.peered.with(append([]string{peer}, values...)...)
}

// busy reports whether the metrics have been used since the previous call, or have a request or connection in flight.
func (s *statSet) busy() bool {
	var active, open dto.Metric
	_, _ = s.active.Write(&active), s.open.Write(&open) // a gauge cannot fail
	return s.used.take() || active.GetGauge().GetValue()+open.GetGauge().GetValue() > 0
}

// unregister removes the series.
func (s *statSet) unregister() {
	f := s.family
	for _, v := range []interface{ DeleteLabelValues(...string) bool }{
		f.total, f.completed, f.connections, f.received, f.sent, f.failed, f.noRoute, f.overflow, f.active, f.open, f.time,
	} {
		v.DeleteLabelValues(s.values...)
	}
	for class := range s.classes {
		f.classes.DeleteLabelValues(append([]string{strconv.Itoa(class)}, s.values...)...)
	}
	for status := range s.byStatus.Range {
		f.codes.DeleteLabelValues(append([]string{strconv.Itoa(status.(int))}, s.values...)...)
	}
}

// begin counts a request. Call the result with the response's status, or with 0 if there is no response.
func (s *statSet) begin() (end func(status int)) {
	s.start()
	begun := time.Now()
	return func(status int) { s.finish(status, time.Since(begun)) }
}

// start and finish are begin for a caller that measures the duration itself.
func (s *statSet) start() {
	s.total.Inc()
	s.active.Inc()
}

func (s *statSet) finish(status int, took time.Duration) {
	s.active.Dec()
	if class := status / 100; class > 0 && class < len(s.classes) {
		s.completed.Inc()
		s.classes[class].Inc()
		s.code(status).Inc()
		s.time.Observe(float64(took.Microseconds()) / 1000)
	}
}

func (s *statSet) code(status int) prometheus.Counter {
	counter, known := s.byStatus.Load(status)
	if !known {
		counter, _ = s.byStatus.LoadOrStore(status, s.family.codes.WithLabelValues(append([]string{strconv.Itoa(status)}, s.values...)...))
	}
	return counter.(prometheus.Counter)
}

// measure wraps a connection to count it, and its bytes, until it is closed.
func (s *statSet) measure(c net.Conn) *measuredConn {
	s.connections.Inc()
	s.open.Inc()
	return &measuredConn{Conn: c, metrics: s, closed: sync.OnceFunc(s.open.Dec)}
}

type measuredConn struct {
	net.Conn
	metrics *statSet
	pair    *meter.Pair // nil unless it is the client's side of a TCP connection
	closed  func()
}

// Read implements io.Reader.
func (m *measuredConn) Read(data []byte) (int, error) {
	n, err := m.Conn.Read(data)
	m.metrics.received.Add(float64(n))
	m.pair.Sent(n)
	return n, err
}

// Write implements io.Writer.
func (m *measuredConn) Write(data []byte) (int, error) {
	n, err := m.Conn.Write(data)
	m.metrics.sent.Add(float64(n))
	m.pair.Received(n)
	return n, err
}

// NetConn returns the underlying connection.
func (m *measuredConn) NetConn() net.Conn { return m.Conn }

// Close implements io.Closer.
func (m *measuredConn) Close() error {
	m.closed()
	return m.Conn.Close()
}
