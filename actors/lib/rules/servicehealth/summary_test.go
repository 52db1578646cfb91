package servicehealth

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// TestNodeChecksAreSentOnce keeps the response small during a failure of many nodes with many services.
func TestNodeChecksAreSentOnce(t *testing.T) {
	node, disk := &wire.Node{Node: "a"}, &wire.HealthCheck{Node: "a", CheckID: "disk", Status: wire.HealthWarning, Output: "nearly full"}
	var instances wire.CheckServiceNodes
	for i := range 6 {
		service := &wire.NodeService{ID: fmt.Sprint(i), Service: fmt.Sprint("s", i%3)}
		instances = append(instances, wire.CheckServiceNode{Node: node, Service: service, Checks: wire.HealthChecks{disk}})
	}
	encoded, err := json.Marshal(Summarize(instances, nil))
	if n := strings.Count(string(encoded), disk.Output); err != nil || n != 1 {
		t.Fatalf("the response has the output %d times, with the error %v", n, err)
	}
	var decoded Summaries
	if err := json.Unmarshal(encoded, &decoded); err != nil || len(decoded) != 3 {
		t.Fatalf("decoded %d services, with the error %v", len(decoded), err)
	}
	for _, s := range List(decoded) {
		if s.Counts != (Counts{Warning: 2}) || len(s.Checks) != 1 {
			t.Errorf("got %+v, want two warnings for one reason", s)
		}
	}
}

// TestAliasAheadOfItsInstance links a passing instance with a proxy that was read a moment later.
func TestAliasAheadOfItsInstance(t *testing.T) {
	for target, want := range map[string]string{"db check": wire.HealthCritical, "Service Maintenance Mode": wire.HealthWarning} {
		node := &wire.Node{Node: "a"}
		alias := &wire.HealthCheck{ServiceID: "proxy", Type: "alias", Status: wire.HealthCritical, Output: fmt.Sprintf("Aliased check %q failing: ", target)}
		proxy := &wire.NodeService{ID: "proxy", Kind: wire.ServiceKindConnectProxy}
		proxy.Proxy.DestinationServiceName, proxy.Proxy.DestinationServiceID = "web", "web"
		all := wire.CheckServiceNodes{
			{Node: node, Service: &wire.NodeService{ID: "web", Service: "web"}},
			{Node: node, Service: proxy, Checks: wire.HealthChecks{alias}},
		}
		LinkProxies(all)
		if got := StateOf(all[0].Checks); got != want {
			t.Errorf("with an alias of %q, the instance is %s, want %s", target, got, want)
		}
	}
}
