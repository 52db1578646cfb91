package wire

import "testing"

func TestSummariesCountEachCheckOnce(t *testing.T) {
	node, ofNode := &Node{Node: "n"}, &HealthCheck{Node: "n", CheckID: "disk", Status: HealthWarning}
	var instances CheckServiceNodes
	for id, names := range map[string][2]string{"a": {"web"}, "b": {"web"}, "c": {"envoy", "web"}, "d": {"loop", "loop"}} {
		s := &NodeService{ID: id, Service: names[0]}
		if s.Proxy.DestinationServiceName = names[1]; names[1] != "" {
			s.Kind = ServiceKindConnectProxy
		}
		instances = append(instances, CheckServiceNode{node, s, HealthChecks{ofNode, {Node: "n", CheckID: id, ServiceID: id, Status: HealthPassing}}})
	}
	want := map[string]int{"envoy": 1, "loop": 1, "web": 3}
	for _, s := range ListServices(instances, nil) {
		if s.ChecksPassing != want[s.Name] || s.ChecksWarning != 1 {
			t.Errorf("%s has %d passing checks and %d warnings, want %d and 1", s.Name, s.ChecksPassing, s.ChecksWarning, want[s.Name])
		}
	}
}
