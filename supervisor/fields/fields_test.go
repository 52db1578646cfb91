// Package fields checks that every field of the official client's config entries and registrations has an effect, is rejected, or is
// listed in actors/lib/mesh/ignored.
//
//	client types ──reflection──▶ fields ──vary each one in testdata──▶ a world ──observe──▶ what has changed
//
// A world is a running system that contains the example documents of one file in testdata. The test rewrites an example with a field
// absent and with different values, and compares what the observers see. No observer returns a stored value as it was written.
//
// TestTeamsDoNotInterfere uses the same fields to check that one service's writes do not affect other services, and
// TestEnvoyAcceptsValues to check that Envoy accepts the result of every accepted write.
package fields

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// observer is a place where a field can have an effect.
type observer string

const (
	inEnvoy    observer = "Envoy"
	inBuiltIn  observer = "the built-in proxy"
	inDNS      observer = "DNS"
	inResponse observer = "a response"
	inCheck    observer = "a check's behaviour"
)

// observation holds a digest of what each observer sees.
type observation map[observer]string

// world is a system under test.
type world interface {
	// try replaces an example with a variant of it, and observes the result. The variant may stay until the next call.
	try(e *example, variant object) (observation, error)
}

// rejected lists the fields that a write cannot set to anything but their default. It has the format of ignored.Table.
var rejected = []ignored.Row{
	{In: "proxy-defaults exported-services", Paths: "Name"},
	{In: "service-defaults", Paths: "UpstreamConfig.Defaults.Name"},
	{In: "ingress-gateway", Paths: "Listeners.Protocol"}, // it must be the protocol of the listener's services
	{In: "http-route tcp-route", Paths: "Parents.Kind"},
	{In: "service-intentions", Paths: "Sources.Type Sources.LegacyID Sources.LegacyMeta"},
	{In: "terminating-gateway", Paths: "CredentialInjection Services.Credential"},
	{In: "catalog", Paths: "**.PeerName"},
	{In: "catalog", Paths: "Datacenter Check.Node Checks.Node"}, // they must name an existing datacenter and the registration's node
	{Paths: "**.SamenessGroup **.Namespace **.Partition **.DestinationNamespace **.DestinationPartition"},
}

// result is what varying one field has shown.
type result struct {
	effects  map[observer]bool
	accepted bool  // a write with the field set to its sample succeeded
	refusal  error // the last error
}

// experiment varies the fields in a world's examples.
type experiment struct {
	world
	examples []*example
	seen     map[string]outcome // by subject and JSON
}

type outcome struct {
	observation
	err error
}

func newExperiment(w world, examples []*example) *experiment {
	return &experiment{world: w, examples: examples, seen: map[string]outcome{}}
}

func (x *experiment) observe(e *example, variant object) outcome {
	key := fmt.Sprint(e.line, encode(variant))
	if _, ok := x.seen[key]; !ok {
		seen, err := x.try(e, variant)
		x.seen[key] = outcome{seen, err}
	}
	return x.seen[key]
}

// vary tries a field's values at each place where the examples can have it, until enough returns true.
func (x *experiment) vary(f field, enough func(result) bool) result {
	r := result{effects: map[observer]bool{}}
	places := placesOf(x.examples, f)
	if row := rowOf(ignored.Table, f); row != nil && row.Scope == ignored.Informational {
		places = places[:1] // there are many such fields, and their context does not matter
	}
	for _, at := range places {
		var first observation
		for _, value := range at.values(x.examples, f) {
			got := x.observe(at.example, at.with(value))
			if got.err != nil {
				r.refusal = got.err
				continue
			}
			r.accepted = r.accepted || encode(value) == encode(f.sample)
			if first == nil {
				first = got.observation
			}
			for o := range got.observation {
				if got.observation[o] != first[o] {
					r.effects[o] = true
				}
			}
			if enough(r) {
				return r
			}
		}
	}
	return r
}

// checkRepeatable fails if a world has drifted, because a comparison with an earlier observation would then show a false effect.
func (x *experiment) checkRepeatable(t *testing.T) {
	for i, e := range x.examples {
		if i > 0 && x.examples[i-1].section == e.section {
			continue
		}
		first := x.observe(e, e.body)
		if now, err := x.try(e, e.body); err != nil || !maps.Equal(now, first.observation) {
			t.Fatalf("the unchanged example at line %d gives a different observation than at first (%v):\n%v\n%v", e.line, err, now, first.observation)
		}
	}
}

// enumeration matches the names of fields that have a fixed set of values.
var enumeration = regexp.MustCompile(`(?i)(protocol|mode|policy|type|action|kind|match|method|methods|retryon|version|suites|curves|status|balance.*connections)$`)

// checkEnumeration requires an unknown value to be rejected or to cause a warning.
func (x *experiment) checkEnumeration(t *testing.T, f field) {
	var bogus any = "bogus"
	switch f.sample.(type) {
	case string:
	case []any:
		bogus = []any{bogus}
	default:
		return
	}
	if !enumeration.MatchString(f.name()) || rowOf(freeForm, f) != nil {
		return
	}
	at := placesOf(x.examples, f)[0]
	if variant := at.with(bogus); x.observe(at.example, variant).err == nil && !warns(f, variant, "valid values") {
		t.Errorf("%s accepts the value \"bogus\" silently: reject it, or add the field to ignored.Enumerations", f)
	}
}

// freeForm lists the fields that are not enumerations, despite their names.
var freeForm = []ignored.Row{
	{Paths: "**.LocalBindSocketMode"},
	{In: "http-route", Paths: "**.ExtProc.Mode"}, // with any value but "disabled", the rule rejects requests and its status says why
}

func warns(f field, body object, text string) bool {
	return slices.ContainsFunc(ignored.Find(f.subject, body), func(w ignored.Warning) bool {
		return strings.HasPrefix(f.path()+".", w.Path+".") && strings.Contains(w.Text, text)
	})
}

func rowOf(table []ignored.Row, f field) *ignored.Row {
	if i := slices.IndexFunc(table, func(r ignored.Row) bool { return r.Covers(f.subject, f.path()) }); i >= 0 {
		return &table[i]
	}
	return nil
}

// scope returns the scope of the row that a field needs, or 0.
func (r result) scope() ignored.Scope {
	switch {
	case len(r.effects) == 0:
		return ignored.Everywhere
	case r.effects[inEnvoy] && !r.effects[inBuiltIn]:
		return ignored.BuiltIn
	case r.effects[inBuiltIn] && !r.effects[inEnvoy]:
		return ignored.Envoy
	}
	return 0
}

var verdicts = map[ignored.Scope]string{
	0: "has an effect", ignored.Everywhere: "has no effect", ignored.Informational: "is informational",
	ignored.BuiltIn: "has an effect in Envoy only", ignored.Envoy: "has an effect in the built-in proxy only",
}

// judge compares a field's result with the tables, and returns its verdict.
func judge(t *testing.T, f field, r result) string {
	if listed := rowOf(rejected, f) != nil; listed || !r.accepted && len(r.effects) == 0 {
		if !listed {
			t.Errorf("%s cannot be set to %v (%v): give it a value in testdata or in samples, or list it in rejected", f, f.sample, r.refusal)
		} else if r.accepted {
			t.Errorf("%s is listed in rejected, but was accepted", f)
		}
		return "is rejected"
	}
	var listed ignored.Scope
	if row := rowOf(ignored.Table, f); row != nil {
		listed = row.Scope
	}
	switch got := r.scope(); {
	case got == listed, got == ignored.Everywhere && listed == ignored.Informational:
	case listed == 0:
		t.Errorf("%s %s: implement it, set it in an example in testdata where it matters, or add it to ignored.Table", f, verdicts[got])
	default:
		t.Errorf("%s %s %q, but ignored.Table says that it %s", f, verdicts[got], slices.Sorted(maps.Keys(r.effects)), verdicts[listed])
	}
	return verdicts[listed]
}

// run judges fields, and logs how many have each verdict. known holds the results of the fields that are not to be varied.
func (x *experiment) run(t *testing.T, fields []field, known map[string]result, enough func(result) bool) {
	counts := map[string]int{}
	x.checkRepeatable(t)
	for _, f := range fields {
		r, ok := known[f.String()]
		if !ok {
			if len(placesOf(x.examples, f)) == 0 {
				t.Fatalf("testdata has no example of %s", f.subject)
			}
			r = x.vary(f, enough)
		}
		verdict := judge(t, f, r)
		if counts[verdict]++; !ok && len(r.effects) > 0 {
			x.checkEnumeration(t, f)
		}
		if verdict == verdicts[ignored.Everywhere] && !warns(f, placesOf(x.examples, f)[0].with(f.sample), "has no effect") {
			t.Errorf("%s has no effect, but causes no warning", f)
		}
	}
	x.checkRepeatable(t)
	t.Logf("%d fields: %v; %d writes", len(fields), counts, len(x.seen))
}

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // the tests allocate much, and keep little
	m.Run()
}

// TestMeshFields varies the fields of config entries, and the proxy settings of registrations.
func TestMeshFields(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	examples, read := readExamples(t, "mesh.txt"), fieldsReadByBuiltInProxy(t)
	fields := slices.DeleteFunc(allFields(t), func(f field) bool { return !f.ofMesh() })
	synctest.Test(t, func(t *testing.T) {
		newExperiment(newMeshes(t, examples, read), examples).run(t, fields, nil, func(r result) bool { return r.effects[inEnvoy] && r.effects[inBuiltIn] })
	})
}

// TestRegistrationFields varies the other fields of services, checks and catalog registrations.
func TestRegistrationFields(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	examples, agent := readExamples(t, "registrations.txt"), startAgent(t)
	known := agent.behaviours(t)
	fields := slices.DeleteFunc(allFields(t), field.ofMesh)
	newExperiment(agent, examples).run(t, fields, known, func(r result) bool { return len(r.effects) > 0 })
}

// TestRowsNameFields finds the paths in the tables that are misspelt, or that another row hides.
func TestRowsNameFields(t *testing.T) {
	fields := allFields(t)
	for _, table := range [][]ignored.Row{ignored.Table, rejected, freeForm} {
		for i, row := range table {
			for path := range strings.FieldsSeq(row.Paths) {
				one := ignored.Row{In: row.In, Paths: path}
				if !slices.ContainsFunc(fields, func(f field) bool { return one.Covers(f.subject, f.path()) && rowOf(table, f) == &table[i] }) {
					t.Errorf("%s in %q is not a field of the client, or is covered by an earlier row", path, row.In)
				}
			}
		}
	}
}

func encode(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}
