package local

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// inSyncWith returns the state of a catalog that is in sync with s.
func inSyncWith(s *state) remoteState {
	has := remoteState{node: s.node, services: map[string]*wire.NodeService{}}
	for id, svc := range s.services {
		def := *svc.def
		has.services[id] = &def
	}
	for _, c := range s.checks {
		def := *c.def
		has.checks = append(has.checks, &def)
	}
	return has
}

func (r remoteState) check(id string) *wire.HealthCheck {
	i := slices.IndexFunc(r.checks, func(c *wire.HealthCheck) bool { return c.CheckID == id })
	return r.checks[i]
}

func describe(p syncPlan) (all []string) {
	var add func(prefix string, w *write)
	add = func(prefix string, w *write) {
		line := prefix + w.subject
		if w.deregister != nil {
			line = prefix + "-" + w.subject
		} else {
			for _, c := range w.register.Checks {
				if w.register.Service != nil {
					line += "+" + c.CheckID
				}
			}
			if w.register.Token != "" {
				line += " by " + w.register.Token
			}
		}
		all = append(all, line)
		for _, next := range w.followUps {
			add("then ", next)
		}
	}
	if p.node != nil {
		add("", p.node)
	}
	for _, w := range p.others {
		add("", w)
	}
	return all
}

func TestPlanSync(t *testing.T) {
	registered := func(t *testing.T) *state {
		own := registerTTLCheck("w", "own")
		own.Token = "own-token"
		svc := web("w", ttlCheck("a", ""))
		svc.Token = "token"
		return newStateWith(t, svc, own, registerTTLCheck("", "n"))
	}
	tests := []struct {
		name   string
		before func(s *state, has *remoteState)
		want   []string
	}{
		{name: "in_sync", before: func(*state, *remoteState) {}},
		{
			name:   "node_is_missing",
			before: func(_ *state, has *remoteState) { *has = remoteState{} },
			want:   []string{"node info", "service 'w'+a by token", "then check 'own' by own-token", "check 'n'"},
		},
		{name: "service_is_missing", before: func(_ *state, has *remoteState) { has.services, has.checks = nil, wire.HealthChecks{has.check("n")} }, want: []string{"service 'w'+a by token", "then check 'own' by own-token"}},
		{name: "service_differs", before: func(_ *state, has *remoteState) { has.services["w"].Port = 1 }, want: []string{"service 'w'+a by token", "then check 'own' by own-token"}},
		{name: "check_differs", before: func(_ *state, has *remoteState) { has.check("a").Status = "passing" }, want: []string{"check 'a' by token"}},
		{name: "check_is_missing", before: func(_ *state, has *remoteState) {
			has.checks = wire.HealthChecks{has.check("a"), has.check("own")}
		}, want: []string{"check 'n'"}},
		{name: "check_has_old_tags", before: func(_ *state, has *remoteState) { has.check("own").ServiceTags = nil }, want: []string{"check 'own' by own-token"}},
		{name: "node_has_moved", before: func(_ *state, has *remoteState) { n := testNode(); n.Address = "127.0.0.9"; has.node = n }, want: []string{"node info"}},
		{name: "node_meta_differs", before: func(_ *state, has *remoteState) { n := testNode(); n.Meta = nil; has.node = n }, want: []string{"node info"}},
		{name: "another_node_has_the_name", before: func(_ *state, has *remoteState) { n := testNode(); n.ID = "another"; has.node = n }, want: []string{"node info"}},
		{name: "stray_service", before: func(_ *state, has *remoteState) {
			has.services["x"] = &wire.NodeService{ID: "x"}
			has.checks = append(has.checks, &wire.HealthCheck{CheckID: "xc", ServiceID: "x"})
		}, want: []string{"-service 'x'"}},
		{name: "stray_check", before: func(_ *state, has *remoteState) {
			has.checks = append(has.checks, &wire.HealthCheck{CheckID: "xc"})
		}, want: []string{"-check 'xc'"}},
		{name: "deregisters_an_id_in_another_case_first", before: func(_ *state, has *remoteState) {
			delete(has.services, "w")
			has.services["W"] = &wire.NodeService{ID: "W"}
		}, want: []string{"-service 'W'", "service 'w'+a by token", "then check 'own' by own-token"}},
		{name: "registrations_of_the_leader_stay", before: func(_ *state, has *remoteState) {
			has.services["consul"] = &wire.NodeService{ID: "consul"}
			has.checks = append(has.checks, &wire.HealthCheck{CheckID: "serfHealth"})
		}},
		{name: "output_is_delayed", before: func(s *state, _ *remoteState) {
			_, _ = s.setResult("a", "critical", "first", noon, 0)
			_, _ = s.setResult("a", "critical", "new", noon, time.Minute)
		}},
		{name: "output_is_due", before: func(s *state, _ *remoteState) {
			_, _ = s.setResult("a", "critical", "first", noon, 0)
			_, _ = s.setResult("a", "critical", "new", noon.Add(-time.Minute), time.Minute)
		}, want: []string{"check 'a' by token"}},
		{name: "delayed_output_is_written_with_its_service", before: func(s *state, has *remoteState) {
			_, _ = s.setResult("a", "critical", "first", noon, 0)
			_, _ = s.setResult("a", "critical", "new", noon, time.Minute)
			has.services["w"].Port = 1
		}, want: []string{"service 'w'+a by token", "then check 'own' by own-token"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := registered(t)
			has := inSyncWith(s)
			tt.before(s, &has)
			if got := describe(s.planSync(has, noon)); !slices.Equal(got, tt.want) {
				t.Errorf("writes %q, want %q", got, tt.want)
			}
		})
	}
}

func TestPlanRecognisesTheNode(t *testing.T) {
	s := newStateWith(t)
	withoutID, another := testNode(), testNode()
	withoutID.ID, another.ID = "", "another"
	for name, tt := range map[string]struct {
		has  *wire.Node
		want bool
	}{
		"missing":    {nil, false},
		"itself":     {testNode(), false},
		"without_id": {withoutID, false},
		"another":    {another, true},
	} {
		if got := s.planSync(remoteState{node: tt.has}, noon).nameTaken; got != tt.want {
			t.Errorf("%s: nameTaken is %t, want %t", name, got, tt.want)
		}
	}
}

func TestDeregisteredTokens(t *testing.T) {
	svc := web("w", ttlCheck("a", ""))
	svc.Token = "token"
	s := newStateWith(t, svc)
	has := inSyncWith(s)
	if err := s.do(&messages.DeregisterService{ID: "w"}); err != nil {
		t.Fatal(err)
	}
	s.applyRemote(has)
	p := s.planSync(has, noon)
	if len(p.others) != 1 || p.others[0].deregister.Token != "token" || p.others[0].deregister.ServiceID != "w" {
		t.Errorf("writes %q", describe(p))
	}
	s.markSynced(p.others[0])
	s.applyRemote(remoteState{node: s.node})
	if len(s.deregistered) != 0 {
		t.Errorf("old tokens are left: %v", s.deregistered)
	}
}

func TestOutputDue(t *testing.T) {
	s := newStateWith(t, registerTTLCheck("", "c"))
	has := inSyncWith(s)
	_, _ = s.setResult("c", "critical", "first", noon, 0)
	_, _ = s.setResult("c", "critical", "new", noon, time.Minute)
	due := noon.Add(time.Minute)
	if at, ok := s.nextOutputDue(noon); !ok || !at.Equal(due) {
		t.Errorf("nextOutputDue is %s, %t", at, ok)
	}

	p := s.planSync(has, due)
	_, _ = s.setResult("c", "critical", "newer", due, time.Minute)
	s.markSynced(p.others[0])
	if s.checks["c"].outputDue.IsZero() {
		t.Error("an output that has changed during the write counts as written")
	}
	p = s.planSync(has, due)
	s.markSynced(p.others[0])
	if !s.checks["c"].outputDue.IsZero() {
		t.Error("a written output is still due")
	}

	_, _ = s.setResult("c", "critical", "back", due, time.Minute)
	has.check("c").Output = "back"
	s.applyRemote(has)
	if !s.checks["c"].outputDue.IsZero() {
		t.Error("an output that the catalog has is still due")
	}
	if _, ok := s.nextOutputDue(due); ok {
		t.Error("an output is due, want none")
	}
}

// TestHoldStatus starts an agent again whose checks were passing. They have no result yet, which is no news for the catalog.
func TestHoldStatus(t *testing.T) {
	probed := &messages.RegisterCheck{CheckDefinition: messages.CheckDefinition{
		Check: &wire.HealthCheck{CheckID: "p", Name: "p"}, Run: &wire.CheckType{TCP: "127.0.0.1:1", Interval: time.Second},
	}}
	s := newStateWith(t, probed, registerTTLCheck("", "ttl"))
	has := inSyncWith(s)
	has.check("p").Status, has.check("p").Output = "passing", "connected"
	has.check("ttl").Status = "passing"
	s.holdStatus(noon)
	s.applyRemote(has)
	writes := func(at time.Time) string { return strings.Join(describe(s.planSync(has, at)), ", ") }
	if got := writes(noon); !strings.Contains(got, "'ttl'") || strings.Contains(got, "'p'") {
		t.Errorf("at the start it writes %s, want the TTL check alone", got)
	}
	if urgency, err := s.setResult("p", "critical", "what it follows is critical", noon, 0); urgency != syncLater || err != nil {
		t.Errorf("a critical result has the urgency %d, %v", urgency, err)
	}
	due := map[recordKey]bool{{kindCheck, "p"}: true}
	if got := describe(s.planChanges(due, noon)); len(got) > 0 {
		t.Errorf("after a critical result it writes %s", got)
	}
	later, ok := s.nextOutputDue(noon)
	if !ok || !strings.Contains(writes(later), "'p'") {
		t.Errorf("when its time is over, at %s, it writes %s", later, writes(later))
	}
	if urgency, _ := s.setResult("p", "passing", "connected", noon, time.Minute); urgency != syncNow {
		t.Errorf("a passing result has the urgency %d", urgency)
	}
	if urgency, _ := s.setResult("p", "critical", "refused", noon, time.Minute); urgency != syncNow || len(describe(s.planChanges(due, noon))) != 1 {
		t.Error("a check that fails after it has passed is not written at once")
	}

	has.checks = nil
	s.holdStatus(noon)
	if got := writes(noon); !strings.Contains(got, "'p'") {
		t.Errorf("a check that the catalog does not have is not written: %s", got)
	}
}

func TestNewRemoteState(t *testing.T) {
	node := &wire.NodeServices{Node: &wire.Node{Node: "N1"}, Services: map[string]*wire.NodeService{"w": {}}}
	checks := wire.HealthChecks{{CheckID: "c"}}
	if r := newRemoteState("n1", node, checks); r.node == nil || len(r.services) != 1 || len(r.checks) != 1 {
		t.Errorf("answer about the node: %+v", r)
	}
	for name, other := range map[string]*wire.NodeServices{"none": nil, "empty": {}, "another": {Node: &wire.Node{Node: "n12"}}} {
		if r := newRemoteState("n1", other, checks); r.node != nil || r.services != nil || r.checks != nil {
			t.Errorf("%s: %+v", name, r)
		}
	}
}

func TestSyncIntervalFor(t *testing.T) {
	for members, want := range map[int]time.Duration{
		0: time.Minute, 1: time.Minute, 128: time.Minute, 129: 2 * time.Minute, 256: 2 * time.Minute,
		257: 3 * time.Minute, 1024: 4 * time.Minute, 5000: 7 * time.Minute,
	} {
		if got := syncIntervalFor(members); got != want {
			t.Errorf("%d members: every %s, want %s", members, got, want)
		}
	}
}

func TestRetryDelay(t *testing.T) {
	var got []time.Duration
	for failures := 1; failures < 8; failures++ {
		got = append(got, retryDelay(failures)/time.Second)
	}
	if want := []time.Duration{1, 2, 4, 8, 15, 15, 15}; !slices.Equal(got, want) {
		t.Errorf("retry delays %v s, want %v", got, want)
	}
}

func TestJitter(t *testing.T) {
	if lo, hi := addJitter(time.Minute, 0), addJitter(time.Minute, 1); lo != time.Minute || hi != 75*time.Second {
		t.Errorf("a minute with jitter is %s to %s", lo, hi)
	}
	if lo, hi := outputDelay(5*time.Minute, 0), outputDelay(5*time.Minute, 1); lo != 150*time.Second || hi != 5*time.Minute {
		t.Errorf("an output is delayed by %s to %s", lo, hi)
	}
	if got := outputDelay(0, 0.5); got != 0 {
		t.Errorf("the delay is %s, want none", got)
	}
}
