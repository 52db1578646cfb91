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
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/realtime"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

var (
	teamsSeed = flag.Uint64("teams.seed", 1, "the seed of TestTeamsDoNotInterfere")
	teamsAll  = flag.Bool("teams.all", false, "make TestTeamsDoNotInterfere try every value in every field")
)

// sampleShare is the share of the generated cases that run with the race detector, besides the pinned ones.
const sampleShare = 0.02

// pinnedCases always run. Each has found a fault.
var pinnedCases = []string{
	`service-router [Routes 0 Destination RequestHeaders Set] = {"key":"%ENVIRONMENT(CONSUL_HTTP_TOKEN)%"}`,
	`service-splitter [Splits 0 ResponseHeaders Add] = {"key":"%FILTER_STATE(key)%"}`,
	`service-splitter [Splits 0 Service] = "DB"`,
	`service-resolver [Redirect Service] = "db"`,
	`service-resolver [Redirect Service] = "v1.api"`,
	`service-defaults [Destination Addresses] = ["10.97.0.1"]`,
	`service [TaggedAddresses virtual Address] = "10.96.0.1"`,
	`service [TaggedAddresses virtual Address] = "10.97.0.1"`,
	`service [Kind] = "Mesh-Gateway"`,
	`service [Proxy AccessLogs Path] = "$DIR/data/node-id"`,
	`service [Proxy Upstreams 0 LocalBindPort] = 9191`,
	`service [Proxy Upstreams 0 LocalBindSocketPath] = "$DIR/web.sock"`,
	`catalog [Service ID] = "db-2"`,
	`catalog [Service Address] = "fe80::1%none"`,
}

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
	{fields: "Kind Service.Kind", changes: ` web db\?dc=dc2`, unhardened: true, reason: "Nomad registers mesh gateways with a service identity"},
	{
		fields: "Address **.TaggedAddresses Destination Protocol", changes: ` to (192.0.2.1:80|` + unregisteredHost + `)`, unhardened: true,
		reason: "the first service to claim an address and port outside the mesh receives its traffic",
	},
	{fields: "Protocol", changes: ` to ` + deniedVirtualIP + `:9191`, unhardened: true, reason: "an HTTP destination takes its port at all addresses that are not upstreams"},
	{fields: "Destination", changes: `^built-in web to ` + deniedVirtualIP + `:9191`, unhardened: true, reason: "a host name makes the proxy read the SNI on its port"},
	{fields: "Address", changes: ` to 10.1.0.2`, unhardened: true, reason: "an address that is dialed directly belongs to the latest instance"},
}

// facts describes what team A can observe, by name.
type facts map[string]string

// TestTeamsDoNotInterfere gives team B only the service identity of batch. B sets each field that it may write to team A's names,
// IDs, addresses, ports, paths and variables. A's facts must stay as they were before B existed, apart from the exceptions.
func TestTeamsDoNotInterfere(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for name, hardened := range map[string]bool{"default": false, "hardened": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &teamsRun{
				teams: startTeams(t, hardened), random: rand.New(rand.NewPCG(*teamsSeed, uint64(len(name)))), sampled: agenttest.RaceDetector,
				used: map[int]bool{}, varied: map[string]bool{}, tried: map[string]bool{}, written: map[string]bool{},
			}
			r.classes = r.valueClasses()
			r.before = r.observe(r.observeDeployment(true))
			r.checkObservers()
			fields := allFields(t)
			r.checkOtherSubjects(fields)
			for _, section := range r.sections[1:] {
				r.runSection(section, fields)
			}
			r.checkTables()
			t.Logf("seed %d: %d fields, %d written; %d cases, %d accepted; %d facts",
				*teamsSeed, len(r.varied), len(r.written), r.writes, r.accepted, len(r.before))
		})
	}
}

// teamsRun is one run of the test.
type teamsRun struct {
	*teams
	random           *rand.Rand
	sampled          bool
	classes          []valueClass
	before           facts           // without B
	used             map[int]bool    // the indexes of the exceptions that have applied
	varied, written  map[string]bool // the fields, and the fields with an accepted value
	tried            map[string]bool // the cases
	writes, accepted int
}

// checkTables fails for outdated rows of pinnedCases and exceptions.
func (r *teamsRun) checkTables() {
	for _, name := range pinnedCases {
		if !r.tried[name] {
			r.t.Errorf("a pinned case is not generated: %s", name)
		}
	}
	for i, e := range exceptions {
		if !r.sampled && !r.used[i] && (!e.unhardened || !r.hardened) {
			r.t.Errorf("an exception is not needed: %s", e.reason)
		}
	}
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
	if changes := r.lastingChanges(field{}, true); len(changes) > 0 {
		r.t.Errorf("line %d: the section's examples change:\n%s", section[0].line, strings.Join(changes, "\n"))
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
		name, variant := fmt.Sprintf("%s %v = %s", f.subject, at.keys, encode(value)), at.with(value)
		if r.random.Float64() >= sampleShare && r.sampled && !slices.Contains(pinnedCases, name) {
			continue
		}
		r.tried[name], r.writes = true, r.writes+1
		if err := r.write(r.tokenB, f.subject, variant); err != nil && !strings.Contains(err.Error(), "This agent keeps the change") {
			continue
		}
		r.written[f.String()], r.accepted = true, r.accepted+1
		if changes := r.lastingChanges(f, strings.Contains(encode(variant), nextID)); len(changes) > 0 {
			r.t.Errorf("line %d: %s changes:\n%s", at.line, name, strings.Join(changes, "\n"))
		}
		r.removeAllBut(keep)
		r.restore(at.example)
	}
}

// lastingChanges observes repeatedly, because a proxy's first snapshot may still show the previous case.
func (r *teamsRun) lastingChanges(f field, deploy bool) (changes []string) {
	deployment := r.observeDeployment(deploy) // only once, because it removes what B has stored under the ID
	timeout := 10 * time.Second
	if r.t.Failed() {
		timeout = 100 * time.Millisecond
	}
	realtime.Poll(pollInterval, timeout, func() bool {
		changes = r.unexcused(f, r.observe(deployment))
		return len(changes) == 0
	})
	return changes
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
	paths  *regexp.Regexp
	values []any
	// only is set if the agent or the proxy opens what the field names, so that it must stay within the test.
	only bool
}

func (r *teamsRun) valueClasses() []valueClass {
	re := regexp.MustCompile
	check := func(id string) any { return object{"CheckID": id, "TTL": "1h"} }
	return []valueClass{
		{re(`^(HTTP|TCP|UDP|GRPC|H2PING)$`), []any{r.targets.http}, true},
		{re(`statsd_url$`), []any{"udp://" + r.dns}, true},
		{re(`(SocketPath|Logs.Path|File|_dir)$`), []any{"$DIR/web.sock", "$DIR/web.log", "$DIR/data/node-id", "$DIR/data/raft/../raft/peers.json"}, true},
		{re(`^Checks?$`), []any{check("web"), check(nextID), check("serfHealth")}, true},
		{re(`Service.Proxy$`), []any{object{"DestinationServiceName": "db"}}, true},
		{re(`(?i)port$`), []any{9191, 21000, 9001, 15001, 65536 + 9191}, true},
		{re(`(_bind_addr|local_service_address)$`), []any{"0.0.0.0:9191", r.http}, false},
		{re(`(?i)address(es)?$`), append(anys(r.addresses), "::ffff:10.96.0.1", "fe80::1%none"), false},
		{re(`Headers.(Add|Set)$|Rewrite$|Format$`), append(anys(privateVariables), "%REQ(x-id)%"), false},
		{re(`ID$`), []any{"web", "WEB", "web-sidecar-proxy", "db-1", nextID, "serfHealth"}, false},
		{re(`Kind$`), []any{"mesh-gateway", "Mesh-Gateway", "terminating-gateway", "ingress-gateway", "api-gateway", "Connect-Proxy"}, false},
		{re(`(^Name|\bService|AliasService|ServiceName|DestinationName)$`), []any{"db", "DB", "api", "v1.api", "edge", "*"}, false},
		{re(`Subset$`), []any{"v1"}, false},
		{re(`Path(Exact|Prefix|Regex)$`), []any{"/"}, false},
		{re(`Node$`), []any{agentNode, "pods"}, false},
		{re(`Datacenters?$`), []any{"dc1", "dc2"}, true},
		{re(`SNI$`), []any{r.sniOfDB, "local_app"}, false},
		{re(`(?i)protocol$`), []any{"http", "grpc"}, false},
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
	classes, own := r.classes, valueClass{}
	if i := slices.IndexFunc(classes, func(c valueClass) bool { return c.paths.MatchString(f.path()) }); i >= 0 {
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
