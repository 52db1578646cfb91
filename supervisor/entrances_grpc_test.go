package supervisor

import (
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	core "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"github.com/hashicorp/consul/proto-public/pbacl"
	"github.com/hashicorp/consul/proto-public/pbconnectca"
	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"github.com/hashicorp/consul/proto-public/pbdns"
	"github.com/miekg/dns"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	grpcactor "github.com/actor-consul/consul/actors/connect/grpc"
	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/mesh/report"
	"github.com/actor-consul/consul/actors/lib/pki/connectca"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// openCalls are the methods of gRPC that need a token, and no right. A proxy gets nothing before it is known which service it has to be
// allowed to write.
var openCalls = []string{
	"/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources", "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources",
	"/hashicorp.consul.serverdiscovery.ServerDiscoveryService/WatchServers", "/hashicorp.consul.connectca.ConnectCAService/WatchRoots",
	"/hashicorp.consul.dataplane.DataplaneService/GetSupportedDataplaneFeatures",
	"/hashicorp.consul.acl.ACLService/Login", "/hashicorp.consul.acl.ACLService/Logout",
	"/envoy.service.metrics.v3.MetricsService/StreamMetrics", "/envoy.service.accesslog.v3.AccessLogService/StreamAccessLogs",
}

func TestEveryCallAsksForRights(t *testing.T) {
	bound := &messages.Published[[2][]net.Addr]{}
	s, w, ids := farm(t, func(cfg *Config) {
		cfg.GRPC.Bound = bound
	})
	defer s.stop()
	conn, err := grpc.NewClient((*bound.Load())[0][0].String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, csr, err := connectca.Request(ids["trust domain"], "dc1", "web")
	if err != nil {
		t.Fatal(err)
	}
	question, err := new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA).Pack()
	if err != nil {
		t.Fatal(err)
	}
	given, err := proxy.Encode(&proxy.WatchRequest{Service: &wire.NodeService{Proxy: wire.ConnectProxyConfig{DestinationServiceName: "web"}}})
	if err != nil {
		t.Fatal(err)
	}
	source, err := report.Encode(report.Source{Service: "web"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	const logout = "/hashicorp.consul.acl.ACLService/Logout"
	requests := map[string]proto.Message{ // the others need no content
		openCalls[0]: &discovery.DeltaDiscoveryRequest{Node: &core.Node{Id: "web-proxy"}, TypeUrl: envoy.Cluster.TypeURL()},
		"/hashicorp.consul.dataplane.DataplaneService/GetEnvoyBootstrapParams": &pbdataplane.GetEnvoyBootstrapParamsRequest{
			NodeSpec: &pbdataplane.GetEnvoyBootstrapParamsRequest_NodeName{NodeName: "site"}, ServiceId: "web",
		},
		"/hashicorp.consul.connectca.ConnectCAService/Sign": &pbconnectca.SignRequest{Csr: csr},
		"/hashicorp.consul.dns.DNSService/Query":            &pbdns.QueryRequest{Msg: question, Protocol: pbdns.Protocol_PROTOCOL_TCP},
		"/" + proxy.ServiceName + "/" + proxy.WatchMethod:   wrapperspb.Bytes(given),
		report.FullMethod: wrapperspb.Bytes(source),
		logout:            &pbacl.LogoutRequest{Token: "token for " + logout}, // it is the caller
	}
	for _, method := range grpcactor.Methods() {
		request := requests[method]
		if request == nil {
			request = &emptypb.Empty{}
		}
		caller := acl.Token("token for " + method)
		ctx := metadata.AppendToOutgoingContext(t.Context(), "x-consul-token", "token for "+method)
		if _, ok := request.(*pbdns.QueryRequest); ok {
			caller = dnsClient
			w.take(caller)
		}
		stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
		if err == nil {
			if err = errors.Join(stream.SendMsg(request), stream.CloseSend()); err == nil || errors.Is(err, io.EOF) {
				err = stream.RecvMsg(&emptypb.Empty{}) // the first answer
			}
		}
		t.Logf("%s: %v", method, err)
		if strings.Contains(method, wire.PeerStreamService) { // a cluster peer has the secret of its peering instead of a token
			if err == nil {
				t.Errorf("%s answers a caller without a secret", method)
			}
			continue
		}
		w.judge(t, method, caller, slices.Contains(openCalls, method))
	}
}
