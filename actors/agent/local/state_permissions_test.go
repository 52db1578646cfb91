package local

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// owning returns an authorizer with access to these services; "" is the node.
func owning(names ...string) messages.LocalAuthorizer {
	return func(p messages.LocalPermission) error {
		if !slices.Contains(names, p.Service) {
			return wire.ErrPermissionDenied
		}
		return nil
	}
}

func defined(t *testing.T, d wire.ServiceDefinition) *messages.RegisterService {
	t.Helper()
	r, err := definition.Service(&d)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func ttlWithID(id string) wire.CheckType {
	return wire.CheckType{CheckID: id, Name: "c", TTL: time.Hour}
}

func withSidecarDefinition(d, side wire.ServiceDefinition) wire.ServiceDefinition {
	d.Connect = &wire.ServiceConnect{SidecarService: &side}
	return d
}

// neighbours returns a state with web, db with a sidecar and a check, and a check of the node. The sidecar with the ID
// odd-sidecar-proxy belongs to db, although the instance odd belongs to web.
func neighbours(t *testing.T) *state {
	t.Helper()
	ofDB := wire.ServiceDefinition{Name: "db-sidecar-proxy", Proxy: &wire.ConnectProxyConfig{DestinationServiceName: "db"}}
	return newStateWith(t,
		defined(t, wire.ServiceDefinition{Name: "web", Check: ttlWithID("web-a")}),
		defined(t, withSidecarDefinition(wire.ServiceDefinition{Name: "db", Check: ttlWithID("db-a")}, wire.ServiceDefinition{})),
		defined(t, withSidecarDefinition(wire.ServiceDefinition{Name: "web", ID: "odd"}, ofDB)),
		&messages.RegisterCheck{CheckDefinition: messages.CheckDefinition{Check: &wire.HealthCheck{CheckID: "disk"}}})
}

func TestChangesNeedPermissionForExistingObjects(t *testing.T) {
	type change func(*state, messages.LocalAuthorizer) ([]record, error)
	service := func(d wire.ServiceDefinition) change {
		return func(s *state, a messages.LocalAuthorizer) ([]record, error) {
			r := defined(t, d)
			if r.Authorizer = a; r.Sidecar != nil {
				r.Sidecar.Authorizer = a
			}
			return s.registerService(r)
		}
	}
	check := func(run wire.CheckType) change {
		return func(s *state, a messages.LocalAuthorizer) ([]record, error) {
			def := messages.CheckDefinition{Check: &wire.HealthCheck{CheckID: run.CheckID, ServiceID: "web"}, Run: &run}
			return s.registerCheck(&messages.RegisterCheck{CheckDefinition: def, Authorizer: a})
		}
	}
	sidecar := func(id string, side wire.ServiceDefinition) change {
		return service(withSidecarDefinition(wire.ServiceDefinition{Name: "web", ID: id}, side))
	}
	deregister := func(id string) change {
		return func(s *state, a messages.LocalAuthorizer) ([]record, error) { return s.deregisterServiceFor(a, id) }
	}
	web := []string{"web", "web-sidecar-proxy"}
	for name, tt := range map[string]struct {
		change change
		also   []string // the permissions that web lacks for the change
	}{
		"own_service":          {sidecar("web", wire.ServiceDefinition{}), nil},
		"own_check":            {check(ttlWithID("web-a")), nil},
		"own_maintenance":      {check(ttlWithID("_service_maintenance:web")), nil},
		"own_generated_ID":     {check(ttlWithID("service:web:2")), nil},
		"extended_own_ID":      {service(wire.ServiceDefinition{Name: "web", ID: "i1", Check: ttlWithID("service:i1-ttl")}), nil},
		"ID_from_own_name":     {service(wire.ServiceDefinition{Name: "web", ID: "i1", Check: ttlWithID("service:web_http")}), nil},
		"ends_with_own_ID":     {service(wire.ServiceDefinition{Name: "web", ID: "i1", Check: ttlWithID("service:health-i1")}), nil},
		"ID_from_address":      {service(wire.ServiceDefinition{Name: "web", ID: "i1", Check: ttlWithID("service:10.0.0.1:80")}), nil},
		"instance_with_port":   {service(wire.ServiceDefinition{Name: "web", ID: "db:80", Check: ttlWithID("")}), nil},
		"free_sidecar_ID":      {service(wire.ServiceDefinition{Name: "web", ID: "i1-sidecar-proxy", Check: ttlWithID("")}), nil},
		"generated_ID":         {check(ttlWithID("service:db")), nil},
		"numbered_ID":          {check(ttlWithID("SERVICE:DB:2")), nil},
		"generated_for_later":  {check(ttlWithID("service:webshop")), nil},
		"later_sidecar_check":  {check(ttlWithID("service:queue-sidecar-proxy:1")), nil},
		"service_ID":           {service(wire.ServiceDefinition{Name: "web", ID: "db"}), []string{"db"}},
		"proxy_ID":             {service(wire.ServiceDefinition{Name: "web", ID: "db-sidecar-proxy"}), []string{"db", "db-sidecar-proxy"}},
		"server_ID":            {service(wire.ServiceDefinition{Name: "web", ID: "CONSUL"}), []string{"consul"}},
		"check_ID":             {check(ttlWithID("db-a")), []string{"db"}},
		"node_check_ID":        {check(ttlWithID("disk")), []string{""}},
		"serf_check_ID":        {check(ttlWithID("SERFHEALTH")), []string{""}},
		"node_maintenance_ID":  {check(ttlWithID("_node_maintenance")), []string{""}},
		"other_maintenance_ID": {check(ttlWithID("_service_maintenance:db")), []string{""}},
		"embedded_check_ID":    {service(wire.ServiceDefinition{Name: "web", Check: ttlWithID("db-a")}), []string{"db"}},
		"alias_of_a_service":   {check(wire.CheckType{CheckID: "a", AliasService: "db"}), []string{"db"}},
		"alias_of_the_node":    {check(wire.CheckType{CheckID: "a", AliasNode: testNode().Node}), []string{""}},
		"sidecar_name":         {sidecar("web", wire.ServiceDefinition{Name: "db"}), []string{"db"}},
		"sidecar_destination":  {sidecar("web", wire.ServiceDefinition{Proxy: &wire.ConnectProxyConfig{DestinationServiceName: "db"}}), []string{"db"}},
		"sidecar_instance":     {sidecar("web", wire.ServiceDefinition{Proxy: &wire.ConnectProxyConfig{DestinationServiceID: "DB"}}), []string{"db"}},
		"sidecar_ID":           {sidecar("odd", wire.ServiceDefinition{}), []string{"db", "db-sidecar-proxy"}},
		"sidecar_check_ID":     {sidecar("web", wire.ServiceDefinition{Check: ttlWithID("db-a")}), []string{"db"}},
		"deregister":           {deregister("db"), []string{"db"}},
		"deregister_a_sidecar": {deregister("odd"), []string{"db-sidecar-proxy"}},
		"deregister_a_check": {func(s *state, a messages.LocalAuthorizer) ([]record, error) {
			return s.deregisterCheckFor(a, "db-a")
		}, []string{"db"}},
		"report": {func(s *state, a messages.LocalAuthorizer) ([]record, error) {
			return s.resultRecord(&messages.SetCheckStatus{ID: "db-a", Status: wire.HealthPassing, Authorizer: a})
		}, []string{"db"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := neighbours(t)
			if _, err := tt.change(s, owning(slices.Concat(web, tt.also)...)); err != nil {
				t.Errorf("with all permissions: %v", err)
			}
			for i, missing := range tt.also {
				if _, err := tt.change(s, owning(slices.Concat(web, tt.also[:i], tt.also[i+1:])...)); !errors.Is(err, wire.ErrPermissionDenied) {
					t.Errorf("without %q: err = %v, want a denial", missing, err)
				}
			}
		})
	}
}

func TestGeneratedIDsAreReserved(t *testing.T) {
	s := newStateWith(t,
		defined(t, wire.ServiceDefinition{Name: "db", ID: "web-db"}),
		defined(t, wire.ServiceDefinition{Name: "shop-api", ID: "i1", Check: ttlWithID("service:shop-api")}),
		defined(t, wire.ServiceDefinition{Name: "web", Check: ttlWithID("service:queue")}))
	for _, tt := range []struct {
		def    wire.ServiceDefinition
		denied string // the ID that the error names
	}{
		{wire.ServiceDefinition{Name: "web", ID: "Web-DB-sidecar-proxy"}, "Web-DB-sidecar-proxy"},
		{wire.ServiceDefinition{Name: "web", Check: ttlWithID("service:web-db")}, "service:web-db"},
		{wire.ServiceDefinition{Name: "web", ID: "web-db"}, "web-db"},
		{wire.ServiceDefinition{Name: "queue", Check: ttlWithID("")}, ""},
		{wire.ServiceDefinition{Name: "other", ID: "queue", Check: ttlWithID("")}, "service:queue"},
		{wire.ServiceDefinition{Name: "q", ID: "queue", Check: ttlWithID("")}, "service:queue"},
		{wire.ServiceDefinition{Name: "queue", Checks: []*wire.CheckType{new(ttlWithID("service:queue")), new(ttlWithID("service:queue:moved"))}}, "service:queue:moved"},
		{wire.ServiceDefinition{Name: "shop", ID: "shop-api", Check: ttlWithID("")}, "service:shop-api"},
		{wire.ServiceDefinition{Name: "web", Check: ttlWithID("service:http")}, ""},
		{wire.ServiceDefinition{Name: "web", Check: ttlWithID("service:web1")}, ""},
		{wire.ServiceDefinition{Name: "web", Check: ttlWithID("service:queue")}, ""}, // it has the ID already
	} {
		r := defined(t, tt.def)
		r.Authorizer = owning(tt.def.Name)
		_, err := s.registerService(r)
		if errors.Is(err, wire.ErrPermissionDenied) != (tt.denied != "") || err != nil && !strings.Contains(err.Error(), strconv.Quote(tt.denied)) {
			t.Errorf("%+v: %v, want a denial of %q", tt.def, err, tt.denied)
		}
	}
}

// A proxy that was registered before the instance must not receive the checks of a different service.
func TestProxyExposesOnlyItsDestination(t *testing.T) {
	for destination, want := range map[string]int{"db": 1, "web": 0} {
		s := newState(testNode(), false, rules{exposed: portRange{21500, 21755}})
		proxy := &wire.ConnectProxyConfig{DestinationServiceName: destination, DestinationServiceID: "db", Expose: wire.ExposeConfig{Checks: true}}
		if err := errors.Join(
			s.do(defined(t, wire.ServiceDefinition{Kind: wire.ServiceKindConnectProxy, Name: "p", Port: 1, Proxy: proxy})),
			s.do(defined(t, wire.ServiceDefinition{Name: "db", Check: wire.CheckType{HTTP: "http://127.0.0.1:1/", Interval: time.Second}})),
		); err != nil {
			t.Fatal(err)
		}
		if got := len(s.view().Exposed.Get("db")); got != want {
			t.Errorf("a proxy of %s exposes %d checks of db, want %d", destination, got, want)
		}
	}
}

// An instance in the catalog that has the ID of a local service but a different name cannot deregister it or start its maintenance.
func TestCatalogOrdersNeedTheSameService(t *testing.T) {
	s := neighbours(t)
	order := wire.MaintenanceCheck("db", "")
	order.Type = wire.MaintenanceOrderType
	for name, want := range map[string]int{"db": 1, "web": 0} {
		marked := &wire.NodeService{ID: "db", Service: name, Meta: map[string]string{wire.MetaDeregister: "true"}}
		has := remoteState{services: map[string]*wire.NodeService{"db": marked}, checks: wire.HealthChecks{order}}
		if gone, orders := len(s.toDeregister(has)), len(s.takeOrders(has)); gone != want || orders != want {
			t.Errorf("the catalog's instance is %s: %d deregistrations and %d orders, want %d", name, gone, orders, want)
		}
	}
}

func TestMovedCheckIsDeregisteredFirst(t *testing.T) {
	has := remoteState{checks: wire.HealthChecks{{CheckID: "db-a", ServiceID: "web"}, {CheckID: "web-a", ServiceID: "web"}}}
	if writes := neighbours(t).planDeregistrations(has); len(writes) != 1 || writes[0].deregister.CheckID != "db-a" {
		t.Errorf("writes = %+v, want the deregistration of db-a", writes)
	}
}

func TestAliasReaders(t *testing.T) {
	alias := func(token string, fromConfig bool) *messages.RegisterCheck {
		def := messages.CheckDefinition{Check: &wire.HealthCheck{CheckID: "a"}, Run: &wire.CheckType{AliasNode: "other"}}
		return &messages.RegisterCheck{CheckDefinition: def, Token: token, FromConfig: fromConfig}
	}
	s := newStateWith(t)
	for _, step := range []struct {
		request any
		want    messages.AliasReader
	}{
		{alias("", true), messages.AliasReader{Agent: true}},
		{alias("one", false), messages.AliasReader{Token: "one"}},
		{alias("two", false), messages.AliasReader{Token: "two"}},
		{&messages.DeregisterCheck{ID: "a"}, messages.AliasReader{}},
	} {
		if err := s.do(step.request); err != nil || s.view().AliasReaders.Get("a") != step.want {
			t.Errorf("reader = %+v, %v, want %+v", s.view().AliasReaders.Get("a"), err, step.want)
		}
	}
}
