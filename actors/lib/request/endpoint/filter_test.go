package endpoint

import (
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages/wire"
)

func TestFilter(t *testing.T) {
	type unusual struct { // fields of types that the catalog does not have
		Float  float64
		Uint   uint8
		Bools  []bool
		ByInt  map[int]string
		hidden string //nolint:unused // a selector must not find it
	}
	web := &wire.NodeService{
		ID: "w1", Service: "web", Tags: []string{"v1", "blue"}, Port: 80, EnableTagOverride: true,
		Meta: map[string]string{"os": "linux", "empty": "", "path": "/api/v1", "rel": "api/v1", "quoted": "/a`b"}, Weights: &wire.Weights{Passing: 3},
		TaggedAddresses: map[string]wire.ServiceAddress{"lan": {Address: "10.0.0.1", Port: 8080}},
	}
	node := wire.CheckServiceNode{Node: &wire.Node{Node: "n1"}, Service: web, Checks: wire.HealthChecks{{Status: "passing"}, {Status: "warning"}}}
	other := unusual{Float: 1.5, Uint: 7, Bools: []bool{false}}
	tests := []struct {
		expr  string
		value any
		want  bool
		err   string // part of the error
	}{
		{expr: `Service == web`, value: web, want: true},
		{expr: `Service == "web"`, value: web, want: true},
		{expr: `Service != web`, value: web},
		{expr: `Service == Web`, value: web},
		{expr: `Port == 80`, value: web, want: true},
		{expr: `Port != 80`, value: web},
		{expr: `Port == http`, value: web, err: `Failed to coerce value "http" for selector "Port"`},
		{expr: `EnableTagOverride == true`, value: web, want: true},
		{expr: `EnableTagOverride == maybe`, value: web, err: `Failed to coerce value "maybe"`},
		{expr: `v1 in Tags`, value: web, want: true},
		{expr: `Tags contains blue`, value: web, want: true},
		{expr: `v9 not in Tags`, value: web, want: true},
		{expr: `Tags is empty`, value: web},
		{expr: `Tags is not empty`, value: web, want: true},
		{expr: `Tags == v1`, value: web, err: `Invalid match operator "Equal" for selector "Tags"`},
		{expr: `Meta.os == linux`, value: web, want: true},
		{expr: `Meta["os"] == linux`, value: web, want: true},
		{expr: `os in Meta`, value: web, want: true},
		{expr: `arch in Meta`, value: web},
		{expr: `Meta.arch == x`, value: web},
		{expr: `Meta.arch != x`, value: web, want: true},
		{expr: `Meta.arch is empty`, value: web, want: true},
		{expr: `Meta.empty is empty`, value: web, want: true},
		{expr: `Meta is not empty`, value: web, want: true},
		{expr: `Service matches "^w.b$"`, value: web, want: true},
		{expr: `Service not matches "^x"`, value: web, want: true},
		{expr: `Service matches "("`, value: web, err: "error parsing regexp"},
		{expr: `Port matches "8"`, value: web, err: `Invalid match operator "Matches" for selector "Port"`},
		{expr: `Port is empty`, value: web, err: `Invalid match operator "Is Empty" for selector "Port"`},
		{expr: `eb in Service`, value: web, want: true},
		{expr: `80 in Port`, value: web, err: `Invalid match operator "In" for selector "Port"`},
		{expr: `Weights.Passing == 3`, value: web, want: true},
		{expr: `TaggedAddresses.lan.Port == 8080`, value: web, want: true},
		{expr: `TaggedAddresses.wan.Port == 8080`, value: web},
		{expr: `not Service == web`, value: web},
		{expr: `Service == web and Port == 81`, value: web},
		{expr: `Service == db or (Port == 80 and v1 in Tags)`, value: web, want: true},
		{expr: `Meta.path == "/api/v1"`, value: web, want: true},
		{expr: `Meta.path != "/api/v1"`, value: web},
		{expr: `Meta.rel == "/api/v1"`, value: web},
		{expr: `Meta.rel == "api/v1"`, value: web, want: true},
		{expr: `Meta.rel == api/v1`, value: web, want: true},
		{expr: "Meta.path == `/api/v1`", value: web, want: true},
		{expr: "Meta.quoted == \"/a`b\"", value: web, want: true},
		{expr: `Meta.quoted == "\x2fa\x60b"`, value: web, want: true},
		{expr: `Meta.path matches "/v1"`, value: web, want: true},
		{expr: `Meta.path matches "/v2"`, value: web},
		{expr: `Meta.path contains "/api"`, value: web, want: true},
		{expr: `"/api" in Meta.rel`, value: web},
		{expr: `"/v1" in Tags`, value: web},
		{expr: `"/v1" not in Tags`, value: web, want: true},
		{expr: `"/Meta/os" == "linux"`, value: web, want: true}, // a JSON pointer, which Consul does not have
		{expr: `"v1" in "/Tags"`, value: web, want: true},
		{expr: `"/Meta/path" == "/api/v1"`, value: web, want: true},
		{expr: `or in Tags or not in Tags or and in Tags`, value: web},
		{expr: `not not in Tags`, value: web, want: true},
		{expr: strings.Repeat("(", 99) + "Port == 80" + strings.Repeat(")", 99), value: web, want: true},
		{expr: strings.Repeat("not (", 50) + "Port == 80" + strings.Repeat(")", 50), value: web, err: "1:251 (250): the expression nests deeper than 100 levels"},
		{expr: strings.Repeat("not (", 49) + "Port == 80" + strings.Repeat(")", 49), value: web},
		{expr: `(Port == 80`, value: web, err: `1:1 (0): rule "grouping": Unmatched parentheses`},
		{expr: `Port == 80)`, value: web, err: `1:11 (10): no match found, expected: "and", "or" or the end`},
		{expr: "Port == 80 and\nService == web-1", value: web, err: `2:15 (29): no match found, expected: "and", "or" or the end of the expression. A value`},
		{expr: "Port == 80 and\n (Service = web)", value: web, err: `2:11 (25): no match found, expected: "!="`},
		{expr: `Nope == 1`, value: web, err: `Selector "Nope" is not valid`},
		{expr: `Proxy.Config.x == 1`, value: web, err: `Selector "Proxy.Config.x" is not valid`},
		{expr: `CreateIndex == 1`, value: web, err: `Selector "CreateIndex" is not valid`},
		{expr: `Service.x == 1`, value: web, err: `Selector "Service.x" is not valid`},
		{expr: `Checks.Status == warning`, value: node, want: true},
		{expr: `Checks.Status == critical`, value: node},
		{expr: `Checks.Status != passing`, value: node, want: true},
		{expr: `Service.Meta.os == linux and Node.Node == n1`, value: node, want: true},
		{expr: `Service.Service == web`, value: wire.CheckServiceNode{}},
		{expr: `Service.Service != web`, value: wire.CheckServiceNode{}, want: true},
		{expr: `Checks.Status == warning`, value: wire.CheckServiceNode{}},
		{expr: `Float == 1.5`, value: other, want: true},
		{expr: `Float == x`, value: other, err: "Failed to coerce"},
		{expr: `Uint == 7`, value: other, want: true},
		{expr: `Uint == 256`, value: other, err: "Failed to coerce"},
		{expr: `false in Bools`, value: other, want: true},
		{expr: `x in Bools`, value: other, err: "Failed to coerce"},
		{expr: `ByInt.x == 1`, value: other, err: `Selector "ByInt.x" is not valid`},
		{expr: `x in ByInt`, value: other, err: "Invalid match operator"},
		{expr: `hidden == x`, value: other, err: `Selector "hidden" is not valid`},
		{expr: `any Tags as x { x == v1 }`, value: web, err: "any and all are not supported"},
		{expr: `Service matches "` + strings.Repeat("x{999}", 9) + `" or Service == web`, value: web, err: "the regular expressions have 8991 instructions, the limit is 8192"},
		{expr: `bad(`, value: web, err: "no match found"},
		{expr: strings.Repeat("x", MaxFilterLength+1), value: web, err: "the expression has 8193 bytes, the limit is 8192"},
	}
	for _, tt := range tests {
		t.Run(strings.ReplaceAll(tt.expr[:min(len(tt.expr), 40)], " ", "_"), func(t *testing.T) {
			var got bool
			var err error
			switch v := tt.value.(type) {
			case *wire.NodeService:
				got, err = matches(tt.expr, v)
			case wire.CheckServiceNode:
				got, err = matches(tt.expr, v)
			case unusual:
				got, err = matches(tt.expr, v)
			}
			if tt.err != "" {
				if err == nil || !strings.HasPrefix(err.Error(), "Failed to create boolean expression evaluator: ") || !strings.Contains(err.Error(), tt.err) {
					t.Errorf("err = %v, want %q", err, tt.err)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			equal(t, "match", got, tt.want)
		})
	}
}

func matches[T any](expr string, v T) (bool, error) {
	f, err := CompileFilter[T](nil, expr)
	if err != nil {
		return false, err
	}
	return f.Match(v), f.Err()
}

func TestNoFilterMatchesAll(t *testing.T) {
	got, err := matches("", 1)
	if err != nil || !got {
		t.Errorf("%v, %v", got, err)
	}
}

// TestHostileFilters checks that costly expressions are either evaluated correctly or rejected by a limit.
func TestHostileFilters(t *testing.T) {
	const tooDeep = "nests deeper than 100 levels"
	for name, tt := range map[string]struct{ expr, err string }{
		"only parentheses":   {strings.Repeat("(", MaxFilterLength), tooDeep},
		"only negations":     {strings.Repeat("not ", MaxFilterLength/4), tooDeep},
		"deep parentheses":   {strings.Repeat("(", 2000) + "Service==web" + strings.Repeat(")", 2000), tooDeep},
		"deep conjunction":   {strings.Repeat("Service==web and (", 400) + "Service==web" + strings.Repeat(")", 400), tooDeep},
		"too long":           {strings.Repeat("Service==web or ", 600) + "Service==web", "the limit is 8192"},
		"long pattern":       {`Service matches "` + strings.Repeat("x{1000}", 1000) + `"`, "instructions, the limit is"},
		"long disjunction":   {strings.Repeat("Service==api or ", 400) + "Service==web", ""},
		"nested repetitions": {`Service matches "^` + strings.Repeat("(w*)*", 1000) + `eb$"`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			for service, want := range map[string]bool{"web": tt.err == "", "db": false} {
				got, err := matches(tt.expr, &wire.NodeService{Service: service})
				if got != want || (err == nil) != (tt.err == "") || err != nil && !strings.Contains(err.Error(), tt.err) {
					t.Errorf("%s: got %t, %.200v; want %t, %q", service, got, err, want, tt.err)
				}
			}
		})
	}
}

// FuzzFilter compiles and evaluates any expression that a client may send. The result must be
// the same the second time, and the opposite for the negated expression. The memory that it
// takes is limited by the limits on length and steps.
func FuzzFilter(f *testing.F) {
	for _, expr := range []string{
		`Service == web and ("v1" in Tags or Meta.os != linux) and not Weights.Passing is nil`,
		`Checks.Status matches "^(a|b)*$"`, `Service.Port != 1 or "x" not in Service.Tags`, "Node.Meta[\"a b\"] == `c` and Node.Meta is not empty",
		`Service.TaggedAddresses.lan.Address contains "1"`, `any Checks as c { c.Status == "x" }`, `Service.Proxy.Config.a == 1`, `Node.ID matches "(x{1000}){9}"`,
	} {
		f.Add(expr)
	}
	node := wire.CheckServiceNode{Node: &wire.Node{}, Service: &wire.NodeService{Tags: []string{"x"}}, Checks: wire.HealthChecks{{}, nil}}
	f.Fuzz(func(t *testing.T, expr string) {
		var match bool
		var err error
		if n := actortest.Allocated(func() { match, err = matches(expr, node) }); n > 128<<20+10_000*uint64(len(expr)) {
			t.Errorf("%q allocates %d bytes", expr, n)
		}
		if err != nil && !strings.HasPrefix(err.Error(), "Failed to create boolean expression evaluator: ") {
			t.Errorf("%q: %v", expr, err)
		}
		if again, errAgain := matches(expr, node); again != match || (err == nil) != (errAgain == nil) {
			t.Errorf("%q returns %t, %v, and then %t, %v", expr, match, err, again, errAgain)
		}
		if negated, errNot := matches("not ("+expr+")", node); err == nil && errNot == nil && negated == match {
			t.Errorf("%q returns %t, and so does its negation", expr, match)
		}
		_, _ = matches(expr, node.Service)
	})
}
