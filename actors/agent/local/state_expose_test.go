package local

import (
	"reflect"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestExposedChecks(t *testing.T) {
	s := newState(&wire.Node{Node: "n"}, false, rules{exposed: portRange{21500, 21501}})
	register := func(r *messages.RegisterService) {
		t.Helper()
		records, err := s.registerService(r)
		if err != nil {
			t.Fatal(err)
		}
		s.apply(records)
	}
	check := func(id string, run wire.CheckType) messages.CheckDefinition {
		return messages.CheckDefinition{Check: &wire.HealthCheck{CheckID: id}, Run: &run}
	}
	// targets returns where the checks ask now, by their IDs.
	targets := func() map[string]string {
		all := map[string]string{}
		for id, run := range s.view().Runs.All() {
			if through := run.ProxyHTTP + run.ProxyGRPC; through != "" {
				all[id] = through
			}
		}
		if exposed := s.view().Exposed.Get("web"); len(exposed) != len(all) {
			t.Errorf("the view has %d exposed checks, want %d", len(exposed), len(all))
		}
		return all
	}
	expect := func(when string, want map[string]string) {
		t.Helper()
		if got := targets(); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the checks ask %v, want %v", when, got, want)
		}
	}
	web := &messages.RegisterService{Service: &wire.NodeService{ID: "web", Service: "web"}, Checks: []messages.CheckDefinition{
		check("a", wire.CheckType{HTTP: "http://127.0.0.1:8080/up?x=1"}), check("b", wire.CheckType{GRPC: "127.0.0.1:9090/svc"}), check("c", wire.CheckType{HTTP: "http://127.0.0.1:8080/c"}),
		check("d", wire.CheckType{HTTP: "https://127.0.0.1:8080/"}), check("e", wire.CheckType{TCP: "127.0.0.1:8080"}),
	}}
	proxy := func(expose bool) *messages.RegisterService {
		return &messages.RegisterService{Service: &wire.NodeService{
			Kind: wire.ServiceKindConnectProxy, ID: "web-proxy", Service: "web-proxy", Address: "::1", Port: 1,
			Proxy: wire.ConnectProxyConfig{DestinationServiceName: "web", DestinationServiceID: "web", Expose: wire.ExposeConfig{Checks: expose}},
		}}
	}
	through := map[string]string{"a": "http://[::1]:21500/up?x=1", "b": "[::1]:21501/svc"} // no port is left for c
	register(web)
	expect("without a proxy", map[string]string{})
	register(proxy(true))
	expect("with a proxy", through)
	if got := s.checks["b"].def.ExposedPort; got != 21501 {
		t.Errorf("the exposed port is %d", got)
	}
	register(web)
	expect("after the service was registered again", through)

	records, err := s.deregisterCheck("a")
	if err != nil {
		t.Fatal(err)
	}
	s.apply(records)
	expect("when a check is gone", map[string]string{"b": "[::1]:21501/svc", "c": "http://[::1]:21500/c"})

	register(proxy(false))
	expect("when the proxy exposes none", map[string]string{})
	s.setCentral("web-proxy", &wire.ServiceConfigResponse{Expose: api.ExposeConfig{Checks: true}})
	s.followExposure("web-proxy")
	expect("when a config entry exposes them", map[string]string{"b": "[::1]:21500/svc", "c": "http://[::1]:21501/c"})

	records, err = s.deregisterService("web-proxy")
	if err != nil {
		t.Fatal(err)
	}
	s.apply(records)
	expect("when the proxy is gone", map[string]string{})
	if port := s.checks["b"].def.ExposedPort; port != 0 || len(s.exposed.ports) != 0 {
		t.Errorf("ports are still taken: %d, %v", port, s.exposed.ports)
	}
}
