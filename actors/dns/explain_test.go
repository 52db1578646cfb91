package dns

import (
	"context"
	"fmt"
	"net/netip"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// TestExplainElsewhere uses tokens that may read everything in this datacenter, but either everything or nothing in the other.
func TestExplainElsewhere(t *testing.T) {
	callers := map[string]Caller{}
	for token, instances := range map[string]wire.CheckServiceNodes{
		"none": nil, "all": {{Node: &wire.Node{Node: "far", Address: "10.2.0.1"}, Service: &wire.NodeService{ID: "web", Service: "web"}}},
	} {
		callers[token] = Caller{
			Rights: acl.Everything,
			Remote: &RemoteCatalog{
				Instances: func(context.Context, *wire.ServiceSpecificRequest) (wire.CheckServiceNodes, error) {
					return instances, nil
				},
				Node: func(context.Context, *wire.NodeSpecificRequest) (node *wire.Node, _ error) {
					for _, inst := range instances {
						node = inst.Node
					}
					return node, nil
				},
			},
			Execute: func(context.Context, *wire.PreparedQueryExecuteRequest) (*wire.PreparedQueryExecuteResponse, error) {
				return &wire.PreparedQueryExecuteResponse{Datacenter: "dc2", Nodes: instances}, nil
			},
		}
	}
	callers["cut off"] = Caller{Rights: acl.Everything, Remote: (&fakeDatacenter{err: wire.ErrNoServers}).catalog()}
	callers["denied"] = Caller{Rights: acl.Everything, Remote: (&fakeDatacenter{err: wire.ErrPermissionDenied}).catalog()}
	for _, tt := range []struct{ name, dns, caller, want string }{
		{"web.service.dc2.consul", "all", "all", "NOERROR, 1 instances"},
		{"web.service.dc2.consul", "all", "none", "NXDOMAIN, 0 instances, incomplete"},
		{"web.service.dc2.consul", "all", "cut off", ", 0 instances, incomplete"},
		{"web.connect.dc2.consul", "all", "denied", "NXDOMAIN, 0 instances, incomplete"},
		{"web.connect.dc2.consul", "denied", "denied", "NXDOMAIN, 0 instances, incomplete"},
		{"web.service.dc2.consul", "none", "all", "NXDOMAIN, 1 instances, hidden"},
		{"web.service.east.peer.consul", "all", "none", "NXDOMAIN, 0 instances, incomplete"},
		{"web.service.east.peer.consul", "none", "all", "NXDOMAIN, 1 instances, hidden"},
		{"web.service.east.peer.consul", "none", "none", "NXDOMAIN, 0 instances"},
		{"far.node.dc2.consul", "all", "all", "NOERROR, 0 instances"},
		{"far.node.dc2.consul", "all", "none", "NXDOMAIN, 0 instances, incomplete"},
		{"far.node.east.peer.consul", "none", "all", "NXDOMAIN, 0 instances, hidden"},
		{"failover.query.consul", "all", "all", "NOERROR, 1 instances"},
		{"failover.query.consul", "all", "none", "NXDOMAIN, 0 instances, incomplete"},
	} {
		h := newFixture(t, func(cfg *Config) {
			cfg.Limits, cfg.Remote, cfg.Execute = DefaultLimits(), callers[tt.dns].Remote, callers[tt.dns].Execute
			cfg.As = func(token string) Caller { return callers[token] }
		}).put(t, node("a", "10.0.0.1")).handler(t)
		e, err := h.explain(t.Context(), messages.DNSQuestion{Name: tt.name, Type: "A", Client: netip.IPv6Loopback(), Token: secret.Text(tt.caller)})
		if err != nil {
			t.Fatal(err)
		}
		got := fmt.Sprintf("%s, %d instances", e.Code, len(e.Instances))
		if e.Withheld || e.Error != "" {
			got += ", incomplete"
		}
		if e.HiddenThere {
			got += ", hidden"
		}
		if got != tt.want || len(e.Lacks) > 0 {
			t.Errorf("%+v: %s, and lacks %v", tt, got, e.Lacks)
		}
	}
}
