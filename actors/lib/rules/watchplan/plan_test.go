package watchplan

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/consul/api/watch"
)

func TestParse(t *testing.T) {
	for name, c := range map[string]struct {
		params map[string]any
		err    string
	}{
		"plain":          {map[string]any{"type": "key", "key": "k"}, ""},
		"not_critical":   {map[string]any{"type": "service", "service": "web", "notcritical": true}, ""},
		"on_critical":    {map[string]any{"type": "checks", "oncritical": true}, ""},
		"off":            {map[string]any{"type": "nodes", "oncritical": false, "notcritical": false}, ""},
		"no_boolean":     {map[string]any{"type": "checks", "oncritical": "yes"}, "Expecting oncritical to be a boolean"},
		"other_type":     {map[string]any{"type": "checks", "notcritical": true}, "only to service watches"},
		"without_checks": {map[string]any{"type": "key", "key": "k", "oncritical": true}, "only to service and checks watches"},
		"never":          {map[string]any{"type": "service", "service": "web", "oncritical": true, "passingonly": true}, "cannot be used"},
		"status":         {map[string]any{"type": "status", "for": "0s", "datacenter": "dc2", "token": "t"}, ""},
		"status_unit":    {map[string]any{"type": "status", "for": 60}, `"for" must be a duration`},
		"status_past":    {map[string]any{"type": "status", "for": "-1s"}, `"for" must be a duration`},
		"status_filter":  {map[string]any{"type": "status", "service": "web"}, "Invalid parameters: [service]"},
		"unknown":        {map[string]any{"type": "checks", "critical": true}, "critical"},
	} {
		plan, err := Parse(maps.Clone(c.params))
		if (err != nil) != (c.err != "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: error %v, want %q", name, err, c.err)
		}
		if (plan != nil) != (err == nil) {
			t.Errorf("%s: the plan is %v", name, plan)
		}
	}
}

// instance returns the instance of a service on a node with one check.
func instance(node, status string) *api.ServiceEntry {
	return &api.ServiceEntry{Node: &api.Node{Node: node}, Service: &api.AgentService{ID: "web"}, Checks: api.HealthChecks{check(node, status)}}
}

func check(node, status string) *api.HealthCheck {
	return &api.HealthCheck{Node: node, CheckID: "c", Status: status}
}

func TestOnCritical(t *testing.T) {
	steps := []struct{ a, b, want string }{
		{"passing", "critical", "b"}, // at the start
		{"critical", "critical", "a"},
		{"critical", "critical", ""}, // new output
		{"passing", "warning", ""},
		{"passing", "passing", ""},
		{"critical", "critical", "a b"},
	}
	for kind, result := range map[string]func(a, b string) any{
		"checks":  func(a, b string) any { return []*api.HealthCheck{check("a", a), check("b", b)} },
		"service": func(a, b string) any { return []*api.ServiceEntry{instance("a", a), instance("b", b)} },
	} {
		plan, err := Parse(map[string]any{"type": kind, "service": "web", "oncritical": true})
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		plan.Handle(func(_ uint64, result any) {
			switch turned := result.(type) {
			case []*api.HealthCheck:
				for _, c := range turned {
					got = append(got, c.Node)
				}
			case []*api.ServiceEntry:
				for _, e := range turned {
					got = append(got, e.Node.Node)
				}
			}
		})
		for i, s := range steps {
			got = nil
			plan.Handler(uint64(i), result(s.a, s.b))
			if text := strings.Join(got, " "); text != s.want {
				t.Errorf("%s, step %d: the handler has %q, want %q", kind, i, text, s.want)
			}
		}
	}
}

func TestNotCritical(t *testing.T) {
	all := []*api.ServiceEntry{instance("a", "critical"), instance("b", "warning"), instance("c", "passing")}
	next := func(*watch.Plan) (watch.BlockingParamVal, any, error) { return watch.WaitIndexVal(7), all, nil }
	index, result, err := withoutCritical(next)(nil)
	var nodes []string
	for _, e := range result.([]*api.ServiceEntry) {
		nodes = append(nodes, e.Node.Node)
	}
	if got := fmt.Sprint(index, nodes, err); got != "7 [b c] <nil>" {
		t.Errorf("got %s", got)
	}
}
