package mesh

import (
	"encoding/json"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

func TestAPIGatewayLimits(t *testing.T) {
	var defaults api.UpstreamLimits
	var l proxy.APIListener
	if json.Unmarshal([]byte(`{"MaxConnections":10,"MaxPendingRequests":20,"PassiveHealthCheck":{"MaxFailures":3,"EnforcingConsecutive5xx":50}}`), &defaults) != nil ||
		json.Unmarshal([]byte(`{"TCPRoutes":[{"Services":[{"Name":"db"}]}],"HTTPRoutes":[{"Rules":[
			{"Services":[{"Name":"web","Limits":{"MaxConnections":40,"PassiveHealthCheck":{"EnforcingConsecutive5xx":0}}}]},
			{"Services":[{"Name":"web","Limits":{"MaxConnections":30}}]}]}]}`), &l) != nil {
		t.Fatal("invalid JSON")
	}
	services := routedServices{}
	services.add(&l, &defaults)
	for name, want := range map[string][4]int{"db": {10, 20, 3, 50}, "web": {30, 20, 3, 0}} {
		s, err := proxy.ToUpstreamOf(services[name].config())
		if err != nil {
			t.Fatal(err)
		}
		if got := [4]int{*s.Limits.MaxConnections, *s.Limits.MaxPendingRequests, int(s.PassiveHealthCheck.MaxFailures), int(*s.PassiveHealthCheck.EnforcingConsecutive5xx)}; got != want {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}
