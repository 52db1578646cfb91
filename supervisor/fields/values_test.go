package fields

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
)

// awkwardTexts are tried in every string, list element, map key and map value.
var awkwardTexts = []string{
	"", "SHOP", "*", "a*b", "*.shop", "v1.batch", "a b", "a\nb", "a\x00b", "é", "100%", ":path", "host", "(", `\p{Cn}`, "[a-z]{900}", "(?<n>a)", "/a?b#c",
	"::1", "fe80::1%none", "[::1]:80", "0777777", strings.Repeat("a", 300), strings.Repeat("a.", 8_200),
	"%GRPC_STATUS(CAMEL)%", "%PATH(NOQUERY)%", "%START_TIME(%F%n%T)%", `{"a": "%NONE%"}`,
}

// awkwardNames replace batch in all of its team's examples.
var awkwardNames = []string{
	"SHOP", "Legacy", "LEGACY", "*", "a*b", "*.shop", "v1.shop", "a b", "a:b", "a/b?c#d", "é", "\u212a", "100%", "(", `a\b"`, "local_app", "8080",
	strings.Repeat("a", 200), strings.Repeat("a", 1000),
}

var (
	awkwardNumbers   = []any{-1, 0, 101, 65536, math.MaxInt32 + 1, math.MaxUint32, math.MaxUint32 + 1, math.MaxInt64, 0.001}
	awkwardDurations = []any{"-1s", "1ns", "999us", "2562047h"}
	// awkwardArguments are tried with every header variable.
	awkwardArguments = strings.Fields(`() :3 (a) (a):0 (a?b) (a?b?c) (?) (:path) (a:b) (:) (a:b:c) (a:b:c:d) (é) (a,b) (a)b) (%n) (%-5En) (%%n) (%s.%3f) (%10f)
		(CAMEL_STRING) (NUMBER) (number) (NQ) (WQ:ORIG) (:PATH) (NQ:ORIG_OR_PATH:a) (a:b:ms) (a:PLAIN) (:PLAIN) (a:FIELD) (a:FIELD:b) (a:TYPED:b) (["a","b"]) ([)`)
)

// awkwardValues returns the values to try in a field, given a valid one.
func awkwardValues(sample any) (all []any) {
	switch sample := sample.(type) {
	case bool:
		return []any{true, false}
	case float64, int:
		return awkwardNumbers
	case []any:
		for _, v := range awkwardValues(sample[0]) {
			all = append(all, []any{v})
		}
		return append(all, []any{sample[0], sample[0]}, []any{"a.test", "A.test"}, []any{"a.test", "a-test"}, []any{"::1", "0::1"})
	case object:
		for _, text := range awkwardTexts {
			all = append(all, object{"key": text}, object{text: "value"})
		}
		return all
	}
	if sample == "7s" {
		return awkwardDurations
	}
	return append(anys(awkwardTexts), sample)
}

// passedThrough lists the fields whose meaning depends on Envoy's build or on its host, so only Envoy can validate them. They reach
// only the team's own sidecar. The test omits the values that Envoy is expected to reject.
var passedThrough = []struct {
	ignored.Row
	values *regexp.Regexp // as JSON
}{
	{ignored.Row{Paths: "**.AccessLogs.TextFormat **.AccessLogs.JSONFormat"}, regexp.MustCompile(`%`)},
	{ignored.Row{Paths: "**.envoy_public_listener_json **.envoy_listener_json **.EnvoyListenerJSON"}, regexp.MustCompile(`@type`)},
	{ignored.Row{In: "service", Paths: "Address **.bind_address **.LocalBindAddress **.LocalServiceAddress"}, regexp.MustCompile(`%none`)}, // an interface
}

func valuesOf(f field) []any {
	values := awkwardValues(f.sample)
	for _, row := range passedThrough {
		if row.Covers(f.subject, f.path()) {
			values = slices.DeleteFunc(slices.Clone(values), func(v any) bool { return row.values.MatchString(encode(v)) })
		}
	}
	return values
}

// TestEnvoyAcceptsValues fills each field that a team may write, and its service's name, with awkward values. Either the write is
// rejected, or Envoy accepts the configuration of the team's sidecar, of a caller's sidecar and of each kind of gateway.
func TestEnvoyAcceptsValues(t *testing.T) {
	r := &valuesRun{validator: newValidator(t), origins: map[string]origin{}, varied: map[string]bool{}, failed: map[string]bool{}}
	sections, fields := sectionsOf(readExamples(t, "values.txt")), allFields(t)
	for i, own := range sections[1:] {
		synctest.Test(t, func(t *testing.T) {
			w := newMeshWorld(t, slices.Concat(sections[0], own), nil)
			r.collect(w, origin{field: fmt.Sprint("the examples at line ", own[0].line)})
			for _, e := range own {
				r.varyFields(w, e, fields)
			}
			if i == 0 {
				r.varyVariables(w, own[len(own)-1])
			}
		})
		for _, name := range awkwardNames {
			synctest.Test(t, func(t *testing.T) { r.rename(newMeshWorld(t, sections[0], nil), own, name) })
		}
	}
	t.Logf("%d fields, %d cases, %d accepted, %d distinct resources", len(r.varied), r.cases, r.accepted, len(r.resources))
	r.eachRejected(r.resources, func(next *envoy.Resource) bool { return r.failed[r.origins[next.Version].field] },
		func(rejected *envoy.Resource, reason string) { r.fail(r.origins[rejected.Version], reason) })
	t.Logf("%d runs of Envoy", r.runs)
}

func sectionsOf(examples []*example) (sections [][]*example) {
	for _, e := range examples {
		if e.section == len(sections) {
			sections = append(sections, nil)
		}
		sections[e.section] = append(sections[e.section], e)
	}
	return sections
}

// valuesRun collects the distinct resources of all cases.
type valuesRun struct {
	*validator
	resources       []*envoy.Resource
	origins         map[string]origin // by resource version
	varied, failed  map[string]bool   // the fields; only a field's first failure is reported
	cases, accepted int
}

// origin is the first case that has produced a resource.
type origin struct{ field, value, proxy, resource string }

func (r *valuesRun) fail(o origin, reason string) {
	if !r.failed[o.field] {
		r.failed[o.field] = true
		r.t.Errorf("%s = %.60s: Envoy %s rejects %.60q: %.150q … %q", o.field, o.value, o.proxy, o.resource, reason, reason[max(len(reason)-150, 0):])
	}
}

func (r *valuesRun) varyFields(w *meshWorld, e *example, fields []field) {
	for _, f := range fields {
		if f.subject != e.subject || f.subject == ignored.Service && f.path() == "ID" || f.subject != ignored.Service && f.path() == "Name" {
			continue // rename varies the names that identify an example
		}
		if row := rowOf(ignored.Table, f); row != nil && row.Scope != ignored.BuiltIn {
			continue // TestMeshFields shows that Envoy does not get it
		}
		first := !r.varied[f.String()]
		for _, at := range placesOf([]*example{e}, f) {
			r.varied[f.String()] = true
			if first || at.value != nil {
				r.try(w, at, f.String(), valuesOf(f))
			}
			first = false
		}
	}
}

// varyVariables tries every header variable in an http-route, which allows more variables than a service-router.
func (r *valuesRun) varyVariables(w *meshWorld, route *example) {
	source, err := os.ReadFile("../../actors/lib/mesh/headervalue/variables.go")
	r.must(err)
	names := regexp.MustCompile(`\b[A-Z][A-Z0-9_]{2,}\b`).FindAllString(string(source), -1)
	slices.Sort(names)
	at := place{example: route, keys: []any{"Rules", 0, "Filters", "Headers", 0, "Set", "key"}}
	for _, name := range slices.Compact(names) {
		values := []any{"%" + name + "%"}
		for _, argument := range awkwardArguments {
			values = append(values, "%"+name+argument+"%")
		}
		r.try(w, at, "the variable "+name, values)
	}
}

func (r *valuesRun) try(w *meshWorld, at place, field string, values []any) {
	for _, value := range values {
		r.cases++
		if err := w.replace(at.example, at.with(value)); err == nil {
			r.accepted++
			r.collect(w, origin{field: field, value: encode(value)})
		}
	}
}

// rename writes a team's examples with a different service name. Some of them may be rejected.
func (r *valuesRun) rename(w *meshWorld, own []*example, name string) {
	for _, e := range own {
		var body object
		r.must(json.Unmarshal([]byte(strings.ReplaceAll(encode(e.body), `"batch"`, encode(name))), &body))
		r.cases++
		if err := w.write(e.subject, body); err == nil {
			r.accepted++
		}
	}
	w.watchProxies()
	r.collect(w, origin{field: fmt.Sprintf("the name %.20q (%d bytes)", name, len(name)), value: fmt.Sprint("line ", own[0].line)})
}

// collect records the resources that no earlier case has produced.
func (r *valuesRun) collect(w *meshWorld, from origin) {
	w.settle()
	for _, p := range w.proxies {
		snap := p.latest.Load()
		if snap == nil || snap == p.observed {
			continue
		}
		p.observed = snap
		built, _ := p.builder.Build(snap) // a reported problem is not a rejection
		for kind := envoy.Cluster; kind <= envoy.Route; kind++ {
			for _, name := range slices.Sorted(maps.Keys(built.Of[kind])) {
				resource := built.Of[kind][name]
				if _, known := r.origins[resource.Version]; known {
					continue
				}
				from.proxy, from.resource = snap.Service.ID, name
				r.resources, r.origins[resource.Version] = append(r.resources, resource), from
				if kind != envoy.Route {
					continue
				}
				if reason := r.missingCluster(resource, built.Of[envoy.Cluster]); reason != "" {
					r.fail(from, reason)
				}
			}
		}
	}
}
