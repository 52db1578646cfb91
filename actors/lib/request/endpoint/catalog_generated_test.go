package endpoint

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// catalogRules are the rules of tokens that read all of a generated catalog, a part of it, or nothing.
var catalogRules = []string{
	`node_prefix "" { policy = "read" } service_prefix "" { policy = "read" }`,
	`node_prefix "" { policy = "read" } service_prefix "" { policy = "read" } node "n1" { policy = "deny" }`,
	`node_prefix "" { policy = "read" } service_prefix "" { policy = "read" } service "web" { policy = "deny" }`,
	`node_prefix "" { policy = "read" } service "db" { policy = "write" }`,
	`service_prefix "" { policy = "read" }`,
	`key "k" { policy = "read" }`,
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func generatedRegistration(r *rand.Rand) *wire.RegisterRequest {
	node, names := fmt.Sprint("n", r.IntN(5)), []string{"web", "Web", "db", "cache", "consul"}
	s := &wire.NodeService{ID: fmt.Sprint("s", r.IntN(5)), Service: oneOf(r, names...), Connect: wire.ServiceConnect{Native: r.IntN(8) == 0}}
	for range oneOf(r, 0, 1, 2, 30) {
		s.Tags = append(s.Tags, fmt.Sprint("t", r.IntN(40)))
	}
	switch s.Kind = oneOf(r, "", "", "", wire.ServiceKindConnectProxy, wire.ServiceKindIngressGateway); s.Kind {
	case wire.ServiceKindConnectProxy:
		s.Service, s.Proxy.DestinationServiceName, s.Proxy.DestinationServiceID = s.Service+"-proxy", s.Service, fmt.Sprint("s", r.IntN(5))
	case wire.ServiceKindIngressGateway:
		s.Service = "ingress"
	}
	req := &wire.RegisterRequest{
		Node: node, Address: "10.0.0.1", NodeMeta: map[string]string{"rack": oneOf(r, "a", "A", "b"), oneOf(r, "os", "zone"): ""}, Service: s, PeerName: oneOf(r, "", "", "", "", "east"),
	}
	s.PeerName = req.PeerName
	for _, id := range []string{"", s.ID} {
		status := oneOf(r, wire.HealthPassing, wire.HealthPassing, wire.HealthWarning, wire.HealthCritical)
		req.Checks = append(req.Checks, &wire.HealthCheck{Node: node, CheckID: "check-" + id, ServiceID: id, Status: status, PeerName: req.PeerName})
	}
	return req
}

// eachGeneratedCatalog calls visit after each of a seeded series of writes.
func eachGeneratedCatalog(t *testing.T, visit func(*state.View)) {
	for seed := range uint64(4) {
		r, s := rand.New(rand.NewPCG(seed, 0)), state.NewStore()
		for step := range 50 {
			write(t, s, func(tx *state.Tx) error {
				switch req := generatedRegistration(r); r.IntN(12) {
				case 0:
					tx.DeleteNode(req.Node)
				case 1, 2:
					tx.DeleteService(req.Node, req.Service.ID)
				default:
					return tx.EnsureRegistration(req)
				}
				return nil
			})
			if visit(s.View()); t.Failed() {
				t.Fatalf("seed %d, write %d", seed, step)
			}
		}
	}
}

func jsonOf[T any](t *testing.T, v T) string {
	t.Helper()
	encoded, err := json.Marshal(v)
	errorIs(t, err, "")
	return strings.ReplaceAll(string(encoded), `:[]`, `:null`) // the HTTP API does not distinguish them
}

// byNameOnly denies the permissions that cover all names, so that a read must check each item.
type byNameOnly struct{ acl.Rights }

func (b byNameOnly) Allows(r acl.Right) bool { return r.Access != acl.ReadAll && b.Rights.Allows(r) }

func TestCatalogListsAgreeWithChecksOfEachItem(t *testing.T) {
	rack := map[string]string{"rack": "a"}
	reads := []struct {
		method ReadMethod
		args   wire.Request
	}{
		{&ListNodes, &wire.DCSpecificRequest{NodeMetaFilters: rack}},
		{&ListNodes, &wire.DCSpecificRequest{NodeMetaFilters: map[string]string{"rack": "b", "os": ""}}},
		{&ListServices, &wire.DCSpecificRequest{}},
		{&ListServices, &wire.DCSpecificRequest{NodeMetaFilters: rack}},
		{&ListServices, &wire.DCSpecificRequest{NodeMetaFilters: rack, QueryOptions: wire.QueryOptions{Filter: `t1 not in ServiceTags`}}},
		{&ChecksInState, &wire.ChecksInStateRequest{State: wire.HealthAny, NodeMetaFilters: rack}},
		{&ChecksInState, &wire.ChecksInStateRequest{State: wire.HealthCritical}},
		{&NodeInfo, &wire.NodeSpecificRequest{Node: "n1"}},
		{&ServiceDump, &wire.ServiceDumpRequest{UseServiceKind: true}},
	}
	eachGeneratedCatalog(t, func(view *state.View) {
		for _, rules := range catalogRules {
			for _, read := range reads {
				got, want := read.method.NewReply(), read.method.NewReply()
				errorIs(t, read.method.EvalAny(&Env{View: view, Rights: tokenWith(rules)}, read.args, got), "")
				errorIs(t, read.method.EvalAny(&Env{View: view, Rights: byNameOnly{tokenWith(rules)}}, read.args, want), "")
				equal(t, read.method.Name()+" with "+rules, jsonOf(t, got), jsonOf(t, want))
			}
		}
	})
}

// dumpAtClient returns the reply to Internal.ServiceDump as a client agent decodes it.
func dumpAtClient(t *testing.T, env *Env, args wire.ServiceDumpRequest) *wire.IndexedNodesWithGateways {
	t.Helper()
	var sent, received wire.IndexedNodesWithGateways
	errorIs(t, ServiceDump.EvalAny(env, &args, &sent), "")
	encoded, err := wire.Encode(0, &sent)
	errorIs(t, err, "")
	errorIs(t, wire.Decode(encoded[1:], len(encoded), &received), "")
	return &received
}

func TestDumpFormsAgreeWithAllInstances(t *testing.T) {
	eachGeneratedCatalog(t, func(view *state.View) {
		for _, rules := range catalogRules {
			for _, args := range []wire.ServiceDumpRequest{{}, {PeerName: "east"}, {QueryOptions: wire.QueryOptions{Filter: `Node.Meta.rack == a`}}} {
				env := &Env{View: view, Rights: tokenWith(rules)}
				all := dumpAtClient(t, env, args)
				for _, args.Form = range []wire.DumpForm{wire.DumpSummaries, wire.DumpHealth} {
					got, health := dumpAtClient(t, env, args), args.Form == wire.DumpHealth
					equal(t, "instances in the reply", len(got.Nodes)+len(got.ImportedNodes), 0)
					equal(t, "QueryMeta", jsonOf(t, got.QueryMeta), jsonOf(t, all.QueryMeta))
					equal(t, string(args.Form), jsonOf(t, servicehealth.ListDump(got, health)), jsonOf(t, servicehealth.ListDump(all, health)))
					briefArgs := args
					briefArgs.Brief = true
					brief := dumpAtClient(t, env, briefArgs)
					equal(t, "briefs and summaries in the reply", [2]int{len(brief.Briefs), len(brief.Summaries)}, [2]int{len(got.Summaries), 0})
					equal(t, "QueryMeta of briefs", jsonOf(t, brief.QueryMeta), jsonOf(t, all.QueryMeta))
					var want []wire.BriefService // what a page decodes from the full form
					errorIs(t, json.Unmarshal([]byte(jsonOf(t, servicehealth.ListDump(all, health))), &want), "")
					for _, reply := range []*wire.IndexedNodesWithGateways{brief, all} {
						equal(t, "briefs", jsonOf(t, servicehealth.ListBriefs(reply, health)), jsonOf(t, append([]wire.BriefService{}, want...)))
					}
				}
				if args.Form = wire.DumpImports; args.PeerName == "" {
					all.Nodes, all.Gateways = nil, nil
					equal(t, "imports", jsonOf(t, dumpAtClient(t, env, args)), jsonOf(t, all))
				}
			}
		}
	})
}

func TestUsageAndTagsAgreeWithAllInstances(t *testing.T) {
	eachGeneratedCatalog(t, func(view *state.View) {
		want, names, tags := wire.ServiceUsage{ConnectServiceInstances: map[string]int{}, Nodes: view.NodeCount()}, map[string]bool{}, wire.Services{}
		for n := range view.EachInstance() {
			s := n.Service
			names[strings.ToLower(s.Service)] = true
			want.Services, want.ServiceInstances = len(names), want.ServiceInstances+1
			if s.Connect.Native {
				want.ConnectServiceInstances["connect-native"]++
			}
			if s.Kind != "" {
				want.ConnectServiceInstances[string(s.Kind)]++
			} else if s.Service != "consul" {
				want.BillableServiceInstances++
			}
			tags[s.Service] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(tags[s.Service], s.Tags))))
		}
		_, usage := view.ServiceUsage(nil)
		maps.DeleteFunc(usage.ConnectServiceInstances, func(_ string, n int) bool { return n == 0 })
		equal(t, "usage", jsonOf(t, usage), jsonOf(t, want))
		_, services := view.Services(nil, nil)
		equal(t, "tags", jsonOf(t, services), jsonOf(t, tags))
	})
}

// noReports is the traffic of a mesh in which every proxy is silent.
type noReports struct{ trafficrpc.Snapshot }

func (noReports) Reports(trafficrpc.Proxy) bool { return false }

func TestCoverageFollowsTheCatalog(t *testing.T) {
	kept := new(ProxyCache) // sees several stores, as after restores
	eachGeneratedCatalog(t, func(view *state.View) {
		for _, rules := range catalogRules {
			env := &Env{View: view, Rights: tokenWith(rules)}
			var want, got, involved trafficrpc.Response
			new(ProxyCache).AddCoverage(env, noReports{}, &trafficrpc.Query{Service: "db"}, &want)
			kept.AddCoverage(env, noReports{}, &trafficrpc.Query{Service: "db"}, &got)
			equal(t, "coverage", jsonOf(t, got), jsonOf(t, want))
			kept.AddCoverage(env, noReports{}, &trafficrpc.Query{Service: "db", Involved: true}, &involved)
			all := slices.Clone(want.Summary.Coverage) // each is silent, so the first one must remain
			want.Summary.Coverage = slices.DeleteFunc(want.Summary.Coverage, func(c telemetry.Coverage) bool { return c.Service != "db" && c.Service != all[0].Service })
			equal(t, "coverage of the involved services", jsonOf(t, involved.Summary), jsonOf(t, want.Summary))
			var series trafficrpc.Response
			kept.AddCoverage(env, noReports{}, &trafficrpc.Query{Service: "db", Involved: true, Series: true}, &series)
			if equal(t, "filtered, with the series", series.ResultsFilteredByACLs, want.ResultsFilteredByACLs); rules == catalogRules[0] {
				equal(t, "coverage with the series", jsonOf(t, series.Summary), jsonOf(t, want.Summary))
			}
		}
	})
}

func TestProxyListOutlastsOtherWrites(t *testing.T) {
	s, cache := linkedStore(t), new(ProxyCache)
	before := cache.list(s.View())
	write(t, s, func(tx *state.Tx) error {
		return tx.EnsureService("n", &wire.NodeService{ID: "plain", Service: "plain"})
	})
	equal(t, "the list was kept", cache.list(s.View()) == before, true)
}
