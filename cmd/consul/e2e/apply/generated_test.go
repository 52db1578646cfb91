package apply_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry/configentrytest"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages/wire"
)

var (
	pairs = flag.Int("pairs", 15, "how many states the generated tests try")
	seed  = flag.Uint64("seed", 0, "the first seed")
)

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// someOf returns a random subset.
func someOf[T any](r *rand.Rand, choices ...T) []T {
	return slices.DeleteFunc(slices.Clone(choices), func(T) bool { return r.IntN(2) == 0 })
}

// generate writes a random state through the API. It has at least one object of each kind and first-level prefix, apart from config
// entries, of which it has only the given kinds.
func (s server) generate(r *rand.Rand, kinds []string, accept func([]wire.ConfigEntry) bool) {
	s.generateKeys(r)
	s.generateEntries(r, kinds, accept)
	s.generateACLs(r)
	s.generateNodes(r)
	for _, name := range append(someOf(r, "geo", "a/b", ""), "always") {
		q := &api.PreparedQueryDefinition{Name: name, Service: api.ServiceQuery{Service: oneOf(r, "a", "b"), Tags: someOf(r, "x", "y"), OnlyPassing: r.IntN(2) == 0}}
		if name == "" || r.IntN(3) == 0 {
			q.Template.Type, q.Service.Failover.Datacenters, q.DNS.TTL = "name_prefix_match", someOf(r, "dc2"), "10s"
		}
		_, _, err := s.PreparedQuery().Create(q, nil)
		agenttest.Check(s, err)
	}
}

func (s server) generateKeys(r *rand.Rand) {
	segments := []string{"a", "A", "b", "", ".", "nul", "x y", "é", "a.kv.json", ".git", "b~", "a:b", "c.", "%2F", "q?#", "\n", strings.Repeat("l", 300)}
	values := []string{"", "1", "2\n", "a\r\nb", "\xff\x00", "\uFEFFtext", "(flags 7)\n1"}
	keys := []string{"app/x", "App/x", "/x", "nul/x"}
	for range oneOf(r, 5, 30, 300) {
		key := oneOf(r, "app/", "app/", "app/", "App/", "/", "nul/") + oneOf(r, segments...)
		for r.IntN(2) == 0 {
			key += "/" + oneOf(r, segments...)
		}
		keys = append(keys, key)
	}
	var ops api.TxnOps
	for _, key := range slices.DeleteFunc(keys, func(key string) bool { return strings.TrimSpace(key) != key }) {
		ops = append(ops, &api.TxnOp{KV: &api.KVTxnOp{Verb: api.KVSet, Key: key, Value: []byte(oneOf(r, values...)), Flags: oneOf[uint64](r, 0, 0, 0, 7, 1<<64-1)}})
	}
	for some := range slices.Chunk(ops, 64) {
		if ok, response, _, err := s.Txn().Txn(some, nil); !ok {
			s.Fatalf("writing keys: %v %v", response, err)
		}
	}
}

func hasValidChains(entries []wire.ConfigEntry) bool {
	_, err := state.InvalidChainsAmong(entries)
	return err == nil
}

// areAllWritable also excludes the entries that the servers keep, but reject as new ones: a TCP listener for an HTTP service, and
// permissive mTLS that the mesh entry forbids. TestServersRulesAreNotBypassed shows that apply does not force them into a cluster.
func areAllWritable(entries []wire.ConfigEntry) bool {
	for i, e := range entries {
		others := state.ViewOfEntries(slices.Delete(slices.Clone(entries), i, i+1))
		if others.ConfigSandbox().Apply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e}) != nil {
			return false
		}
	}
	return hasValidChains(entries)
}

// generateEntries writes random entries, as far as the servers and a function accept them.
func (s server) generateEntries(r *rand.Rand, kinds []string, accept func([]wire.ConfigEntry) bool) {
	stored := map[string]wire.ConfigEntry{}
	write := func(e wire.ConfigEntry) {
		if intentions, ok := e.(*wire.ServiceIntentions); ok && isConsul() {
			for _, source := range intentions.Sources {
				source.LegacyID, source.LegacyCreateTime, source.LegacyUpdateTime = "", nil, nil
			}
		}
		if e.GetKind() == api.ProxyDefaults && isConsul() { // 1.16 validates the entry as if it had no protocol
			return
		}
		configentry.Normalize(e)
		next := maps.Clone(stored)
		next[e.GetKind()+"/"+e.GetName()] = e
		if !slices.Contains(kinds, e.GetKind()) || !accept(slices.Collect(maps.Values(next))) {
			return
		}
		if _, err := s.Raw().Write("/v1/config", configentry.Render(e), nil, nil); err == nil {
			stored = next
		}
	}
	for range 10 + r.IntN(60) {
		write(configentrytest.Random(r))
	}
	for _, kind := range someOf(r, api.APIGateway, api.HTTPRoute, api.TCPRoute, api.FileSystemCertificate, api.TerminatingGateway, api.ExportedServices) {
		write(configentrytest.Example(s, kind, "example"))
	}
}

func (s server) generateACLs(r *rand.Rand) {
	links := []*api.ACLLink{{Name: "global-management"}}
	for _, name := range append(someOf(r, "p", "con", "Q"), "always") {
		rules := fmt.Sprintf("%s { policy = %q }%s", oneOf(r, `key_prefix ""`, `key "ab"`, `service "web"`), oneOf(r, "read", "write"), oneOf(r, "", "\n", "\r\n"))
		_, _, err := s.ACL().PolicyCreate(&api.ACLPolicy{Name: name, Rules: rules, Description: oneOf(r, "", "", "<a>"), Datacenters: oneOf(r, nil, nil, []string{"dc2", "dc1"})}, nil)
		agenttest.Check(s, err)
		links = append(links, &api.ACLLink{Name: name})
	}
	for _, name := range append(someOf(r, "r", "aux"), "always") {
		role := &api.ACLRole{Name: name, Policies: someOf(r, links...), NodeIdentities: someOf(r, &api.ACLNodeIdentity{NodeName: "n", Datacenter: "dc1"})}
		role.ServiceIdentities = someOf(r, &api.ACLServiceIdentity{ServiceName: "db", Datacenters: someOf(r, "dc1", "dc2")}, &api.ACLServiceIdentity{ServiceName: "web"})
		_, _, err := s.ACL().RoleCreate(role, nil)
		agenttest.Check(s, err)
	}
}

func (s server) generateNodes(r *rand.Rand) {
	for _, name := range append(someOf(r, "db.example", "db", "x y"), "always") {
		node := api.CatalogRegistration{Node: name, Address: oneOf(r, "192.0.2.1", "db.example.com"), NodeMeta: oneOf(r, nil, map[string]string{"a": ""})}
		register := func(request api.CatalogRegistration) {
			_, err := s.Catalog().Register(&request, nil)
			agenttest.Check(s, err)
		}
		register(node)
		for _, id := range someOf(r, "s1", "s2", "s/3") {
			request := node
			request.Service = &api.AgentService{ID: id, Service: oneOf(r, "a", "b"), Port: r.IntN(3), Tags: someOf(r, "x", "y"), Weights: oneOf(r, api.AgentWeights{}, api.AgentWeights{Passing: 3})}
			switch r.IntN(4) {
			case 0:
				request.Service.TaggedAddresses = map[string]api.ServiceAddress{"wan": {Address: "192.0.2.9", Port: 1}}
			case 1:
				request.Service.Kind, request.Service.Port = api.ServiceKindConnectProxy, 1
				request.Service.Proxy = &api.AgentServiceConnectProxyConfig{DestinationServiceName: "c", Upstreams: []api.Upstream{{DestinationName: "a", LocalBindPort: 2}}}
			}
			for _, check := range someOf(r, "c1", "c2") {
				definition := oneOf(r, api.HealthCheckDefinition{}, api.HealthCheckDefinition{TCP: "192.0.2.1:1", IntervalDuration: time.Minute}, api.HealthCheckDefinition{UDP: "192.0.2.1:1", IntervalDuration: time.Minute})
				request.Checks = append(request.Checks, &api.HealthCheck{CheckID: check, Name: check, ServiceID: oneOf(r, id, ""), Status: api.HealthPassing, Definition: definition})
			}
			register(request)
		}
	}
}

// generatedFields matches what the servers generate in a response, and the two spellings of an empty value.
var generatedFields = regexp.MustCompile(`"(CreateIndex|ModifyIndex|Hash|LegacyID|Legacy\w+Time)":("[^"]*"|\d+),?|"ID":"[0-9a-f-]{36}",?|"consul-virtual":\{[^}]*\},?`)

// dump returns the state as the API shows it, with one sorted line for each object.
func (s server) dump() (lines []string) {
	get := func(path string) (items []json.RawMessage) {
		if _, err := s.Raw().Query(path, &items, nil); err != nil && !strings.Contains(err.Error(), wire.ErrUnknownKind.Error()) {
			s.Fatalf("%s: %v", path, err)
		}
		return items
	}
	add := func(items ...json.RawMessage) {
		for _, item := range items {
			var tree any
			agenttest.Check(s, json.Unmarshal(regexp.MustCompile(`,\}`).ReplaceAll(generatedFields.ReplaceAll(item, nil), []byte("}")), &tree))
			text, _ := json.Marshal(withoutEmpty(tree))
			if !strings.Contains(string(text), `"Node":"agent"`) {
				lines = append(lines, string(text))
			}
		}
	}
	keys, _, err := s.KV().List("", nil)
	agenttest.Check(s, err)
	for _, p := range keys {
		lines = append(lines, fmt.Sprintf("%q %d %q", p.Key, p.Flags, p.Value))
	}
	for _, kind := range configentry.WritableKinds {
		add(get("/v1/config/" + kind)...)
	}
	add(slices.Concat(get("/v1/acl/roles"), get("/v1/query"), get("/v1/catalog/service/a"), get("/v1/catalog/service/b"), get("/v1/catalog/nodes"), get("/v1/health/state/any"))...)
	policies, _, err := s.ACL().PolicyList(nil)
	agenttest.Check(s, err)
	for _, p := range policies {
		var whole json.RawMessage
		_, err := s.Raw().Query("/v1/acl/policy/"+p.ID, &whole, nil)
		agenttest.Check(s, err)
		add(whole)
	}
	return slices.Sorted(slices.Values(lines))
}

// withoutEmpty removes empty values, and what the servers derive or keep in an arbitrary order.
func withoutEmpty(tree any) any {
	switch v := tree.(type) {
	case map[string]any:
		if _, isCheck := v["CheckID"]; isCheck { // the service's name and tags are copied when the check is written
			v["ServiceName"], v["ServiceTags"], v["Type"] = nil, nil, nil
		}
		if _, hasStatus := v["Status"].(map[string]any); hasStatus {
			v["Status"] = nil
		}
		for name, value := range v {
			if list, ok := value.([]any); ok && (name == "Policies" || name == "ServiceIdentities") {
				slices.SortFunc(list, func(a, b any) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
			}
			if v[name] = withoutEmpty(value); v[name] == nil {
				delete(v, name)
			}
		}
		if len(v) == 0 {
			return nil
		}
	case []any:
		if len(v) == 0 {
			return nil
		}
	}
	return tree
}

func (s server) expectDump(want []string, what string) {
	s.Helper()
	if got := s.dump(); !slices.Equal(got, want) {
		extra := slices.DeleteFunc(slices.Clone(got), func(line string) bool { return slices.Contains(want, line) })
		missing := slices.DeleteFunc(slices.Clone(want), func(line string) bool { return slices.Contains(got, line) })
		s.Fatalf("%s: the cluster has\n%s\ninstead of\n%s", what, strings.Join(extra, "\n"), strings.Join(missing, "\n"))
	}
}

func (s server) entries() (all []wire.ConfigEntry) {
	for _, kind := range configentry.WritableKinds {
		entries, _, _ := s.ConfigEntries().List(kind, nil) // Consul lacks a kind
		all = append(all, entries...)
	}
	return all
}

func (s server) restore(path string) {
	archive, err := os.Open(path)
	agenttest.Check(s, err)
	defer archive.Close()
	agenttest.Check(s, s.Snapshot().Restore(nil, archive))
	agenttest.Retry(s, "a consistent read", func() error {
		_, _, err := s.Catalog().Nodes(&api.QueryOptions{RequireConsistent: true})
		return err
	})
}

// TestExportCopiesAnyState applies the export of a random state to an empty cluster.
func TestExportCopiesAnyState(t *testing.T) {
	s := startServer(t)
	empty := s.save()
	for n := *seed; n < *seed+uint64(*pairs); n++ {
		s.restore(empty)
		s.generate(rand.New(rand.NewPCG(n, 1)), configentry.WritableKinds, hasValidChains)
		want, dir := s.dump(), filepath.Join(t.TempDir(), fmt.Sprint("seed", n))
		s.expect(0, "export "+dir)
		s.expect(0, "diff -prune "+dir)
		s.restore(empty)
		s.expect(0, "apply "+dir)
		s.expectDump(want, dir)
	}
}

// TestApplyReachesAnyState goes from one random state to another, with interruptions before or after random writes. The source is an
// export or a snapshot.
func TestApplyReachesAnyState(t *testing.T) {
	s := startServer(t)
	empty := s.save()
	for n := *seed; n < *seed+uint64(*pairs); n++ {
		r := rand.New(rand.NewPCG(n, 2))
		s.restore(empty)
		s.generate(r, configentry.WritableKinds, areAllWritable)
		want, source, target := s.dump(), s.save(), s.entries()
		if n%3 > 0 {
			source = filepath.Join(t.TempDir(), fmt.Sprint("seed", n))
			s.expect(0, "export "+source)
		}
		var kinds []string
		for _, e := range target {
			kinds = append(kinds, e.GetKind())
		}
		s.restore(empty)
		s.generate(r, kinds, hasValidChains)

		before, after := configentrytest.AllowedTraffic(s.entries()), configentrytest.AllowedTraffic(target)
		var remaining atomic.Int64 // the writes before the interruption
		var losesResponse atomic.Bool
		watched := s.through(func(path string, forward func()) {
			interrupts := remaining.Add(-1) == -1
			if !interrupts || losesResponse.Load() {
				forward()
			}
			if strings.HasPrefix(path, "/v1/config") {
				for what, allowed := range configentrytest.AllowedTraffic(s.entries()) {
					if allowed && !before[what] && !after[what] {
						t.Errorf("seed %d: a write allows %s, which both states deny", n, what)
					}
				}
			}
			if interrupts {
				panic(http.ErrAbortHandler)
			}
		})
		for range 4 {
			remaining.Store(r.Int64N(12))
			losesResponse.Store(r.IntN(2) == 0)
			if output, status := watched.run("apply", "-prune", source); status != 0 && !strings.Contains(output, "Possibly ") {
				t.Fatalf("seed %d: %s", n, output)
			}
		}
		remaining.Store(-1)
		watched.expect(0, "apply -prune "+source)
		s.expectDump(want, fmt.Sprint("seed ", n))
		s.expect(0, "diff -prune "+source, "No differences.")
		s.through(func(path string, _ func()) { t.Errorf("seed %d: a second apply writes %s", n, path) }).expect(0, "apply -prune "+source)
	}
}
