package ui

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/wire"
)

// meshOf returns a mesh with calls such as "a>b b>c".
func meshOf(calls string) *wire.MeshMap {
	m, byName := new(wire.MeshMap), map[string]*wire.MeshService{}
	for call := range strings.FieldsSeq(calls) {
		from, to, _ := strings.Cut(call, ">")
		for _, name := range []string{from, to} {
			if byName[name] == nil {
				byName[name] = &wire.MeshService{Name: name, Instances: 1}
				m.Services = append(m.Services, byName[name])
			}
		}
		byName[from].Calls = append(byName[from].Calls, &wire.MeshCall{To: to, Decision: "allow"})
	}
	return m
}

// measuredCalls returns a minute of traffic for calls such as "a>b". Only the callers' proxies report.
func measuredCalls(calls map[string]telemetry.Counts) telemetry.Summary {
	s := telemetry.Summary{Seconds: 60}
	for call, counts := range calls {
		from, to, _ := strings.Cut(call, ">")
		s.Pairs = append(s.Pairs, telemetry.Pair{Caller: telemetry.Service{Name: from}, Callee: telemetry.Service{Name: to}, Figures: telemetry.Figures{Counts: counts}})
		s.Coverage = append(s.Coverage, telemetry.Coverage{Service: from, Proxies: 1, Reporting: 1})
	}
	return s
}

func mapOf(t *testing.T, m *wire.MeshMap, traffic telemetry.Summary, query string) *mapView {
	t.Helper()
	var view any
	p := page{path: "x", template: "empty", view: func(r *pageRequest) (_ any, err error) {
		if view, err = meshPage(r); err != nil {
			t.Fatal(err)
		}
		return nil, nil
	}}
	api := &fakeAPI{answers: map[string]any{"/v1/internal/ui/mesh": m, "/v1/connect/traffic": traffic}}
	get(newUI(Config{API: api, Datacenter: "dc1"}, []page{p}), "/ui/dc1/x"+query)
	return view.(*mapView)
}

func TestMapStates(t *testing.T) {
	m := meshOf("a>bad a>flaky a>good a>guarded a>idle a>tcp x>y")
	v := mapOf(t, m, measuredCalls(map[string]telemetry.Counts{
		"a>bad": {Requests: 600, Errors: 600}, "a>flaky": {Requests: 600, Errors: 12}, "a>good": {Requests: 6000, Errors: 1},
		"a>guarded": {Requests: 60, Denied: 30}, "a>tcp": {BytesSent: 60_000}, "good>y": {Requests: 6}, "good>gone": {Requests: 6},
	}), "")
	var got []string
	for _, e := range v.Rows {
		got = append(got, fmt.Sprintf("%s>%s %s, %s, %s: %s", e.From.Name, e.To.Name, e.State, e.Load.Rate(), e.Note, e.To.Status()))
	}
	want := []string{
		"a>bad failing, 10 req/s, : critical",
		"a>guarded denied, 1 req/s, 50% denied: passing",
		"a>flaky degraded, 10 req/s, : warning",
		"a>good flowing, 100 req/s, : passing",
		"a>idle idle, no traffic, : passing",
		"a>tcp flowing, 1 kB/s, : passing",
		"good>gone flowing, 0.1 req/s, seen, but not configured: ",
		"good>y flowing, 0.1 req/s, seen, but not configured: passing",
		"x>y unmeasured, not measured, : passing",
	}
	if !slices.Equal(got, want) || len(v.Drawing.Lines) != len(want) || v.Broken != 3 {
		t.Errorf("%d lines, %d broken, and the rows:\n%s", len(v.Drawing.Lines), v.Broken, strings.Join(got, "\n"))
	}
}

func TestMapDoesNotBlameIntention(t *testing.T) {
	m := meshOf("a>b")
	m.Services[0].Calls[0].Decision = "permissions"
	for want, counts := range map[string]telemetry.Counts{
		"flowing, L7 intention": {Requests: 600}, "failing, ": {Requests: 600, Errors: 600}, "degraded, ": {Requests: 600, Errors: 12},
		"failing, also 2% denied": {Requests: 600, Errors: 500, Denied: 12},
	} {
		e := mapOf(t, m, measuredCalls(map[string]telemetry.Counts{"a>b": counts}), "").Rows[0]
		if got := fmt.Sprintf("%s, %s", e.State, e.Note); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestMapShowsNewFailure checks that the map agrees with the overview before the errors dominate the last minute.
func TestMapShowsNewFailure(t *testing.T) {
	minute := measuredCalls(map[string]telemetry.Counts{"a>b": {Requests: 6000, Errors: 200}})
	minute.Now = time.Now()
	minute.Pairs[0].FailingSince = minute.Now
	onset := measuredCalls(map[string]telemetry.Counts{"a>b": {Requests: 1000, Errors: 200}})
	api := &fakeAPI{answers: map[string]any{"/v1/internal/ui/mesh": meshOf("a>b")}}
	h := handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if api.answers["/v1/connect/traffic"] = minute; r.FormValue("window") == onsetWindow.String() {
			api.answers["/v1/connect/traffic"] = onset
		}
		api.ServeHTTP(w, r)
	}))
	shows(t, get(h, "/ui/dc1/mesh").Body.String(), "mesh", `a → b: 20% errors since|wire failing|node is-warning|3.3%|20% errors now`)
}

// TestMapIsStable checks that figures and health move neither a box nor a line.
func TestMapIsStable(t *testing.T) {
	const calls = "a>b a>c a>d b>d c>b d>a e>c e>f f>f b>g"
	geometry := func(v *mapView) (all []string) {
		for _, b := range v.Drawing.Boxes {
			all = append(all, fmt.Sprint(b.Node.Name, b.mapRect))
		}
		for _, l := range v.Drawing.Lines {
			all = append(all, l.Key()+l.Path)
		}
		return slices.Sorted(slices.Values(all))
	}
	quiet := geometry(mapOf(t, meshOf(calls), telemetry.Summary{}, ""))
	for i, call := range strings.Fields(calls) {
		m := meshOf(calls)
		m.Services[i%len(m.Services)].Critical = 1
		busy := geometry(mapOf(t, m, measuredCalls(map[string]telemetry.Counts{call: {Requests: 90_000, Errors: 50_000}}), ""))
		if !slices.Equal(quiet, busy) {
			t.Errorf("errors on %s changed the layout from\n%v to\n%v", call, quiet, busy)
		}
	}
}

func TestMapGroups(t *testing.T) {
	teams, star := "", ""
	for i := range 300 {
		teams += fmt.Sprintf("t%d-%d>t%d-%d ", i/30, i%30, i/30, i%30+1)
		if i%10 == 0 && i < 270 {
			teams += fmt.Sprintf("t%d-%d>t%d-0 ", i/30, i%30, i/30+1)
		}
		star += fmt.Sprintf("gate>s%d s%[1]d>db ", i)
	}
	traffic := measuredCalls(map[string]telemetry.Counts{"t0-0>t1-0": {Requests: 60, Errors: 60}, "t0-10>t1-0": {Requests: 60_000}})
	for _, tt := range []struct{ calls, query, want string }{
		{teams, "", "10 boxes, 9 lines, first t0-*>t1-* failing 1 of 3 connections"},
		{teams, "?group=t1-*", "35 boxes, 36 lines, first t0-0>t1-0 failing "},
		{teams, "?show=broken", "2 boxes, 1 lines, first t0-0>t1-0 failing "},
		{teams, "?service=t5-5", "3 boxes, 2 lines, first t5-4>t5-5 unmeasured "},
		{teams, "?filter=t9-", "34 boxes, 33 lines, first t8-0>t9-0 unmeasured "},
		{star, "?service=gate", "17 boxes, 16 lines, first gate>s114 etc. unmeasured 20 connections"},
		{star, "?service=gate&group=s114+etc.", "21 boxes, 20 lines, first gate>s114 unmeasured "},
	} {
		v := mapOf(t, meshOf(tt.calls), traffic, tt.query)
		e := v.Rows[0]
		got := fmt.Sprintf("%d boxes, %d lines, first %s>%s %s %s", len(v.Drawing.Boxes), len(v.Drawing.Lines), e.From.Name, e.To.Name, e.State, e.Note)
		if got != tt.want {
			t.Errorf("%q: %s, want %s", tt.query, got, tt.want)
		}
	}
}

// TestGroupFigures checks that a group shows the traffic from outside, or its own if nothing calls it.
func TestGroupFigures(t *testing.T) {
	calls := ""
	for i := range 50 {
		calls += fmt.Sprintf("a-%d>b-%[1]d b-%[1]d>b-0 ", i)
	}
	traffic := measuredCalls(map[string]telemetry.Counts{"a-1>b-1": {Requests: 60}, "a-2>b-2": {Requests: 60}, "b-1>b-0": {Requests: 600, Errors: 600}})
	boxes := mapOf(t, meshOf(calls), traffic, "").Drawing.Boxes
	if got, want := boxes[0].Node.Summary()+"; "+boxes[1].Node.Summary(), "50 services, 2 req/s; 50 services, 1 with problems, 2 req/s"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestMapLosesNoConnection checks that the rows of a dense mesh account for every connection, and that broken ones are always drawn.
func TestMapLosesNoConnection(t *testing.T) {
	calls := ""
	for i := range 900 {
		calls += fmt.Sprintf("s%d>s%d s%[1]d>s%[3]d ", i, (i+1)%900, i*i%887)
	}
	v := mapOf(t, meshOf(calls), measuredCalls(map[string]telemetry.Counts{"s899>s0": {Requests: 9, Errors: 9}}), "?all=1")
	total := 0
	for _, e := range v.Rows {
		total += e.Count
	}
	if lines := v.Drawing.Lines; total != 1800 || v.Omitted == 0 || len(lines) != maxLines || lines[maxLines-1].State != lineFailing {
		t.Errorf("the rows have %d connections, and %d lines are drawn and %d omitted", total, len(lines), v.Omitted)
	}
}

func TestTerminatingGatewayOnMap(t *testing.T) {
	d := mapOf(t, shop("web"), telemetry.Summary{}, "").Drawing
	i := slices.IndexFunc(d.Boxes, func(b *mapBox) bool { return b.Node.Name == "out" })
	if gateway, next := d.Boxes[i], d.Boxes[i+1]; next.Node.Name != "old" || next.X != gateway.X || len(d.Frames) != 1 {
		t.Errorf("the gateway is at %v, followed by %s at %v, with the frames %v", gateway.mapRect, next.Node.Name, next.mapRect, d.Frames)
	}
}

func TestMapDoesNotCallSenderIdle(t *testing.T) {
	v := mapOf(t, meshOf("admin>worker worker>db db>disk"), measuredCalls(map[string]telemetry.Counts{
		"admin>worker": {}, "worker>db": {Requests: 600}, "db>disk": {Requests: 60},
	}), "")
	want := map[string]string{"admin": "no traffic", "worker": "10 req/s", "db": "10 req/s"}
	for _, e := range v.Rows {
		if got := e.From.Subtitle(); got != want[e.From.Name] {
			t.Errorf("%s has %q, want %q", e.From.Name, got, want[e.From.Name])
		}
		group := &mapNode{Members: []*mapNode{e.From}}
		addGroupLoads([]*mapEdge{{From: new(mapNode), To: group, Load: load{Measured: true}}, {From: group, To: e.To, Load: e.Load}})
		if got := group.Subtitle(); got != e.Load.Rate() {
			t.Errorf("a group that sends %s has %q", e.Load.Rate(), got)
		}
	}
}
