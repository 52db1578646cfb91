package local

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// allowAll are rules that allow every registration.
var allowAll = rules{scripts: true, localScripts: true, ports: portRange{21000, 21255}}

// newStateWith returns a state after the requests. It fails the test if one is refused.
func newStateWith(t *testing.T, requests ...any) *state {
	t.Helper()
	s := newState(testNode(), true, allowAll)
	for _, r := range requests {
		if err := s.do(r); err != nil {
			t.Fatalf("%T: %v", r, err)
		}
	}
	return s
}

// do handles a request as the actor does, but without saving it.
func (s *state) do(request any) error {
	var records []record
	var err error
	switch r := request.(type) {
	case *messages.RegisterService:
		records, err = s.registerService(r)
	case *messages.DeregisterService:
		records, err = s.deregisterService(r.ID)
	case *messages.RegisterCheck:
		records, err = s.registerCheck(r)
	case *messages.DeregisterCheck:
		records, err = s.deregisterCheck(r.ID)
	case *messages.SetCheckStatus:
		_, err = s.setResult(r.ID, r.Status, r.Output, noon, 0)
	}
	if err == nil {
		s.apply(records)
	}
	return err
}

// summary lists the registrations, as in "web: c=passing". A check of the node is "-:
// c=critical".
func summary(v *messages.LocalView) (all []string) {
	of := map[string][]string{}
	for id := range v.Services.All() {
		of[id] = nil
	}
	for id, c := range v.Checks.All() {
		owner := c.ServiceID
		if owner == "" {
			owner = "-"
		}
		of[owner] = append(of[owner], " "+id+"="+c.Status)
	}
	for _, id := range slices.Sorted(maps.Keys(of)) {
		all = append(all, id+":"+strings.Join(of[id], ""))
	}
	return all
}

func TestRegistrations(t *testing.T) {
	replacing := web("web", ttlCheck("b", ""))
	replacing.ReplaceChecks = true
	maintenance := ttlCheck(wire.ServiceMaintPrefix+"web", "web")
	tests := []struct {
		name     string
		requests []any
		want     []string
	}{
		{name: "nothing"},
		{name: "service", requests: []any{web("web")}, want: []string{"web:"}},
		{name: "service_with_checks", requests: []any{web("web", ttlCheck("a", ""), ttlCheck("b", ""))}, want: []string{"web: a=critical b=critical"}},
		{name: "service_named_only", requests: []any{&messages.RegisterService{Service: &wire.NodeService{Service: "db"}}}, want: []string{"db:"}},
		{name: "two_services", requests: []any{web("web1", ttlCheck("a", "")), web("web2", ttlCheck("b", ""))}, want: []string{"web1: a=critical", "web2: b=critical"}},
		{name: "checks_not_named_stay", requests: []any{web("web", ttlCheck("a", "")), web("web", ttlCheck("b", ""))}, want: []string{"web: a=critical b=critical"}},
		{name: "checks_not_named_are_replaced", requests: []any{web("web", ttlCheck("a", ""), ttlCheck("b", "")), replacing}, want: []string{"web: b=critical"}},
		{name: "maintenance_stays", requests: []any{web("web"), &messages.RegisterCheck{CheckDefinition: maintenance}, replacing}, want: []string{"web: _service_maintenance:web=critical b=critical"}},
		{name: "checks_of_other_services_are_not_replaced", requests: []any{web("other", ttlCheck("a", "")), registerTTLCheck("", "n"), replacing}, want: []string{"-: n=critical", "other: a=critical", "web: b=critical"}},
		{name: "result_stays", requests: []any{web("web", ttlCheck("a", "")), result("a", "passing", "ok"), web("web", ttlCheck("a", ""))}, want: []string{"web: a=passing"}},
		{name: "result_of_a_node_check_stays", requests: []any{registerTTLCheck("", "a"), result("a", "passing", "ok"), registerTTLCheck("", "a")}, want: []string{"-: a=passing"}},
		{name: "node_check", requests: []any{registerTTLCheck("", "n")}, want: []string{"-: n=critical"}},
		{name: "check_of_a_service", requests: []any{web("web"), registerTTLCheck("web", "a")}, want: []string{"web: a=critical"}},
		{name: "check_moves_to_another_service", requests: []any{web("web1", ttlCheck("a", "")), web("web2"), registerTTLCheck("web2", "a")}, want: []string{"web1: a:web1:moved=critical", "web2: a=critical"}},
		{name: "service_deregistered_with_its_checks", requests: []any{web("web", ttlCheck("a", "")), registerTTLCheck("web", "b"), registerTTLCheck("", "n"), &messages.DeregisterService{ID: "web"}}, want: []string{"-: n=critical"}},
		{name: "check_deregistered", requests: []any{web("web", ttlCheck("a", ""), ttlCheck("b", "")), &messages.DeregisterCheck{ID: "a"}}, want: []string{"web: b=critical"}},
		{name: "service_registered_again", requests: []any{web("web"), &messages.DeregisterService{ID: "web"}, web("web")}, want: []string{"web:"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := summary(newStateWith(t, tt.requests...).view()); !slices.Equal(got, tt.want) {
				t.Errorf("registered %q, want %q", got, tt.want)
			}
		})
	}
}

func TestRefusals(t *testing.T) {
	of := func(s wire.NodeService) any { return &messages.RegisterService{Service: &s} }
	check := func(c wire.HealthCheck) any {
		return &messages.RegisterCheck{CheckDefinition: messages.CheckDefinition{Check: &c}}
	}
	before := []any{web("web", ttlCheck("a", ""))}
	tests := []struct {
		name    string
		request any
		want    string
	}{
		{name: "no_service", request: &messages.RegisterService{}, want: "Missing service name"},
		{name: "no_name", request: of(wire.NodeService{ID: "x"}), want: "Missing service name"},
		{name: "nul_in_id", request: of(wire.NodeService{ID: "x\x00y", Service: "x"}), want: "NUL"},
		{name: "nul_in_name", request: of(wire.NodeService{ID: "x", Service: "x\x00"}), want: "NUL"},
		{name: "no_weight", request: of(wire.NodeService{Service: "x", Weights: &wire.Weights{}}), want: "Invalid Weights: Passing must be greater than 0"},
		{name: "no_address", request: of(wire.NodeService{Service: "x", Address: "0.0.0.0"}), want: "Invalid service address"},
		{name: "meta", request: of(wire.NodeService{Service: "x", Meta: map[string]string{"a b": ""}}), want: "Invalid Service Meta: "},
		{name: "proxy_without_destination", request: of(wire.NodeService{Kind: wire.ServiceKindConnectProxy, Service: "x", Port: 1}), want: "DestinationServiceName must be non-empty"},
		{name: "the_servers_own_service", request: of(wire.NodeService{Service: "consul"}), want: "choose another"},
		{name: "another_case", request: of(wire.NodeService{ID: "WEB", Service: "x"}), want: `service "web" is already registered`},
		{name: "service_with_a_bad_check", request: web("x", messages.CheckDefinition{}), want: "Must provide CheckID or Name"},
		{name: "unknown_service", request: &messages.DeregisterService{ID: "x"}, want: `Unknown service ID "x". Ensure that the service ID is passed, not the service name.`},
		{name: "no_check", request: &messages.RegisterCheck{}, want: "Must provide CheckID or Name"},
		{name: "check_without_id", request: check(wire.HealthCheck{}), want: "Must provide CheckID or Name"},
		{name: "check_of_no_service", request: registerTTLCheck("x", "c"), want: `ServiceID "x" does not exist`},
		{name: "nul_in_check_id", request: check(wire.HealthCheck{CheckID: "\x00"}), want: "NUL"},
		{name: "the_leaders_check", request: check(wire.HealthCheck{CheckID: wire.SerfCheckID}), want: "choose another"},
		{name: "check_in_another_case", request: check(wire.HealthCheck{CheckID: "A"}), want: `check "a" is already registered`},
		{name: "check_of_odd_status", request: check(wire.HealthCheck{CheckID: "x", Status: "odd"}), want: `invalid status for check "x": "odd"`},
		{name: "unknown_check", request: &messages.DeregisterCheck{ID: "x"}, want: `Unknown check ID "x". Ensure that the check ID is passed, not the check name.`},
		{name: "result_of_unknown_check", request: result("x", "passing", ""), want: `Unknown check ID "x"`},
		{name: "odd_result", request: result("a", "fine", ""), want: `invalid status for check "a": "fine"`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := newStateWith(t, before...)
			err := s.do(tt.request)
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("err = %v, want %q", err, tt.want)
			}
			if got := summary(s.view()); !slices.Equal(got, []string{"web: a=critical"}) {
				t.Errorf("%q is registered after the refusal", got)
			}
		})
	}
}

func TestConflictingID(t *testing.T) {
	tests := []struct {
		is, id string
		want   bool
	}{
		{"web", "web", false}, // the same ID
		{"web", "WEB", true},
		{"web", "wob", false},
		{"istanbul", "İstanbul", true}, // equal in lower case, but not for strings.EqualFold
		{"ς", "σ", false},              // the other way round
		{"k", "\u212a", true},          // the Kelvin sign
	}
	for _, tt := range tests {
		if _, got := conflictingID(map[string]string{strings.ToLower(tt.is): tt.is}, tt.id); got != tt.want {
			t.Errorf("%q conflicts with %q: %t, want %t", tt.id, tt.is, got, tt.want)
		}
	}
}

func TestUnknownIDs(t *testing.T) {
	s := newStateWith(t)
	if err := s.do(&messages.DeregisterService{ID: "x"}); !errors.Is(err, messages.ErrUnknownService) {
		t.Errorf("err = %v", err)
	}
	if err := s.do(&messages.DeregisterCheck{ID: "x"}); !errors.Is(err, messages.ErrUnknownCheck) {
		t.Errorf("err = %v", err)
	}
}

func TestClientMayHaveAServiceConsul(t *testing.T) {
	s := newState(testNode(), false, allowAll)
	if err := s.do(&messages.RegisterService{Service: &wire.NodeService{Service: "consul"}}); err != nil {
		t.Error(err)
	}
}

func TestChecksFollowTheirService(t *testing.T) {
	renamed := web("w")
	renamed.Service.Service, renamed.Service.Tags = "api", []string{"v2"}
	s := newStateWith(t, web("w", ttlCheck("a", "elsewhere")), registerTTLCheck("w", "b"), renamed)
	for id, c := range s.view().Checks.All() {
		if c.ServiceID != "w" || c.ServiceName != "api" || !slices.Equal(c.ServiceTags, []string{"v2"}) || c.Node != nodeName {
			t.Errorf("check %s: %+v", id, c)
		}
	}
}

func TestRegistrationIsNotChanged(t *testing.T) {
	r := web("w", ttlCheck("a", ""))
	before := fmt.Sprintf("%+v %+v", *r.Service, *r.Checks[0].Check)
	newStateWith(t, r, result("a", "passing", "ok"))
	if after := fmt.Sprintf("%+v %+v", *r.Service, *r.Checks[0].Check); after != before {
		t.Errorf("was %s, is %s", before, after)
	}
}

func TestFieldsThatAreNotRegistered(t *testing.T) {
	svc, check := filled[wire.NodeService](), filled[wire.HealthCheck]()
	svc.Kind, svc.PeerName, check.PeerName, check.Status = "", "", "", wire.HealthPassing
	svc.Connect.SidecarService = &wire.ServiceDefinition{Port: 1}
	v := newStateWith(t, &messages.RegisterService{Service: &svc, Checks: []messages.CheckDefinition{{Check: &check}}}).view()
	if got := v.Services.Get(svc.ID); got.Connect.SidecarService != nil || got.RaftIndex != (wire.RaftIndex{}) {
		t.Errorf("registered %+v", got)
	}
	if got := v.Checks.Get(check.CheckID); got.RaftIndex != (wire.RaftIndex{}) || got.ServiceID != svc.ID {
		t.Errorf("registered %+v", got)
	}
}

func TestViews(t *testing.T) {
	s := newStateWith(t, web("w", ttlCheck("a", "")), registerTTLCheck("", "n"))
	first := s.view()
	if first.Runs.Get("a") == nil || first.Runs.Get("n") == nil || first.Runs.Get("a").TTL != 10*time.Second {
		t.Errorf("runs: %v", first.Runs)
	}
	if err := s.do(result("a", "passing", "ok")); err != nil {
		t.Fatal(err)
	}
	second := s.view()
	if first.Checks.Get("a").Status != "critical" || second.Checks.Get("a").Status != "passing" {
		t.Errorf("was %s, is %s", first.Checks.Get("a").Status, second.Checks.Get("a").Status)
	}
	if first.Checks.Get("n") != second.Checks.Get("n") || first.Services.Get("w") != second.Services.Get("w") || first.Runs.Get("a") != second.Runs.Get("a") {
		t.Error("an unchanged entry is not the same pointer")
	}
	if err := s.do(&messages.DeregisterService{ID: "w"}); err != nil {
		t.Fatal(err)
	}
	if v := s.view(); second.Services.Get("w") == nil || v.Services.Get("w") != nil || v.Runs.Get("a") != nil {
		t.Error("the old view has changed, or the new one has not")
	}
}

func TestSetResult(t *testing.T) {
	const hold = 3 * time.Minute
	type step struct {
		status, output string
		after          time.Duration
		want           syncUrgency
		due            time.Duration // since noon; 0: no output is delayed
	}
	tests := []struct {
		name  string
		hold  time.Duration
		steps []step
	}{
		{name: "nothing_new", hold: hold, steps: []step{{"critical", "", 0, syncNone, 0}}},
		{name: "status", hold: hold, steps: []step{{"passing", "", 0, syncNow, 0}}},
		{name: "status_and_output", hold: hold, steps: []step{{"passing", "ok", 0, syncNow, 0}}},
		{name: "first_failure", hold: hold, steps: []step{{"critical", "no", 0, syncNow, 0}}},
		{name: "passing_output_is_delayed", hold: hold, steps: []step{{"passing", "", 0, syncNow, 0}, {"passing", "ok", 0, syncLater, hold}}},
		{name: "delay_is_not_extended", hold: hold, steps: []step{
			{"critical", "0", 0, syncNow, 0},
			{"critical", "1", 0, syncLater, hold},
			{"critical", "", time.Second, syncLater, hold},
			{"critical", "2", time.Minute, syncLater, hold},
			{"critical", "3", 2 * hold, syncLater, hold}, // already overdue, but not written yet
		}},
		{name: "output_goes_with_the_status", hold: hold, steps: []step{
			{"critical", "0", 0, syncNow, 0},
			{"critical", "1", 0, syncLater, hold},
			{"passing", "2", time.Second, syncNow, 0},
			{"passing", "3", time.Minute, syncLater, time.Minute + hold},
		}},
		{name: "output_at_once", steps: []step{{"critical", "1", 0, syncNow, 0}}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := newStateWith(t, registerTTLCheck("", "c"))
			for _, step := range tt.steps {
				got, err := s.setResult("c", step.status, step.output, noon.Add(step.after), tt.hold)
				c := s.checks["c"]
				var due time.Duration
				if !c.outputDue.IsZero() {
					due = c.outputDue.Sub(noon)
				}
				if err != nil || got != step.want || due != step.due {
					t.Errorf("%s %q: %d, due %s, %v; want %d, due %s", step.status, step.output, got, due, err, step.want, step.due)
				}
				if c.def.Status != step.status || c.def.Output != step.output {
					t.Errorf("%s %q is registered as %s %q", step.status, step.output, c.def.Status, c.def.Output)
				}
			}
		})
	}
}

func TestRestoreResults(t *testing.T) {
	before := newStateWith(t, web("w", ttlCheck("a", ""), ttlCheck("b", "")), result("a", "passing", "ok"), result("b", "warning", "hm")).view()
	s := newState(testNode(), true, allowAll)
	s.restore([]record{
		{recordKey: recordKey{kindService, "w"}, service: web("w").Service},
		{recordKey: recordKey{kindCheck, "a"}, check: ttlCheck("a", "w").Check},
		{recordKey: recordKey{kindCheck, "b"}, check: ttlCheck("b", "").Check}, // belonged to a service before
		{recordKey: recordKey{kindCheck, "c"}, check: ttlCheck("c", "w").Check},
	})
	s.restoreResults(nil)
	s.restoreResults(before)
	v := s.view()
	if got, want := summary(v), []string{"-: b=critical", "w: a=passing c=critical"}; !slices.Equal(got, want) || v.Checks.Get("a").Output != "ok" {
		t.Errorf("restored %q, want %q", got, want)
	}
}

func TestRestore(t *testing.T) {
	s := newState(testNode(), true, allowAll)
	problems := s.restore([]record{
		{recordKey: recordKey{kindService, "bad"}, service: &wire.NodeService{ID: "bad"}},
		{recordKey: recordKey{kindService, "good"}, service: web("good").Service, token: "t"},
		{recordKey: recordKey{kindCheck, "lost"}, check: ttlCheck("lost", "bad").Check},
		{recordKey: recordKey{kindCheck, "kept"}, check: ttlCheck("kept", "good").Check, run: &wire.CheckType{}, token: "u"},
	})
	want := []string{
		"service 'bad' was skipped: Missing service name",
		`check 'lost' was skipped: ServiceID "bad" does not exist`,
	}
	var got []string
	for _, p := range problems {
		got = append(got, p.Error())
	}
	if !slices.Equal(got, want) {
		t.Errorf("problems %q, want %q", got, want)
	}
	if s.services["good"].token != "t" || s.services["good"].tagsDue || s.checks["kept"].token != "u" || s.checks["kept"].run == nil {
		t.Errorf("restored %+v %+v", s.services["good"], s.checks["kept"])
	}
}

// TestRestoreReservedService restores a definition of the service "consul" at a server, which
// registers that service itself. The agent starts all the same.
func TestRestoreReservedService(t *testing.T) {
	s := newState(testNode(), true, allowAll)
	problems := s.restore([]record{
		{recordKey: recordKey{kindService, "consul"}, service: web("consul").Service, fromConfig: true},
		{recordKey: recordKey{kindCheck, "c"}, check: ttlCheck("c", "consul").Check, fromConfig: true},
	})
	if len(problems) != 2 {
		t.Errorf("problems %q", problems)
	}
	for _, p := range problems {
		if errors.As(p, new(definitionError)) {
			t.Errorf("%v: the agent would not start", p)
		}
	}
}

func TestMergeRecords(t *testing.T) {
	svc := func(id string, config bool) record {
		return record{recordKey: recordKey{kindService, id}, service: web(id).Service, fromConfig: config}
	}
	check := func(id, of string, config bool) record {
		return record{recordKey: recordKey{kindCheck, id}, check: ttlCheck(id, of).Check, fromConfig: config}
	}
	names := func(list []record) (all []string) {
		for _, r := range list {
			from := ""
			if r.fromConfig {
				from = " from config"
			}
			all = append(all, r.String()+from)
		}
		return all
	}
	tests := []struct {
		name                      string
		persisted, config         []record
		all, overridden, dangling []string
	}{
		{name: "nothing"},
		{name: "services_come_first", persisted: []record{check("a", "w", false), svc("w", false)}, all: []string{"service 'w'", "check 'a'"}},
		{
			name: "configuration_wins", persisted: []record{svc("w", false), check("a", "w", false), check("b", "w", false)},
			config: []record{svc("w", true), check("a", "w", true)},
			all:    []string{"service 'w' from config", "check 'a' from config", "check 'b'"}, overridden: []string{"service 'w'", "check 'a'"},
		},
		{
			name: "configuration_wins_in_another_case", persisted: []record{svc("W", false)}, config: []record{svc("w", true)},
			all: []string{"service 'w' from config"}, overridden: []string{"service 'W'"},
		},
		{name: "dangling", persisted: []record{check("a", "w", false), check("n", "", false)}, all: []string{"check 'n'"}, dangling: []string{"check 'a'"}},
		{name: "dangling_in_the_configuration_is_an_error_later", config: []record{check("a", "w", true)}, all: []string{"check 'a' from config"}},
		{name: "same_id_of_another_kind", persisted: []record{svc("x", false)}, config: []record{check("x", "", true)}, all: []string{"service 'x'", "check 'x' from config"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got := mergeRecords(tt.persisted, tt.config)
			if !slices.Equal(names(got.all), tt.all) || !slices.Equal(names(got.overridden), tt.overridden) || !slices.Equal(names(got.dangling), tt.dangling) {
				t.Errorf("all %q, overridden %q, dangling %q", names(got.all), names(got.overridden), names(got.dangling))
			}
		})
	}
}

func TestConfigRecords(t *testing.T) {
	svc := &messages.RegisterService{Service: &wire.NodeService{Service: "web"}, Checks: []messages.CheckDefinition{ttlCheck("a", "")}, Token: "t"}
	all := configRecords([]*messages.RegisterService{svc}, []*messages.RegisterCheck{{CheckDefinition: messages.CheckDefinition{Check: &wire.HealthCheck{Name: "n"}}, Token: "u"}})
	if len(all) != 3 || all[0].id != "web" || all[1].check.ServiceID != "web" || all[1].token != "t" || all[2].id != "n" || all[2].token != "u" {
		t.Errorf("records %+v", all)
	}
	if svc.Checks[0].Check.ServiceID != "" {
		t.Error("the definition was changed")
	}
	for _, r := range all {
		if !r.fromConfig {
			t.Errorf("%s is not marked as from a configuration file", r)
		}
	}
}

func TestSetMeta(t *testing.T) {
	s := newStateWith(t)
	before := s.node
	s.setMeta(map[string]string{"rack": "r2"})
	if got, want := s.node.Meta, map[string]string{"rack": "r2", "consul-version": "1.19.2"}; !maps.Equal(got, want) {
		t.Errorf("metadata %v, want %v", got, want)
	}
	s.setMeta(nil)
	if got, want := s.node.Meta, map[string]string{"consul-version": "1.19.2"}; !maps.Equal(got, want) {
		t.Errorf("metadata %v, want %v", got, want)
	}
	if before.Meta["rack"] != "r1" {
		t.Error("a node that a write may still use was changed")
	}
}
