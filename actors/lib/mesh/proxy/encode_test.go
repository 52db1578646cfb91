package proxy_test

import (
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestEncode(t *testing.T) {
	snap := &proxy.Snapshot{
		Node:    &wire.Node{Node: "n", Address: "10.0.0.1"},
		Service: &wire.NodeService{ID: "web-proxy", Kind: wire.ServiceKindConnectProxy, Proxy: wire.ConnectProxyConfig{Config: map[string]any{"protocol": "http"}}},
		Roots:   &wire.IndexedCARoots{TrustDomain: "x.consul", Roots: []*wire.CARoot{{ID: "a", RootCert: "PEM"}}},
		Mesh:    &api.MeshConfigEntry{TransparentProxy: api.TransparentProxyMeshConfig{MeshDestinationsOnly: true}},
		Inbound: []*proxy.Inbound{{Service: "web", Leaf: &wire.IssuedCert{CertPEM: "PEM", ValidBefore: time.Unix(2e9, 0).UTC()}, Intentions: &proxy.Intentions{
			List: []*wire.Intention{{SourceName: "a", Permissions: []*api.IntentionPermission{{Action: "allow", HTTP: &api.IntentionHTTPPermission{PathExact: "/"}}}}},
		}}},
		Upstreams: []*proxy.Upstream{{
			ID: "db", Settings: &wire.Upstream{DestinationName: "db", LocalBindPort: 1},
			Chain: &proxy.Chain{DiscoveryChain: &wire.DiscoveryChain{StartNode: "r", Nodes: map[string]*wire.DiscoveryNode{"r": {
				Resolver: &wire.DiscoveryResolver{Target: "t", ConnectTimeout: time.Second}, LoadBalancer: &api.LoadBalancer{Policy: "maglev"},
			}}}},
			Targets: map[string]*proxy.Target{"t": {Instances: &proxy.Instances{Nodes: wire.CheckServiceNodes{{
				Node: &wire.Node{Node: "m"}, Service: &wire.NodeService{ID: "db", Port: 2}, Checks: wire.HealthChecks{{Status: "passing"}},
			}}}}},
		}},
	}
	data, err := proxy.Encode(snap)
	if err != nil {
		t.Fatal(err)
	}
	back := &proxy.Snapshot{}
	if err := proxy.Decode(data, back); err != nil || !reflect.DeepEqual(back, snap) {
		t.Errorf("after a trip: %+v, %v; want %+v", back, err, snap)
	}
}
