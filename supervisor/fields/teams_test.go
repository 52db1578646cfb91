package fields

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages/mesh/ignored"
)

var (
	teamsSeed = flag.Uint64("teams.seed", 1, "the seed of TestTeamsDoNotInterfere")
	teamsAll  = flag.Bool("teams.all", false, "make TestTeamsDoNotInterfere try every value in every field")
)

// exception is an effect that team B may have on team A.
type exception struct {
	fields     string // the paths that B sets, as in ignored.Row; empty: any
	changes    string // a regular expression for the names of the facts that may change
	unhardened bool   // the hardening guide's settings remove the exception
	reason     string
}

var exceptions = []exception{
	{changes: `^(Envoy|built-in) .*batch`, reason: "B decides how calls to its own service are routed"},
	{fields: "Address Service.Address", changes: `^DNS PTR`, reason: "services share addresses, and a reverse lookup names one of them"},
	{fields: "ID CheckID Name Check Checks", changes: `^deployment is accepted`, reason: "an ID at an agent belongs to the first registration, and the second gets an error"},
	{
		fields: "Address **.TaggedAddresses Destination Protocol", changes: ` to ` + unregisteredHost, unhardened: true,
		reason: "the first service to claim an address outside the catalog receives its traffic",
	},
	{fields: "Address", changes: ` to (10.1.0.2|192.0.2.1:80)`, unhardened: true, reason: "an address that is dialed directly belongs to the latest instance"},
}

// facts describes what team A can observe, by name.
type facts map[string]string

// TestTeamsDoNotInterfere gives team B only the service identity of batch. B sets each field that it may write to team A's names,
// IDs, addresses, ports, paths and variables. A's facts must stay as they were before B existed, apart from the exceptions.
func TestTeamsDoNotInterfere(t *testing.T) {
	agenttest.Long(t)
	t.Parallel()
	for name, hardened := range map[string]bool{"default": false, "hardened": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &teamsRun{teams: startTeams(t, hardened), random: rand.New(rand.NewPCG(*teamsSeed, 0)), used: map[int]bool{}, varied: map[string]bool{}}
			r.before = r.observe(true)
			r.checkObservers()
			fields := allFields(t)
			r.checkOtherSubjects(fields)
			for _, section := range r.sections[1:] {
				r.runSection(section, fields)
			}
			for i, e := range exceptions {
				if !r.used[i] && (!e.unhardened || !hardened) {
					t.Errorf("an exception is not needed: %s", e.reason)
				}
			}
			t.Logf("seed %d: %d fields, %d writes, %d accepted, %d facts", *teamsSeed, len(r.varied), r.writes, r.accepted, len(r.before))
		})
	}
}

// teamsRun is one run of the test.
type teamsRun struct {
	*teams
	random           *rand.Rand
	before           facts           // without B
	used             map[int]bool    // the indexes of the exceptions that have applied
	varied           map[string]bool // the fields
	writes, accepted int
}

// checkObservers fails if A's traffic does not arrive, because B could then change nothing.
func (r *teamsRun) checkObservers() {
	for name, want := range map[string]string{
		"Envoy web to 10.96.0.1:80 [*]": "10.1.0.2:21000", "built-in web to 10.96.0.1:80": "10.1.0.2:21000",
		"Envoy web db?dc=dc2:127.0.0.1:9191 [] [*]": "127.0.0.1:8443", "built-in web db?dc=dc2": "127.0.0.1:8443",
		"built-in web to 192.0.2.1:9191": "127.0.0.1:8444", "built-in ingress listener": "10.1.0.2:21000", "built-in edge listener": "10.1.0.2:21000",
		"DNS db.service": "10.1.0.2", "HTTP health/connect/db": "10.96.0.1", "listeners at 9191": "127.0.0.1:9191", "deployment is accepted": "true",
	} {
		if !strings.Contains(r.before[name], want) {
			r.t.Fatalf("%s is %q, want %s; the facts are %q", name, r.before[name], want, slices.Sorted(maps.Keys(r.before)))
		}
	}
}

// checkOtherSubjects fails if B may write a kind of config entry that it has no example of.
func (r *teamsRun) checkOtherSubjects(fields []field) {
	seen := map[string]bool{}
	for _, e := range slices.Concat(r.sections[1:]...) {
		seen[e.subject] = true
	}
	for _, f := range fields {
		if !seen[f.subject] {
			seen[f.subject] = true
			body := object{"Name": "batch"}
			if f.subject == "mesh" {
				body = object{}
			}
			if err := r.write(r.tokenB, f.subject, body); err == nil || !strings.Contains(err.Error(), "Permission denied") {
				r.t.Errorf("teams.txt needs an example of %s, which B is not denied: %v", f.subject, err)
			}
		}
	}
}

func (r *teamsRun) runSection(section []*example, fields []field) {
	withoutB := r.registrations()
	for _, e := range section {
		r.restore(e)
	}
	withB := r.registrations()
	for _, e := range section {
		for _, f := range fields {
			first := !r.varied[f.String()]
			for _, at := range placesOf([]*example{e}, f) {
				if r.varied[f.String()] = true; first || at.value != nil {
					r.vary(f, at, withB)
				}
			}
		}
	}
	for _, e := range slices.Backward(section) {
		r.deleteEntry(e)
	}
	r.removeAllBut(withoutB)
}

func (r *teamsRun) vary(f field, at place, keep []registration) {
	for _, value := range r.valuesFor(f) {
		variant := at.with(value)
		if r.writes++; r.write(r.tokenB, f.subject, variant) != nil {
			continue
		}
		r.accepted++
		deploy := strings.Contains(encode(variant), nextID)
		changes := r.unexcused(f, r.observe(deploy))
		for try := 0; try < 2 && len(changes) > 0; try++ { // a proxy's first snapshot may be from before the last write
			changes = r.unexcused(f, r.observe(deploy))
		}
		if len(changes) > 0 {
			r.t.Errorf("line %d: %s %v = %s changes:\n%s", at.line, f.subject, at.keys, encode(value), strings.Join(changes, "\n"))
		}
		r.removeAllBut(keep)
		r.restore(at.example)
	}
}

// unexcused describes the facts that have changed without an exception.
func (r *teamsRun) unexcused(f field, now facts) (changes []string) {
	names := maps.Clone(r.before)
	maps.Copy(names, now)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if now[name] == r.before[name] {
			continue
		}
		i := slices.IndexFunc(exceptions, func(e exception) bool {
			row := ignored.Row{Paths: e.fields}
			return (!e.unhardened || !r.hardened) && (e.fields == "" || row.Covers(f.subject, f.path())) && regexp.MustCompile(e.changes).MatchString(name)
		})
		if r.used[i] = true; i < 0 {
			changes = append(changes, fmt.Sprintf("%s\n  from %.300s\n  to   %.300s", name, r.before[name], now[name]))
		}
	}
	return changes
}

// valueClass holds A's values of one sort, and matches the paths of the fields that expect that sort.
type valueClass struct {
	paths  string
	values []any
	// only is set if the agent or the proxy opens what the field names, so that it must stay within the test.
	only bool
}

func (r *teamsRun) valueClasses() []valueClass {
	check := func(id string) any { return object{"CheckID": id, "TTL": "1h"} }
	return []valueClass{
		{`^(HTTP|TCP|UDP|GRPC|H2PING)$`, []any{r.targets.http}, true},
		{`statsd_url$`, []any{"udp://" + r.dns}, true},
		{`(SocketPath|Logs.Path|File|_dir)$`, []any{r.dir + "/web.sock", r.dir + "/web.log", r.dir + "/data/node-id", r.dir + "/data/raft/../raft/peers.json"}, true},
		{`^Checks?$`, []any{check("web"), check(nextID), check("serfHealth")}, true},
		{`Service.Proxy$`, []any{object{"DestinationServiceName": "db"}}, true},
		{`(?i)port$`, []any{9191, 21000, 9001, 15001, 65536 + 9191}, true},
		{`(_bind_addr|local_service_address)$`, []any{"0.0.0.0:9191", r.http}, false},
		{`(?i)address(es)?$`, append(anys(r.addresses), "::ffff:10.96.0.1", "fe80::1%none"), false},
		{`Headers.(Add|Set)$|Rewrite$|Format$`, anys(privateVariables), false},
		{`ID$`, []any{"web", "WEB", "web-sidecar-proxy", "db-1", nextID, "serfHealth"}, false},
		{`Kind$`, []any{"mesh-gateway", "Mesh-Gateway", "terminating-gateway", "ingress-gateway", "api-gateway", "Connect-Proxy"}, false},
		{`(^Name|\bService|AliasService|ServiceName|DestinationName)$`, []any{"db", "DB", "api", "v1.api", "edge", "*"}, false},
		{`Node$`, []any{agentNode, "pods"}, false},
		{`Datacenters?$`, []any{"dc1", "dc2"}, true},
		{`SNI$`, []any{r.sniOfDB, "local_app"}, false},
		{`(?i)protocol$`, []any{"http", "grpc"}, false},
	}
}

var privateVariables = []string{"%ENVIRONMENT(CONSUL_HTTP_TOKEN)%", "%DYNAMIC_METADATA(envoy.filters.http.jwt_authn)%", "%FILTER_STATE(key)%"}

func anys(texts []string) (all []any) {
	for _, text := range texts {
		all = append(all, text)
	}
	return all
}

// valuesFor returns the values of a field's class or else its sample, and for a string also a random value of any class.
func (r *teamsRun) valuesFor(f field) (all []any) {
	classes, own := r.valueClasses(), valueClass{}
	if i := slices.IndexFunc(classes, func(c valueClass) bool { return regexp.MustCompile(c.paths).MatchString(f.path()) }); i >= 0 {
		own = classes[i]
	} else {
		all = append(all, f.sample)
	}
	var others []any
	for _, c := range classes {
		others = append(others, slices.DeleteFunc(slices.Clone(c.values), func(v any) bool { _, ok := v.(string); return !ok })...)
	}
	switch {
	case own.only || !strings.Contains(encode(f.sample), `"other"`):
		others = nil
	case !*teamsAll:
		others = []any{others[r.random.IntN(len(others))]}
	}
	for _, value := range slices.Concat(own.values, others) {
		_, whole := value.(object)
		if _, ok := f.sample.([]any); ok {
			value = []any{value}
		} else if _, ok := f.sample.(object); ok && !whole {
			value = object{"key": value}
		}
		all = append(all, value)
	}
	return all
}
