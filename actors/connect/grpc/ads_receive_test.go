package grpc

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// TestLongRequest reconnects proxies that have many clusters.
func TestLongRequest(t *testing.T) {
	e := newEnvoys(t)
	many := first(40)
	many.InitialResourceVersions = map[string]string{}
	for i := range 40_000 {
		many.InitialResourceVersions[fmt.Sprintf("service-%05d.default.dc1.internal.11111111-2222-3333-4444-555555555555.consul", i)] = strings.Repeat("0", 32)
	}
	if size := proto.Size(many); size < maxMessage {
		t.Fatalf("the request has only %d bytes", size)
	}
	huge := first(40)
	huge.ResourceNamesSubscribe = []string{strings.Repeat("x", maxProxyRequest)}
	for _, tt := range []struct {
		name, token string
		request     *discovery.DeltaDiscoveryRequest
		want        codes.Code // OK: the proxy is served
		text        string
	}{
		{"with a token", "a", many, codes.OK, ""},
		{"without a token", "anonymous", many, codes.Unauthenticated, "needs an ACL token"},
		{"too large", "a", huge, codes.InvalidArgument, "restart the proxy"},
		{"small, without a token", "anonymous", first(40), codes.OK, ""},
	} {
		t.Run(strings.ReplaceAll(tt.name, " ", "_"), func(t *testing.T) {
			ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(t.Context(), tokenKey, tt.token), time.Minute)
			defer cancel()
			stream, err := e.client.DeltaAggregatedResources(ctx)
			if err != nil {
				t.Fatal(err)
			}
			_ = stream.Send(tt.request) // it fails if the stream ends meanwhile, and Recv has the reason
			if tt.want == codes.OK {
				actortest.Next[*proxy.WatchProxy](t, e.mesh).Deliver(proxy.Update{Snapshot: snapshot()})
			}
			if r, err := stream.Recv(); status.Code(err) != tt.want || !strings.Contains(status.Convert(err).Message(), tt.text) {
				t.Errorf("the proxy gets %.100s, %v; want %v %s", r.GetTypeUrl(), err, tt.want, tt.text)
			}
		})
	}
}
