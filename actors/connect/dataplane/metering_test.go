package dataplane_test

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/mesh/report"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

// meters gives a test the traffic figures of its proxies.
type meters struct {
	drains sync.Map                               // func() []telemetry.Sample, by service
	totals map[string]map[string]telemetry.Counts // by service and pair; belongs to the test's goroutine
}

// attach implements dataplane.Config.ReportTraffic.
func (m *meters) attach(_ context.Context, source func() report.Source, drain func() []telemetry.Sample) {
	m.drains.Store(source().Service, drain)
}

// drain returns the pairs that a service's proxy would report now, and adds their counts to the totals.
func (m *meters) drain(service string) (pairs []string) {
	drain, ok := m.drains.Load(service)
	if !ok {
		return nil
	}
	if m.totals == nil {
		m.totals = map[string]map[string]telemetry.Counts{}
	}
	if m.totals[service] == nil {
		m.totals[service] = map[string]telemetry.Counts{}
	}
	for _, s := range drain.(func() []telemetry.Sample)() {
		direction := map[telemetry.Side]string{telemetry.Outbound: "to", telemetry.Inbound: "from"}[s.Side]
		pair := strings.Join(strings.Fields(fmt.Sprintln(s.Linked, direction, s.Other.Name, s.Other.Datacenter, s.Other.Peer, s.Subset)), " ")
		total := m.totals[service][pair]
		total.Add(s.Counts)
		m.totals[service][pair], pairs = total, append(pairs, pair)
	}
	return pairs
}

// awaitPairs waits until a service's proxy has counted exactly these pairs.
func (m *meshKit) awaitPairs(service, want string) {
	m.Helper()
	until(m.T, want, func() string {
		m.meters.drain(service)
		return strings.Join(slices.Sorted(maps.Keys(m.meters.totals[service])), ", ")
	})
}

// awaitCounts waits until a pair's totals have these values.
func (m *meshKit) awaitCounts(service, pair string, want telemetry.Counts) {
	m.Helper()
	until(m.T, fmt.Sprintf("%s %s: %+v", service, pair, want), func() string {
		m.meters.drain(service)
		return fmt.Sprintf("%s %s: %+v", service, pair, m.meters.totals[service][pair])
	})
}

// meteredMesh runs web, and its upstream api with the subset v2, which denies the path /secret. It returns the upstream's port.
func meteredMesh(t *testing.T, protocol string, service http.HandlerFunc, configure func(*proxy.Upstream)) (*meshKit, int) {
	m, free := newMesh(t), ports(t, 3)
	m.add("api", protocol, free[0], serve(t, service, protocol != "http"))
	m.proxies["api"].Inbound[0].Intentions.List = []*wire.Intention{{SourceName: "web", DestinationName: "api", Permissions: []*api.IntentionPermission{
		{Action: "deny", HTTP: &api.IntentionHTTPPermission{PathPrefix: "/secret"}},
	}}}
	up := to(m.domain, "api", protocol, free[2], free[0])
	up.Chain.Targets["t"].ServiceSubset = "v2"
	configure(up)
	m.add("web", protocol, free[1], 1, up)
	m.run()
	awaitListening(t, free[0], free[2])
	return m, free[2]
}

func TestMeteredRequests(t *testing.T) {
	var tries atomic.Int32
	m, port := meteredMesh(t, "http", func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/flaky":
			if tries.Add(1) == 1 {
				w.WriteHeader(http.StatusBadGateway)
			}
		case "/missing":
			w.WriteHeader(http.StatusNotFound)
		case "/broken":
			w.WriteHeader(http.StatusInternalServerError)
		case "/truncated":
			w.Header().Set("Content-Length", "100")
			fmt.Fprint(w, "short")
		}
	}, retryingOn("gateway-error"))
	for _, path := range []string{"/", "/flaky", "/missing", "/broken", "/secret", "/truncated"} {
		browse(port, false, "api", path)
	}
	m.awaitCounts("web", "to api v2", telemetry.Counts{Requests: 6, Errors: 2})
	m.awaitCounts("api", "from web", telemetry.Counts{Requests: 7, Errors: 3, Denied: 1})
}

func TestMeteredLocalReplies(t *testing.T) {
	for want, configure := range map[string]func(*proxy.Upstream){
		"503 no healthy upstream":      func(up *proxy.Upstream) { up.Targets["t"].Instances.Nodes = nil },
		"504 upstream request timeout": func(up *proxy.Upstream) { up.Chain.Nodes["r"].Resolver.RequestTimeout = time.Millisecond },
	} {
		m, port := meteredMesh(t, "http", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, configure)
		if got := browse(port, false, "api", "/"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		m.awaitCounts("web", "to api v2", telemetry.Counts{Requests: 1, Errors: 1})
	}
}

func TestMeteredGRPC(t *testing.T) {
	m, port := meteredMesh(t, "grpc", func(w http.ResponseWriter, r *http.Request) {
		where, code, _ := strings.Cut(r.URL.Path[1:], "/")
		if w.Header().Set("Content-Type", "application/grpc"); where == "header" {
			w.Header().Set("Grpc-Status", code)
			return
		}
		fmt.Fprint(w, "message")
		w.Header().Set(http.TrailerPrefix+"Grpc-Status", code)
	}, func(*proxy.Upstream) {})
	for _, path := range []string{"/trailer/0", "/trailer/5", "/trailer/13", "/header/5", "/header/14", "/secret"} {
		readAll(t, postStream(t, "http://127.0.0.1:"+strconv.Itoa(port)+path, true, http.NoBody, nil)) //nolint:bodyclose // postStream closes it
	}
	m.awaitCounts("web", "to api v2", telemetry.Counts{Requests: 6, Errors: 2})
	m.awaitCounts("api", "from web", telemetry.Counts{Requests: 6, Errors: 2, Denied: 1})
}

// TestMeteredStream checks that a pair is seen while its only request is open, and that a client that leaves has not seen an error.
func TestMeteredStream(t *testing.T) {
	m, port := meteredMesh(t, "http2", echoLines, func(*proxy.Upstream) {})
	body, more := io.Pipe()
	defer more.Close()
	postStream(t, "http://127.0.0.1:"+strconv.Itoa(port), true, body, nil) //nolint:bodyclose // postStream closes it
	m.awaitPairs("api", "from web")
	m.awaitCounts("api", "from web", telemetry.Counts{})
	more.CloseWithError(context.Canceled) // resets the stream
	m.awaitCounts("web", "to api v2", telemetry.Counts{Requests: 1})
	m.awaitCounts("api", "from web", telemetry.Counts{Requests: 1})
}

func TestMeteredConnections(t *testing.T) {
	m, free := newMesh(t), ports(t, 4)
	m.add("db", "tcp", free[0], tcpService(t, func(c net.Conn) {
		fmt.Fprintln(c, "hi")
		_, _ = io.Copy(io.Discard, c)
	}))
	m.proxies["db"].Inbound[0].Intentions.List = []*wire.Intention{{SourceName: "banned", DestinationName: "db", Action: "deny"}}
	remote := to(m.domain, "cache", "tcp", free[3])
	remote.Chain.Targets["t"].Datacenter = "dc2"
	m.add("web", "tcp", free[1], 1, to(m.domain, "db", "tcp", free[2], free[0]), remote)
	banned := m.leaf("banned")
	m.run()
	awaitListening(t, free[0], free[3])
	m.awaitCounts("web", "to cache dc2", telemetry.Counts{Connections: 1, FailedConnections: 1})

	var c net.Conn
	until(t, "<nil>", func() string {
		var err error
		c, err = net.Dial("tcp", fmt.Sprint("127.0.0.1:", free[2]))
		return fmt.Sprint(err)
	})
	defer c.Close()
	say(c)
	for service, pair := range map[string]string{"web": "to db", "db": "from web"} {
		m.awaitCounts(service, pair, telemetry.Counts{Connections: 1, BytesSent: 6, BytesReceived: 3})
		if pairs := m.meters.drain(service); !slices.Contains(pairs, pair) {
			t.Errorf("%s reports %q while its connection is open but idle", service, pairs)
		}
	}
	c.Close()
	until(t, "[]", func() string { return fmt.Sprint(m.meters.drain("db")) })

	say(m.dialWith(banned, free[0]))
	m.awaitCounts("db", "from banned", telemetry.Counts{Connections: 1, Denied: 1})
}
