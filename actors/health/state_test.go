package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ordered/orderedtest"
	"github.com/actor-consul/consul/messages/wire"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// TestDebouncer adds results, written as p, w and c, and notes the status of the check
// after each. A dot means that the status was kept.
func TestDebouncer(t *testing.T) {
	for name, tt := range map[string]struct {
		run           wire.CheckType
		results, want string
	}{
		"no_thresholds":                 {wire.CheckType{}, "pcwpc", "pcwpc"},
		"first_result_counts":           {wire.CheckType{SuccessBeforePassing: 3, FailuresBeforeCritical: 3}, "p", "p"},
		"first_failure_counts":          {wire.CheckType{SuccessBeforePassing: 3, FailuresBeforeCritical: 3}, "c", "c"},
		"passes_after_3":                {wire.CheckType{SuccessBeforePassing: 3}, "cpppp", "c..pp"},
		"warnings_pass_too":             {wire.CheckType{SuccessBeforePassing: 2}, "cwpw", "c.pw"},
		"passes_start_over":             {wire.CheckType{SuccessBeforePassing: 2}, "cpcpp", "c.c.p"},
		"critical_after_3":              {wire.CheckType{FailuresBeforeCritical: 3}, "pccc", "p..c"},
		"failures_start_over":           {wire.CheckType{FailuresBeforeCritical: 2}, "pcpcc", "p.p.c"},
		"warns_before":                  {wire.CheckType{FailuresBeforeCritical: 3, FailuresBeforeWarning: 1}, "pcccc", "pwwcc"},
		"warns_in_between":              {wire.CheckType{FailuresBeforeCritical: 4, FailuresBeforeWarning: 2}, "pccccp", "p.wwcp"},
		"single_results_change_nothing": {wire.CheckType{SuccessBeforePassing: 2, FailuresBeforeCritical: 2}, "ppcpccppcc", "pp...c.p.c"},
	} {
		t.Run(name, func(t *testing.T) {
			words := map[rune]string{'p': wire.HealthPassing, 'w': wire.HealthWarning, 'c': wire.HealthCritical}
			d := newDebouncer(&tt.run)
			var got strings.Builder
			for _, r := range tt.results {
				if now, counts := d.add(words[r]); counts {
					got.WriteByte(now[0])
				} else {
					got.WriteByte('.')
				}
			}
			if got.String() != tt.want {
				t.Errorf("%s gives %s, want %s", tt.results, &got, tt.want)
			}
		})
	}
}

func TestCompareRunners(t *testing.T) {
	a, same, other := &wire.CheckType{TTL: 1}, &wire.CheckType{TTL: 1}, &wire.CheckType{TTL: 2}
	for name, tt := range map[string]struct {
		have, want                map[string]*wire.CheckType
		stop, start, reregistered string
	}{
		"nothing":          {nil, nil, "", "", ""},
		"added":            {nil, map[string]*wire.CheckType{"x": a, "y": a}, "", "x y", ""},
		"removed":          {map[string]*wire.CheckType{"x": a, "y": a}, map[string]*wire.CheckType{"y": a}, "x", "", ""},
		"unchanged":        {map[string]*wire.CheckType{"x": a}, map[string]*wire.CheckType{"x": a}, "", "", ""},
		"registered_again": {map[string]*wire.CheckType{"x": a}, map[string]*wire.CheckType{"x": same}, "", "", "x"},
		"changed":          {map[string]*wire.CheckType{"x": a}, map[string]*wire.CheckType{"x": other}, "x", "x", ""},
	} {
		t.Run(name, func(t *testing.T) {
			got := compareRunners(tt.have, tt.want)
			if s := fmt.Sprint(strings.Join(got.stop, " "), "|", strings.Join(got.start, " "), "|", strings.Join(got.reregistered, " ")); s != tt.stop+"|"+tt.start+"|"+tt.reregistered {
				t.Errorf("changes %s, want %s|%s|%s", s, tt.stop, tt.start, tt.reregistered)
			}
		})
	}
}

func TestOverdueServices(t *testing.T) {
	after := func(d time.Duration) *wire.CheckType { return &wire.CheckType{DeregisterCriticalServiceAfter: d} }
	view := func(status string) *messages.LocalView {
		v := &messages.LocalView{}
		for id, c := range map[string]struct {
			service string
			run     *wire.CheckType
		}{
			"soon": {"a", after(time.Second)}, "late": {"a", after(time.Hour)}, "never": {"b", after(0)},
			"node": {"", after(time.Second)}, "ten": {"c", after(10 * time.Minute)}, "maintenance": {"d", nil},
		} {
			v.Checks.Set(id, &wire.HealthCheck{CheckID: id, ServiceID: c.service, Status: status})
			if c.run != nil {
				v.Runs.Set(id, c.run)
			}
		}
		return v
	}
	since := criticalTimes{}
	update := func(v *messages.LocalView, at time.Time) {
		for id := range view(wire.HealthCritical).Checks.All() {
			since.update(v, id, at)
		}
	}
	update(view(wire.HealthCritical), noon)
	for _, tt := range []struct {
		after time.Duration
		want  []string
	}{
		{time.Minute, nil}, // not longer than the minimum
		{61 * time.Second, []string{"a"}},
		{10*time.Minute + 1, []string{"a", "c"}},
		{2 * time.Hour, []string{"a", "c"}},
	} {
		update(view(wire.HealthCritical), noon.Add(tt.after)) // which does not change the times
		var got []string
		for _, r := range overdueServices(view(wire.HealthCritical), since, noon.Add(tt.after)) {
			got = append(got, r.service)
		}
		if slices.Sort(got); !slices.Equal(got, tt.want) {
			t.Errorf("after %v %q are overdue, want %q", tt.after, got, tt.want)
		}
	}
	update(view(wire.HealthPassing), noon.Add(time.Hour))
	if len(since) != 0 {
		t.Errorf("a passing check is critical since %v", since)
	}
	update(view(wire.HealthCritical), noon)
	update(&messages.LocalView{}, noon)
	if len(since) != 0 {
		t.Error("a deregistered check is still critical")
	}
}

func TestRestartBackoff(t *testing.T) {
	f, at := restartBackoff{}, noon
	var got []time.Duration
	for range 9 {
		f.started(at)
		wait := f.failed(at, 1)
		got = append(got, wait)
		at = at.Add(wait)
	}
	want := []time.Duration{1, 2, 4, 8, 16, 32, 60, 60, 60}
	for i := range want {
		want[i] *= time.Second
	}
	if !slices.Equal(got, want) {
		t.Errorf("delays %v, want %v", got, want)
	}
	f.started(at)
	if wait := f.failed(at.Add(stableAfter), 0); wait != minRestartDelay/2 {
		t.Errorf("after a stable time the delay is %v", wait)
	}
}

func TestTimeout(t *testing.T) {
	for name, tt := range map[string]struct {
		run  wire.CheckType
		want time.Duration
	}{
		"configured": {wire.CheckType{HTTP: "x", Timeout: time.Second}, time.Second},
		"script":     {wire.CheckType{ScriptArgs: []string{"x"}}, 30 * time.Second},
		"http":       {wire.CheckType{HTTP: "x"}, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			if got := definition.ProbeTimeout(&tt.run); got != tt.want {
				t.Errorf("the timeout is %v, want %v", got, tt.want)
			}
		})
	}
}

func TestOutputs(t *testing.T) {
	for got, want := range map[string]string{
		truncate("short", 5):               "short",
		truncate("longer", 4):              "long ... (captured 4 of 6 bytes)",
		expiredOutput(""):                  "TTL expired",
		expiredOutput("ok"):                "TTL expired (last output before timeout follows): ok",
		expiredOutput(expiredOutput("ok")): "TTL expired (last output before timeout follows): ok",
		timeoutOutput(time.Second, ""):     "Timed out (1s) running check",
		timeoutOutput(time.Second, "so"):   "Timed out (1s) running check\n\nso",
		firstLine("one\ntwo"):              "one",
	} {
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	if n := len(firstLine(strings.Repeat("x", 1000))); n != 200 {
		t.Errorf("the first line has %d bytes", n)
	}
}

func TestResumedDeadline(t *testing.T) {
	for name, tt := range map[string]struct {
		expires, ttl, want time.Duration
	}{
		"still_running":      {4 * time.Second, 10 * time.Second, 4 * time.Second},
		"expired":            {-time.Second, 10 * time.Second, -time.Second},
		"clock_was_set_back": {time.Hour, 10 * time.Second, 10 * time.Second},
		"ttl_is_shorter_now": {9 * time.Second, 5 * time.Second, 5 * time.Second},
		"just_reported":      {10 * time.Second, 10 * time.Second, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			if got := resumedDeadline(noon.Add(tt.expires), noon, tt.ttl).Sub(noon); got != tt.want {
				t.Errorf("%v left, want %v", got, tt.want)
			}
		})
	}
}

func TestAliasResult(t *testing.T) {
	check := func(id, status string) *wire.HealthCheck {
		return &wire.HealthCheck{CheckID: id, Name: "check " + id, Status: status, Output: "hm"}
	}
	for name, tt := range map[string]struct {
		checks []*wire.HealthCheck
		there  bool
		want   result
	}{
		"no_checks":  {nil, true, result{"passing", "No checks found."}},
		"no_service": {[]*wire.HealthCheck{check("a", "critical")}, false, result{"critical", "Service web could not be found on node "}},
		"passing":    {[]*wire.HealthCheck{check("a", "passing")}, true, result{"passing", "All checks passing."}},
		"warning":    {[]*wire.HealthCheck{check("a", "warning"), check("b", "passing")}, true, result{"warning", `Aliased check "check a" failing: hm`}},
		"critical":   {[]*wire.HealthCheck{check("a", "warning"), check("b", "critical")}, true, result{"critical", `Aliased check "check b" failing: hm`}},
	} {
		t.Run(name, func(t *testing.T) {
			if got := aliasResult(&wire.CheckType{AliasService: "web"}, tt.checks, tt.there); got != tt.want {
				t.Errorf("result %+v, want %+v", got, tt.want)
			}
		})
	}
}

// TestLocalAliasResult evaluates aliases of services of this agent. All of them are
// critical at first, and none may stay critical because of another alias.
func TestLocalAliasResult(t *testing.T) {
	type check struct{ id, service, status, node, alias string } // alias and node are set for alias checks only
	fails := result{"critical", `Aliased check "bad" failing: hm`}
	passes, nothing := result{"passing", "All checks passing."}, result{"passing", "No checks found."}
	for name, tt := range map[string]struct {
		checks []check
		want   result
	}{
		"service":                         {[]check{{id: "bad", service: "web", status: "critical"}, {id: "own", alias: "web", service: "a"}}, fails},
		"node_counts":                     {[]check{{id: "bad", status: "critical"}, {id: "own", alias: "web", service: "a"}}, fails},
		"other_services_do_not_count":     {[]check{{id: "bad", service: "db", status: "critical"}, {id: "own", alias: "web", service: "a"}}, nothing},
		"service_not_registered":          {[]check{{id: "own", alias: "gone", service: "a"}}, result{"critical", "Service gone could not be found on node "}},
		"own_node":                        {[]check{{id: "fine", status: "passing"}, {id: "own", node: "N1"}}, passes},
		"own_node_without_checks":         {[]check{{id: "own", node: "n1"}}, nothing},
		"own_node_fails":                  {[]check{{id: "bad", status: "critical"}, {id: "own", node: "n1"}}, fails},
		"own_node_twice":                  {[]check{{id: "own", node: "n1"}, {id: "other", node: "n1"}}, nothing},
		"own_by_name":                     {[]check{{id: "bad", service: "web", status: "critical"}, {id: "own", node: "n1", alias: "web"}}, fails},
		"same_service":                    {[]check{{id: "fine", service: "web", status: "passing"}, {id: "own", alias: "web"}, {id: "other", alias: "web"}}, passes},
		"each_other":                      {[]check{{id: "own", service: "a", alias: "b"}, {id: "other", service: "b", alias: "a"}, {id: "fine", service: "a", status: "passing"}}, passes},
		"each_other_bad":                  {[]check{{id: "own", service: "a", alias: "b"}, {id: "other", service: "b", alias: "a"}, {id: "bad", service: "a", status: "critical"}}, fails},
		"cycle":                           {[]check{{id: "own", service: "a", alias: "b"}, {id: "y", service: "b", alias: "web"}, {id: "z", service: "web", alias: "a"}}, nothing},
		"itself":                          {[]check{{id: "own", service: "a", alias: "a"}}, nothing},
		"through_others":                  {[]check{{id: "own", service: "a", alias: "b"}, {id: "y", service: "b", alias: "web"}, {id: "bad", service: "web", status: "critical"}}, fails},
		"through_a_node":                  {[]check{{id: "own", service: "a", alias: "b"}, {id: "y", alias: "web"}, {id: "bad", service: "web", status: "critical"}}, fails},
		"through_an_unregistered_service": {[]check{{id: "own", service: "a", alias: "b"}, {id: "bad", service: "b", alias: "gone"}}, fails},
		"through_another_node":            {[]check{{id: "own", service: "a", alias: "b"}, {id: "bad", service: "b", node: "n2", alias: "web"}}, fails},
	} {
		t.Run(name, func(t *testing.T) {
			view := &messages.LocalView{Services: orderedtest.Of(map[string]*wire.NodeService{"a": {}, "b": {}, "web": {}})}
			for _, c := range tt.checks {
				view.Checks.Set(c.id, &wire.HealthCheck{CheckID: c.id, Name: c.id, ServiceID: c.service, Status: c.status, Output: "hm"})
				if c.alias != "" || c.node != "" {
					view.Checks.Get(c.id).Status = "critical"
					view.Runs.Set(c.id, &wire.CheckType{AliasNode: c.node, AliasService: c.alias})
				}
			}
			indexChecks(view)
			if got := localAliasResult(view.Runs.Get("own"), view, "n1", func(c *wire.HealthCheck) *wire.HealthCheck { return c }); got != tt.want {
				t.Errorf("result %+v, want %+v", got, tt.want)
			}
		})
	}
}

func TestNodeAliasResult(t *testing.T) {
	n := NodeChecks{
		Known: true, Services: map[string]*wire.NodeService{"web": {}},
		Checks: wire.HealthChecks{
			{Node: "N2", CheckID: "own", Name: "x", Status: "critical", Output: "o"},
			{Node: "other", CheckID: "y", Status: "critical"},
		},
	}
	proof := wire.HealthChecks{{Node: "n2", CheckID: "z", ServiceID: "db", Status: "passing"}, {Node: "n2", CheckID: "y", ServiceID: "web", Status: "critical"}}
	critical := result{"critical", `Aliased check "x" failing: o`}
	for name, tt := range map[string]struct {
		run  wire.CheckType
		node NodeChecks
		want result
	}{
		"node":                       {wire.CheckType{AliasNode: "n2"}, n, critical},
		"service":                    {wire.CheckType{AliasNode: "n2", AliasService: "web"}, n, critical},
		"node_unknown":               {wire.CheckType{AliasNode: "n2"}, NodeChecks{}, result{"critical", "Node n2 could not be found"}},
		"node_without_checks":        {wire.CheckType{AliasNode: "n2"}, NodeChecks{Known: true}, result{"passing", "No checks found."}},
		"service_unknown":            {wire.CheckType{AliasNode: "n2", AliasService: "db"}, NodeChecks{Known: true}, result{"critical", "Service db could not be found on node n2"}},
		"checks_of_other_nodes":      {wire.CheckType{AliasNode: "n3"}, NodeChecks{Known: true, Checks: n.Checks}, result{"passing", "No checks found."}},
		"service_known_by_its_check": {wire.CheckType{AliasNode: "n2", AliasService: "db"}, NodeChecks{Known: true, Checks: proof}, result{"passing", "All checks passing."}},
	} {
		t.Run(name, func(t *testing.T) {
			if got := nodeAliasResult(&tt.run, tt.node); got != tt.want {
				t.Errorf("result %+v, want %+v", got, tt.want)
			}
		})
	}
}

func TestReapRules(t *testing.T) {
	rules := &reapRules{ownGroup: 10, ownRunIDs: "us", running: map[string]bool{"us.1": true}, leftoverSessions: map[int]bool{77: true}, pending: map[int]bool{5: false, 6: false}, killed: map[int]bool{6: true}}
	for name, tt := range map[string]struct {
		orphan process
		want   reapAction
	}{
		"run_has_ended":                     {process{pid: 1, group: 20, runID: "us.2"}, actionKill},
		"run_has_ended_in_our_group":        {process{pid: 1, group: 10, runID: "us.2"}, actionKill},
		"run_goes_on":                       {process{pid: 1, group: 20, runID: "us.1"}, actionIgnore},
		"run_goes_on_in_a_leftover_session": {process{pid: 1, group: 20, session: 77, runID: "us.1"}, actionIgnore},
		"run_of_another_agent":              {process{pid: 1, group: 20, runID: "them.2"}, actionIgnore},
		"no_run_id":                         {process{pid: 1, group: 20}, actionIgnore},
		"no_run_id_in_a_leftover_session":   {process{pid: 1, group: 20, session: 77}, actionKill},
		"zombie":                            {process{pid: 1, group: 20, zombie: true}, actionReap},
		"zombie_in_our_group":               {process{pid: 1, group: 10, zombie: true}, actionIgnore}, // the part of the agent that has started it reaps it
		"killed_in_our_group":               {process{pid: 5, group: 10, zombie: true}, actionReap},
		"env_hidden":                        {process{pid: 1, group: 20, envHidden: true}, actionRecheck},
		"env_hidden_in_our_group":           {process{pid: 1, group: 10, envHidden: true}, actionIgnore},
		"killed":                            {process{pid: 5, group: 20, envHidden: true}, actionRecheck},
		"killed_and_still_readable":         {process{pid: 6, group: 20}, actionRecheck},
		"env_readable_without_a_run_id":     {process{pid: 5, group: 20}, actionIgnore},
		"env_readable_again":                {process{pid: 5, group: 20, runID: "us.2"}, actionKill},
		"pending_in_a_leftover_session":     {process{pid: 5, group: 20, session: 77, envHidden: true}, actionKill},
	} {
		t.Run(name, func(t *testing.T) {
			if got := rules.decide(tt.orphan); got != tt.want {
				t.Errorf("action %d, want %d", got, tt.want)
			}
		})
	}
}

// TestSchedule: a check with a long interval probes soon after its start, and again while its service is starting.
func TestSchedule(t *testing.T) {
	const half = 0.5
	for _, tt := range []struct {
		name     string
		interval time.Duration
		together int
		status   []string
		want     []time.Duration // half of the longest time until the first probe, then the pauses
	}{
		{"healthy", 30 * time.Minute, 1, []string{"passing", "critical"}, []time.Duration{1500 * time.Millisecond, 15 * time.Minute, 30 * time.Minute}},
		{"starting", time.Minute, 1, []string{"critical", "critical", "warning", "passing"}, []time.Duration{1500 * time.Millisecond, 6 * time.Second, 12 * time.Second, 30 * time.Second, time.Minute}},
		{"never healthy", 20 * time.Second, 1, []string{"critical", "critical", "critical", "critical"}, []time.Duration{1500 * time.Millisecond, 6 * time.Second, 12 * time.Second, 10 * time.Second, 20 * time.Second}},
		{"short", time.Second, 1, []string{"passing", "passing"}, []time.Duration{500 * time.Millisecond, time.Second, time.Second}},
		{"many", 30 * time.Minute, 5000, []string{"passing"}, []time.Duration{50 * time.Second, 15 * time.Minute}},
		{"many and short", 10 * time.Second, 5000, []string{"critical", "passing"}, []time.Duration{5 * time.Second, 5 * time.Second, 10 * time.Second}},
	} {
		s := newSchedule(&wire.CheckType{Interval: tt.interval}, tt.together)
		got := []time.Duration{s.first(half)}
		for _, status := range tt.status {
			got = append(got, s.next(status, half))
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
}
