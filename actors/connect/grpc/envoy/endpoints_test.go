package envoy

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// EDS accepts only IP addresses, and Envoy NACKs all endpoints if one has a host name.
func TestInstanceWithHostName(t *testing.T) {
	for what, target := range map[string]*proxy.Target{
		"instance": {Instances: instancesOf(instanceOf("db", "dc1", "db.example.com", 1, "passing"), instanceOf("db", "dc1", "10.0.0.3", 2, "passing"))},
		"gateway": {
			Instances: instancesOf(instanceOf("db", "dc2", "db.example.com", 1, "passing")),
			Gateways:  instancesOf(instanceOf("gateway", "dc1", "db.example.com", 1, "passing"), instanceOf("gateway", "dc1", "10.0.0.3", 2, "passing")),
		},
	} {
		u := upstreamTo("db", 9191)
		u.Targets["db.default.default.dc1"] = target
		built, err := new(Builder).Build(sidecarOf(u))
		if err == nil || !strings.Contains(err.Error(), `"db.example.com"`) || built.Partial {
			t.Errorf("%s: %v, partial %v", what, err, built.Partial)
		}
		want := `"lbEndpoints":[{"endpoint":{"address":{"socketAddress":{"address":"10.0.0.3","portValue":2}}},"healthStatus":"HEALTHY","loadBalancingWeight":1}]}]}`
		if got := textOf(t, built.Of[Endpoint][dbCluster]); !strings.HasSuffix(got, want) {
			t.Errorf("%s: %s", what, got)
		}
	}
}
