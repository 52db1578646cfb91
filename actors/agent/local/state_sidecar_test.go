package local

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// withSidecar returns a service with a sidecar proxy that has no port, and only the
// given checks.
func withSidecar(id string, checks ...messages.CheckDefinition) *messages.RegisterService {
	r := web(id)
	r.Sidecar = &messages.RegisterService{
		Service: &wire.NodeService{
			Kind: wire.ServiceKindConnectProxy, ID: id + "-sidecar-proxy", Service: "web-sidecar-proxy", LocallyRegisteredAsSidecar: true,
			Proxy: wire.ConnectProxyConfig{DestinationServiceName: "web", DestinationServiceID: id, LocalServiceAddress: "127.0.0.1", LocalServicePort: 80},
		},
		Checks: checks,
	}
	return r
}

func (s *state) port(id string) int {
	if s.services[id] == nil {
		return -1
	}
	return s.services[id].def.Port
}

func TestSidecars(t *testing.T) {
	s := newStateWith(t, withSidecar("a"), withSidecar("b", ttlCheck("own", "")))
	if s.port("a-sidecar-proxy") != 21000 || s.port("b-sidecar-proxy") != 21001 {
		t.Errorf("ports %d, %d", s.port("a-sidecar-proxy"), s.port("b-sidecar-proxy"))
	}
	want := []string{"a:", "a-sidecar-proxy: service:a-sidecar-proxy:1=critical service:a-sidecar-proxy:2=critical", "b:", "b-sidecar-proxy: own=critical"}
	if got := summary(s.view()); !slices.Equal(got, want) {
		t.Errorf("registered %q, want %q", got, want)
	}
	if run := s.checks["service:a-sidecar-proxy:1"].run; run.TCP != "127.0.0.1:21000" {
		t.Errorf("the check of the proxy connects to %q", run.TCP)
	}
	for _, r := range []any{withSidecar("b"), &messages.DeregisterService{ID: "a"}, withSidecar("c")} {
		if err := s.do(r); err != nil {
			t.Fatal(err)
		}
	}
	if s.port("a-sidecar-proxy") != -1 {
		t.Error("the proxy of a deregistered service is still there")
	}
	if s.port("b-sidecar-proxy") != 21001 || s.port("c-sidecar-proxy") != 21000 {
		t.Errorf("b has port %d, want the same as before; c has %d, want the free one", s.port("b-sidecar-proxy"), s.port("c-sidecar-proxy"))
	}
}

func TestSidecarWithoutPort(t *testing.T) {
	s := newState(testNode(), true, rules{ports: portRange{21000, 21000}})
	if err := s.do(withSidecar("a")); err != nil {
		t.Fatal(err)
	}
	if err := s.do(withSidecar("b")); err == nil || !strings.Contains(err.Error(), "none left in the configured range [21000, 21000]") {
		t.Errorf("a second proxy with only one port: %v", err)
	}
	if s.services["b"] != nil {
		t.Error("a service was registered without its proxy")
	}
	s = newState(testNode(), true, rules{})
	if err := s.do(withSidecar("a")); !errors.Is(err, errNoSidecarPorts) {
		t.Errorf("without ports: %v", err)
	}
}

// TestSidecarsRestored restores a persisted proxy with a port and others from a
// configuration file without one. These must get other ports.
func TestSidecarsRestored(t *testing.T) {
	kept := withSidecar("z").Sidecar.Service
	kept.Port = 21000
	s := newState(testNode(), true, allowAll)
	records := append(configRecords([]*messages.RegisterService{withSidecar("a"), withSidecar("b", ttlCheck("own", ""))}, nil),
		record{recordKey: recordKey{kindService, "z-sidecar-proxy"}, service: kept})
	if problems := s.restore(records); len(problems) != 0 {
		t.Fatal(problems)
	}
	for id, want := range map[string]int{"a-sidecar-proxy": 21001, "b-sidecar-proxy": 21002, "z-sidecar-proxy": 21000} {
		if s.port(id) != want {
			t.Errorf("%s has port %d, want %d", id, s.port(id), want)
		}
	}
	want := []string{"a:", "a-sidecar-proxy: service:a-sidecar-proxy:1=critical service:a-sidecar-proxy:2=critical", "b:", "b-sidecar-proxy: own=critical", "z-sidecar-proxy:"}
	if got := summary(s.view()); !slices.Equal(got, want) {
		t.Errorf("restored %q, want %q", got, want)
	}
}

func TestSidecarsInFilesKeepTheirPorts(t *testing.T) {
	saved := map[recordKey]record{}
	restart := func(want string, services ...*messages.RegisterService) {
		t.Helper()
		s := newState(testNode(), true, allowAll)
		if problems := s.restore(append(configRecords(services, nil), slices.Collect(maps.Values(saved))...)); len(problems) != 0 {
			t.Fatal(problems)
		}
		for _, r := range s.claims.takeUnsaved() {
			saved[r.recordKey] = r
		}
		if got := fmt.Sprint(s.port("a-sidecar-proxy"), s.port("b-sidecar-proxy"), s.port("c-sidecar-proxy")); got != want {
			t.Errorf("the ports are %s, want %s", got, want)
		}
	}
	restart("-1 21000 21001", withSidecar("b"), withSidecar("c"))
	restart("21002 21000 21001", withSidecar("a"), withSidecar("b"), withSidecar("c"))
	restart("21002 -1 21001", withSidecar("a"), withSidecar("c"))
	restart("21002 -1 21001", withSidecar("a"), withSidecar("c"))
	fixed := withSidecar("b")
	fixed.Sidecar.Service.Port = 21001
	restart("21002 21001 21000", withSidecar("a"), fixed, withSidecar("c"))
}

func TestScripts(t *testing.T) {
	script := func(fromConfig bool) *messages.RegisterCheck {
		return &messages.RegisterCheck{FromConfig: fromConfig, CheckDefinition: messages.CheckDefinition{
			Check: &wire.HealthCheck{Name: "s"}, Run: &wire.CheckType{ScriptArgs: []string{"true"}},
		}}
	}
	for name, tt := range map[string]struct {
		allows       rules
		http, config error
	}{
		"off":   {rules{}, messages.ErrScriptsDisabled, messages.ErrLocalScriptsDisabled},
		"local": {rules{localScripts: true}, messages.ErrScriptsDisabled, nil},
		"on":    {rules{localScripts: true, scripts: true}, nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			if err := newState(testNode(), true, tt.allows).do(script(false)); !errors.Is(err, tt.http) {
				t.Errorf("over HTTP: %v, want %v", err, tt.http)
			}
			if err := newState(testNode(), true, tt.allows).do(script(true)); !errors.Is(err, tt.config) {
				t.Errorf("from a file: %v, want %v", err, tt.config)
			}
		})
	}
}

// TestSidecarPortIsTagged: clients that read the tagged addresses connect to the port, too.
func TestSidecarPortIsTagged(t *testing.T) {
	msg := withSidecar("a")
	given := map[string]wire.ServiceAddress{"lan_ipv4": {Address: "127.0.0.2"}, "wan": {Address: "192.0.2.1"}}
	msg.Sidecar.Service.Address, msg.Sidecar.Service.TaggedAddresses = "127.0.0.2", given
	s := newState(testNode(), true, allowAll)
	if err := s.do(msg); err != nil {
		t.Fatal(err)
	}
	got := s.services["a-sidecar-proxy"].def.TaggedAddresses
	if got["lan_ipv4"].Port != s.port("a-sidecar-proxy") || got["wan"].Port != 0 || given["lan_ipv4"].Port != 0 {
		t.Errorf("%+v, given %+v", got, given)
	}
}
