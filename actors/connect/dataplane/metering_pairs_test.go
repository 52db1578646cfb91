package dataplane

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/connect/dataplane/meter"
	"github.com/actor-consul/consul/actors/connect/dataplane/traffic"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

// apiPlan returns the plan of the service api in dc1, which is exported to the peer east.
func apiPlan() *activePlan {
	return &activePlan{Plan: traffic.New(&proxy.Snapshot{
		Datacenter: "dc1", Node: &wire.Node{}, Service: &wire.NodeService{Kind: wire.ServiceKindConnectProxy}, Roots: &wire.IndexedCARoots{TrustDomain: "own.consul"},
		Inbound: []*proxy.Inbound{{Service: "api", Intentions: &proxy.Intentions{}, Peers: []*proxy.Peer{{Name: "east", TrustDomain: "east.consul"}}}},
	}, nil)}
}

func TestInboundPair(t *testing.T) {
	const local, ofPeer, gateway = "spiffe://own.consul/ns/default/dc/dc1/svc/web", "spiffe://east.consul/ns/default/dc/dc9/svc/shop", "spiffe://own.consul/gateway/mesh/dc/dc1"
	for _, tt := range []struct {
		certificate, forwarded string
		want                   telemetry.Service
	}{
		{local, ofPeer, telemetry.Service{Name: "web"}},
		{"spiffe://own.consul/ns/default/dc/dc2/svc/web", "", telemetry.Service{Name: "web", Datacenter: "dc2"}},
		{ofPeer, "", telemetry.Service{Name: "shop", Peer: "east"}},
		{gateway, ofPeer, telemetry.Service{Name: "shop", Peer: "east"}},
		{gateway, local, telemetry.Service{}},
	} {
		id, err := url.Parse(tt.certificate)
		if err != nil {
			t.Fatal(err)
		}
		x := &exchange{w: httptest.NewRecorder(), r: httptest.NewRequest(http.MethodGet, "/", nil), plan: apiPlan(), from: &downstream{client: client{id: id, datacenter: datacenterOf(id)}}}
		x.r.Header.Set(traffic.CertHeader, `By=`+gateway+`;Hash=0;Cert="c";Chain="c";Subject="";URI=`+tt.forwarded)
		(&sidecar{stats: newStats("api", "dc1")}).admitRequest(x, ownService, "http")
		if want := (meter.Key{Side: telemetry.Inbound, Other: tt.want}); x.pair != want {
			t.Errorf("%s, forwarding %s, is counted as %+v", tt.certificate, tt.forwarded, x.pair)
		}
	}
}

// meterRequest returns a function that does all the counting for one forwarded gRPC request.
func meterRequest() func() {
	m, x := new(meter.Meter), &exchange{w: httptest.NewRecorder(), plan: apiPlan(), accessEntry: accessEntry{status: http.StatusOK}}
	x.w.Header()[http.TrailerPrefix+"Grpc-Status"] = []string{"0"}
	for _, name := range []string{"a", "b", "c", "d", "e", "f", "g", "h", "i"} { // a smaller map is searched without hashing
		m.Request(x.plan.inboundPair(x.plan.In, wire.IntentionSource{Name: name}, true, "dc1"), meter.Succeeded, 0)
	}
	return func() {
		x.pair = x.plan.inboundPair(x.plan.In, wire.IntentionSource{Name: "checkout"}, true, "dc1")
		x.opened = m.Open(x.pair)
		x.record(m, time.Millisecond)
	}
}

func TestMeteringDoesNotAllocate(t *testing.T) {
	if n := testing.AllocsPerRun(100, meterRequest()); n != 0 {
		t.Errorf("counting a request takes %v allocations", n)
	}
}

func BenchmarkMetering(b *testing.B) {
	request := meterRequest()
	for b.Loop() {
		request()
	}
}
