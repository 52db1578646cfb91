package endpoint

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// linkedStore returns a store with the services a to d, which have proxies. That of b is transparent. Connections to "old" go to a.
func linkedStore(t *testing.T) *state.Store {
	s := state.NewStore()
	write(t, s, func(tx *state.Tx) error {
		return tx.SystemMetadataApply(&wire.SystemMetadataRequest{Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.MetadataIntentionFormat, Value: wire.IntentionsInConfigEntries}})
	})
	write(t, s, func(tx *state.Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{Node: "n", Address: "10.0.0.1"})
	})
	for name, upstreams := range map[string][]string{"a": nil, "b": nil, "c": {"old", "b"}, "d": nil} {
		write(t, s, func(tx *state.Tx) error {
			proxy := wire.ConnectProxyConfig{DestinationServiceName: name, DestinationServiceID: name}
			if name == "b" {
				proxy.Mode = "transparent"
				proxy.Upstreams = []wire.Upstream{{DestinationName: "*", CentrallyConfigured: true}, {DestinationName: "d", CentrallyConfigured: true}}
			}
			for _, upstream := range upstreams {
				proxy.Upstreams = append(proxy.Upstreams, wire.Upstream{DestinationName: upstream})
			}
			if err := tx.EnsureService("n", &wire.NodeService{ID: name, Service: name}); err != nil {
				return err
			}
			return tx.EnsureService("n", &wire.NodeService{Kind: wire.ServiceKindConnectProxy, ID: name + "-proxy", Service: name + "-proxy", Proxy: proxy})
		})
	}
	for _, entry := range []wire.ConfigEntry{
		&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "old", Redirect: &api.ServiceResolverRedirect{Service: "a"}},
		&api.APIGatewayConfigEntry{Kind: api.APIGateway, Name: "gate", Listeners: []api.APIGatewayListener{{Name: "l", Port: 1, Protocol: "http"}}},
		&api.HTTPRouteConfigEntry{Kind: api.HTTPRoute, Name: "r", Parents: []api.ResourceReference{{Kind: api.APIGateway, Name: "gate"}}, Rules: []api.HTTPRouteRule{{Services: []api.HTTPService{{Name: "d"}}}}},
		&api.HTTPRouteConfigEntry{ // unbound, so it connects nothing
			Kind: api.HTTPRoute, Name: "typo", Parents: []api.ResourceReference{{Kind: api.APIGateway, Name: "gate", SectionName: "misspelt"}},
			Rules: []api.HTTPRouteRule{{Services: []api.HTTPService{{Name: "c"}}}},
		},
		&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "c", Protocol: "http"},
		&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "d", Protocol: "http"},
		&wire.ServiceIntentions{Kind: wire.IntentionKind, Name: "d", Sources: []*api.SourceIntention{{Name: "b", Action: api.IntentionActionDeny, Precedence: 9}}},
		&wire.ServiceIntentions{Kind: wire.IntentionKind, Name: "a", Sources: []*api.SourceIntention{{Name: "b", Action: api.IntentionActionAllow, Precedence: 9}}},
	} {
		write(t, s, func(tx *state.Tx) error {
			_, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: entry})
			return err
		})
	}
	bindings, err := s.View().APIGatewayUpdates(nil, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for _, binding := range bindings {
		write(t, s, func(tx *state.Tx) error {
			_, err := tx.ConfigEntryApply(binding)
			return err
		})
	}
	write(t, s, func(tx *state.Tx) error {
		return tx.EnsureService("n", &wire.NodeService{Kind: wire.ServiceKindAPIGateway, ID: "gate", Service: "gate"})
	})
	return s
}

func TestServiceTopology(t *testing.T) {
	s := linkedStore(t)
	links := func(list []*wire.LinkedSummary) string {
		var all []string
		for _, l := range list {
			all = append(all, fmt.Sprintf("%s %s %v", l.Name, l.Source, l.Intention.Allowed))
		}
		return strings.Join(all, ", ")
	}
	for name, tt := range map[string]struct {
		service  string
		kind     wire.ServiceKind
		deny     bool
		rights   acl.Rights
		up, down string
		filtered bool
	}{
		"configured_upstreams":            {service: "c", up: "b proxy-registration true, old routing-config true", down: "b default-allow true"},
		"behind_a_redirect":               {service: "a", down: "b specific-intention true, c proxy-registration true"},
		"a_transparent_proxy":             {service: "b", up: "a specific-intention true, c default-allow true", down: "c proxy-registration true"},
		"a_transparent_proxy_and_default": {service: "b", deny: true, up: "a specific-intention true", down: "c proxy-registration false"},
		"a_route":                         {service: "d", down: "gate proxy-registration true"},
		"an_api_gateway":                  {service: "gate", kind: wire.ServiceKindAPIGateway, up: "d proxy-registration true", down: "b default-allow true"},
		"hidden_services":                 {service: "c", rights: allowOnly{"c": true, "old": true, "n": true}, up: "old routing-config true", filtered: true},
	} {
		t.Run(name, func(t *testing.T) {
			reply := new(wire.IndexedServiceTopology)
			env := &Env{View: s.View(), Rights: orEverything(tt.rights), DenyIntentions: tt.deny, Datacenter: "dc1"}
			if err := ServiceTopology.Eval(env, &wire.ServiceSpecificRequest{ServiceName: tt.service, ServiceKind: tt.kind, Datacenter: "dc1"}, reply); err != nil {
				t.Fatal(err)
			}
			shown := reply.Response("dc1")
			if up, down := links(shown.Upstreams), links(shown.Downstreams); up != tt.up || down != tt.down || shown.FilteredByACLs != tt.filtered {
				t.Errorf("upstreams   %s\nwant        %s\ndownstreams %s\nwant        %s\nfiltered %v", up, tt.up, down, tt.down, shown.FilteredByACLs)
			}
			for _, known := range slices.Concat(slices.Collect(maps.Keys(reply.ServiceTopology.UpstreamDecisions)), slices.Collect(maps.Keys(reply.ServiceTopology.DownstreamDecisions))) {
				if tt.rights != nil && !tt.rights.Allows(acl.ServiceRead(known)) {
					t.Errorf("the caller learns what intentions say about %s", known)
				}
			}
		})
	}
}

// TestMeshMap checks the map's destinations, its decisions, and its counts of services that the caller may not see.
func TestMeshMap(t *testing.T) {
	s := linkedStore(t)
	write(t, s, func(tx *state.Tx) error {
		return tx.EnsureService("n", &wire.NodeService{ID: "plain", Service: "plain"})
	})
	write(t, s, func(tx *state.Tx) error {
		return tx.EnsureCheck(&wire.HealthCheck{Node: "n", CheckID: "a-proxy", ServiceID: "a-proxy", Status: wire.HealthCritical})
	})
	look := func(rights acl.Rights, deny bool) (string, *wire.IndexedMeshMap) {
		t.Helper()
		reply := new(wire.IndexedMeshMap)
		if err := MeshMap.Eval(&Env{View: s.View(), Rights: orEverything(rights), DenyIntentions: deny, Datacenter: "dc1"}, &wire.ServiceSpecificRequest{}, reply); err != nil {
			t.Fatal(err)
		}
		var all []string
		for _, s := range reply.MeshMap.Services {
			line := fmt.Sprintf("%s%s %d/%d", s.Name, s.Kind, s.Instances-s.Critical, s.Instances)
			for _, c := range s.Calls {
				line += fmt.Sprintf(" >%s %s%d %s%s", c.To, c.Decision, c.Precedence, c.Via, c.Source)
			}
			all = append(all, line+strings.Repeat(" +call", s.HiddenCalls)+strings.Repeat(" +caller", s.HiddenCallers))
		}
		return strings.Join(all, "\n"), reply
	}
	got, reply := look(nil, false)
	const want = `a 0/1
b 1/1 >a allow9 specific-intention
c 1/1 >a allow0 old >b allow0 
d 1/1
gateapi-gateway 1/1 >d allow0 gateway`
	if got != want || reply.MeshMap.Outside != 1 || !reply.MeshMap.DefaultAllow || reply.ResultsFilteredByACLs {
		t.Errorf("%s\nwant\n%s\n%+v", got, want, reply)
	}
	if got, _ := look(nil, true); !strings.Contains(got, "c 1/1 >a deny0 old >b deny0 \n") {
		t.Errorf("with another default policy:\n%s", got)
	}
	got, reply = look(allowOnly{"b": true, "c": true}, false)
	if got != "b 1/1 +call\nc 1/1 >b allow0  +call" || reply.MeshMap.Outside != 0 || !reply.ResultsFilteredByACLs {
		t.Errorf("a caller who may read b and c learns\n%s\n%+v", got, reply)
	}
	if got, _ := look(allowOnly{"d": true}, false); got != "d 1/1 +caller" {
		t.Errorf("a caller who may read d learns\n%s", got)
	}
}

func TestMeshMapMarksNamedPorts(t *testing.T) {
	s := linkedStore(t)
	write(t, s, func(tx *state.Tx) error {
		return tx.EnsureService("n", &wire.NodeService{Kind: wire.ServiceKindConnectProxy, ID: "e-proxy", Service: "e-proxy", Proxy: wire.ConnectProxyConfig{
			DestinationServiceName: "e", Upstreams: []wire.Upstream{{DestinationName: "old"}, {DestinationName: "old", DestinationPort: "admin"}, {DestinationName: "b"}},
		}})
	})
	_, _, services, _ := s.View().MeshMap(nil, "dc1", "")
	var marked []string
	for _, service := range services {
		for _, c := range service.Calls {
			if c.NamedPort {
				marked = append(marked, service.Name+">"+c.Via)
			}
		}
	}
	equal(t, "the calls to named ports", strings.Join(marked, " "), "e>old")
}

func TestMeshMapUsesCentralProxyMode(t *testing.T) {
	s := linkedStore(t)
	for _, e := range []wire.ConfigEntry{
		&api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, Mode: api.ProxyModeTransparent},
		&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "c", Mode: api.ProxyModeDirect},
	} {
		write(t, s, func(tx *state.Tx) error {
			_, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e})
			return err
		})
	}
	_, _, services, _ := s.View().MeshMap(nil, "dc1", "")
	for _, service := range services {
		if want := service.Proxied && service.Name != "c"; service.Transparent != want {
			t.Errorf("%s: Transparent is %t", service.Name, service.Transparent)
		}
	}
}

func TestCoverageOmitsMeshGateways(t *testing.T) {
	s := linkedStore(t)
	write(t, s, func(tx *state.Tx) error {
		return tx.EnsureService("n", &wire.NodeService{ID: "wan", Service: "wan", Kind: wire.ServiceKindMeshGateway})
	})
	var names []string
	for _, service := range new(ProxyCache).list(s.View()).services {
		names = append(names, service.name)
	}
	if want := []string{"a", "b", "c", "d", "gate"}; !slices.Equal(names, want) {
		t.Errorf("the proxies of %q must report, want %q", names, want)
	}
}
