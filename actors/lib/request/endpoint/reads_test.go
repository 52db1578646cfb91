package endpoint

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-memdb"
	"github.com/hashicorp/serf/coordinate"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// summary returns the content of a reply as a short text.
func summary(reply any) string {
	var all []string
	add := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	switch r := reply.(type) {
	case *wire.IndexedNodes:
		for _, n := range r.Nodes {
			add("%s", n.Node)
		}
	case *wire.IndexedServices:
		for _, name := range slices.Sorted(maps.Keys(r.Services)) {
			add("%s=%s", name, strings.Join(r.Services[name], ","))
		}
	case *wire.IndexedServiceList:
		for _, s := range r.Services {
			add("%s", s.Name)
		}
	case *wire.IndexedServiceNodes:
		for _, s := range r.ServiceNodes {
			add("%s/%s", s.Node, s.ServiceID)
		}
	case *wire.IndexedNodeServices:
		if r.NodeServices != nil {
			add("%s:", r.NodeServices.Node.Node)
			all = append(all, slices.Sorted(maps.Keys(r.NodeServices.Services))...)
		}
	case *wire.IndexedNodeServiceList:
		if r.NodeServices.Node != nil {
			add("%s:", r.NodeServices.Node.Node)
		}
		for _, s := range r.NodeServices.Services {
			add("%s", s.ID)
		}
	case *wire.IndexedHealthChecks:
		for _, c := range r.HealthChecks {
			add("%s/%s", c.Node, c.CheckID)
		}
	case *wire.IndexedCheckServiceNodes:
		for _, n := range r.Nodes {
			add("%s/%s", n.Node.Node, n.Service.ID)
		}
	case *wire.IndexedNodesWithGateways:
		for _, n := range r.Nodes {
			add("%s/%s", n.Node.Node, n.Service.ID)
		}
	case *wire.IndexedDirEntries:
		for _, e := range r.Entries {
			add("%s", e.Key)
		}
	case *wire.IndexedKeyList:
		all = r.Keys
	case *wire.IndexedSessions:
		for _, s := range r.Sessions {
			add("%s", s.ID)
		}
	case *wire.IndexedNodeDump:
		for _, n := range r.Dump {
			add("%s(%d,%d)", n.Node, len(n.Services), len(n.Checks))
		}
	case *wire.IndexedCoordinates:
		add("%d", len(r.Coordinates))
	case *wire.AutopilotConfig:
		add("%d", r.MaxTrailingLogs)
	case *wire.Usage:
		for _, usage := range r.Usage {
			add("%d nodes", usage.Nodes)
		}
	case *wire.ProxyCount:
		add("%d proxies", r.Proxies)
	case *wire.TxnReadResponse:
		for _, e := range r.Errors {
			add("%s", e.Error())
		}
		for _, res := range r.Results {
			add("%s", res.KV.Key)
		}
	}
	return strings.Join(all, " ")
}

// TestReads looks up each read by its name and evaluates it.
func TestReads(t *testing.T) {
	dc := wire.DCSpecificRequest{Datacenter: "dc1"}
	filter := func(expr string) wire.QueryOptions { return wire.QueryOptions{Filter: expr} }
	get := func(key string) wire.TxnOps {
		return wire.TxnOps{{KV: &wire.TxnKVOp{Verb: wire.KVGet, DirEnt: wire.DirEntry{Key: key}}}}
	}
	tests := []struct {
		name, method string
		args         wire.Request
		want         string
		err          string
		rights       acl.Rights
		filtered     bool
	}{
		{name: "nodes", method: "Catalog.ListNodes", args: &dc, want: "n1 n2"},
		{name: "nodes_by_meta", method: "Catalog.ListNodes", args: &wire.DCSpecificRequest{NodeMetaFilters: map[string]string{"rack": "r1"}}, want: "n1"},
		{name: "nodes_by_filter", method: "Catalog.ListNodes", args: &wire.DCSpecificRequest{QueryOptions: filter("Meta.rack==r1")}, want: "n1"},
		{name: "nodes_allowed", method: "Catalog.ListNodes", args: &dc, rights: allowOnly{"n2": true}, want: "n2", filtered: true},
		{name: "nodes_of_a_peer", method: "Catalog.ListNodes", args: &wire.DCSpecificRequest{PeerName: "p"}, want: ""},
		{name: "services", method: "Catalog.ListServices", args: &dc, want: "db= web=blue,v1,v2"},
		{name: "services_by_meta", method: "Catalog.ListServices", args: &wire.DCSpecificRequest{NodeMetaFilters: map[string]string{"rack": "r1"}}, want: "web=blue,v1"},
		{name: "services_by_filter", method: "Catalog.ListServices", args: &wire.DCSpecificRequest{QueryOptions: filter("v2 in ServiceTags")}, want: "web=v2"},
		{name: "services_by_filter_on_the_node", method: "Catalog.ListServices", args: &wire.DCSpecificRequest{QueryOptions: filter("NodeMeta.rack == r1")}, want: "web=blue,v1"},
		{name: "services_allowed", method: "Catalog.ListServices", args: &dc, rights: allowOnly{"db": true}, want: "db=", filtered: true},
		{name: "service_names", method: "Catalog.ServiceList", args: &dc, want: "db web"},
		{name: "service_names_allowed", method: "Catalog.ServiceList", args: &dc, rights: allowOnly{"db": true}, want: "db", filtered: true},
		{name: "instances", method: "Catalog.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web"}, want: "n1/w1 n2/w2"},
		{name: "instances_by_tag", method: "Catalog.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web", TagFilter: true, ServiceTags: []string{"V2"}}, want: "n2/w2"},
		{name: "instances_by_deprecated_tag", method: "Catalog.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web", TagFilter: true, ServiceTag: "v1"}, want: "n1/w1"},
		{name: "instances_by_meta", method: "Catalog.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web", NodeMetaFilters: map[string]string{"rack": "r1"}}, want: "n1/w1"},
		{name: "instances_by_filter", method: "Catalog.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web", QueryOptions: filter("ServicePort == 81")}, want: "n2/w2"},
		{name: "instances_without_a_service", method: "Catalog.ServiceNodes", args: &wire.ServiceSpecificRequest{}, err: "Must provide service name"},
		{name: "instances_at_an_address", method: "Catalog.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceAddress: "9.9.9.9"}, want: ""},
		{name: "instances_allowed", method: "Catalog.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web"}, rights: allowOnly{"n2": true, "web": true}, want: "n2/w2", filtered: true},
		{name: "proxies", method: "Catalog.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web", Connect: true}, want: ""},
		{name: "node_services", method: "Catalog.NodeServices", args: &wire.NodeSpecificRequest{Node: "n2"}, want: "n2: d w2"},
		{name: "node_services_by_filter", method: "Catalog.NodeServices", args: &wire.NodeSpecificRequest{Node: "n2", QueryOptions: filter("Service == web")}, want: "n2: w2"},
		{name: "node_services_without_a_node", method: "Catalog.NodeServices", args: &wire.NodeSpecificRequest{}, err: "Must provide node"},
		{name: "node_services_unknown", method: "Catalog.NodeServices", args: &wire.NodeSpecificRequest{Node: "nope"}, want: ""},
		{name: "node_services_forbidden", method: "Catalog.NodeServices", args: &wire.NodeSpecificRequest{Node: "n2"}, rights: allowOnly{}, want: "", filtered: true},
		{name: "node_services_allowed", method: "Catalog.NodeServices", args: &wire.NodeSpecificRequest{Node: "n2"}, rights: allowOnly{"n2": true, "db": true}, want: "n2: d", filtered: true},
		{name: "node_service_list", method: "Catalog.NodeServiceList", args: &wire.NodeSpecificRequest{Node: idA}, want: "n1: w1"},
		{name: "node_service_list_without_a_node", method: "Catalog.NodeServiceList", args: &wire.NodeSpecificRequest{}, err: "Must provide node"},
		{name: "node_service_list_unknown", method: "Catalog.NodeServiceList", args: &wire.NodeSpecificRequest{Node: "nope"}, want: ""},
		{name: "node_service_list_forbidden", method: "Catalog.NodeServiceList", args: &wire.NodeSpecificRequest{Node: "n1"}, rights: allowOnly{}, want: "", filtered: true},
		{name: "node_service_list_allowed", method: "Catalog.NodeServiceList", args: &wire.NodeSpecificRequest{Node: "n2"}, rights: allowOnly{"n2": true, "db": true}, want: "n2: d", filtered: true},
		{name: "checks_in_state", method: "Health.ChecksInState", args: &wire.ChecksInStateRequest{State: "critical"}, want: "n2/c2"},
		{name: "checks_in_any_state", method: "Health.ChecksInState", args: &wire.ChecksInStateRequest{State: "any"}, want: "n1/c1 n1/serfHealth n2/c2"},
		{name: "checks_in_state_by_meta", method: "Health.ChecksInState", args: &wire.ChecksInStateRequest{State: "any", NodeMetaFilters: map[string]string{"os": "linux"}}, want: "n1/c1 n1/serfHealth"},
		{name: "checks_in_state_allowed", method: "Health.ChecksInState", args: &wire.ChecksInStateRequest{State: "any"}, rights: allowOnly{"n1": true}, want: "n1/serfHealth", filtered: true},
		{name: "node_checks", method: "Health.NodeChecks", args: &wire.NodeSpecificRequest{Node: "n1"}, want: "n1/c1 n1/serfHealth"},
		{name: "node_checks_by_filter", method: "Health.NodeChecks", args: &wire.NodeSpecificRequest{Node: "n1", QueryOptions: filter("ServiceName is empty")}, want: "n1/serfHealth"},
		{name: "service_checks", method: "Health.ServiceChecks", args: &wire.ServiceSpecificRequest{ServiceName: "web"}, want: "n1/c1 n2/c2"},
		{name: "service_checks_by_tag", method: "Health.ServiceChecks", args: &wire.ServiceSpecificRequest{ServiceName: "web", TagFilter: true}, err: "Tag filtering is not supported"},
		{name: "health", method: "Health.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web"}, want: "n1/w1 n2/w2"},
		{name: "health_by_tag", method: "Health.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web", TagFilter: true, ServiceTags: []string{"v2"}}, want: "n2/w2"},
		{name: "health_by_check", method: "Health.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web", QueryOptions: filter("Checks.Status==warning")}, want: "n1/w1"},
		{name: "health_by_service_meta", method: "Health.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web", QueryOptions: filter("Service.Meta.os==linux")}, want: "n1/w1"},
		{name: "health_by_node_meta", method: "Health.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web", NodeMetaFilters: map[string]string{"rack": "r1"}}, want: "n1/w1"},
		{name: "health_without_critical_instances", method: "Health.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web", HealthFilterType: wire.HealthFilterNotCritical}, want: "n1/w1"},
		{name: "health_of_passing_instances", method: "Health.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web", HealthFilterType: wire.HealthFilterPassing}, want: ""},
		{name: "health_of_a_passing_instance", method: "Health.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "db", HealthFilterType: wire.HealthFilterPassing}, want: "n2/d"},
		{name: "health_without_a_service", method: "Health.ServiceNodes", args: &wire.ServiceSpecificRequest{}, err: "Must provide service name"},
		{name: "health_allowed", method: "Health.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web"}, rights: allowOnly{"n1": true, "web": true}, want: "n1/w1", filtered: true},
		{name: "health_through_the_mesh", method: "Health.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web", Connect: true}, want: ""},
		{name: "health_of_gateways", method: "Health.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web", Ingress: true}, want: ""},
		{name: "services_of_an_unknown_gateway", method: "Catalog.GatewayServices", args: &wire.ServiceSpecificRequest{ServiceName: "in"}, want: ""},
		{name: "services_of_a_gateway_without_a_name", method: "Catalog.GatewayServices", args: &wire.ServiceSpecificRequest{}, err: "Must provide service name"},
		{name: "health_by_bad_filter", method: "Health.ServiceNodes", args: &wire.ServiceSpecificRequest{ServiceName: "web", QueryOptions: filter("bad(")},
			err: `Failed to create boolean expression evaluator: 1:4 (3): no match found, expected: "!=", ".", "==", "[", [ \t\r\n] or [a-zA-Z0-9_/]`},
		{name: "key", method: "KVS.Get", args: &wire.KeyRequest{Key: "a/1"}, want: "a/1"},
		{name: "key_missing", method: "KVS.Get", args: &wire.KeyRequest{Key: "nope"}, err: "not found"},
		{name: "key_forbidden", method: "KVS.Get", args: &wire.KeyRequest{Key: "a/1"}, rights: allowOnly{}, err: "Permission denied"},
		{name: "key_list", method: "KVS.List", args: &wire.KeyRequest{Key: "a/"}, want: "a/1 a/b/2"},
		{name: "key_list_allowed", method: "KVS.List", args: &wire.KeyRequest{}, rights: allowOnly{"": true, "a/1": true}, want: "a/1", filtered: true},
		{name: "key_list_forbidden", method: "KVS.List", args: &wire.KeyRequest{}, rights: allowOnly{}, err: "Permission denied"},
		{name: "key_names", method: "KVS.ListKeys", args: &wire.KeyListRequest{Prefix: "a/", Seperator: "/"}, want: "a/1 a/b/"},
		{name: "key_names_forbidden", method: "KVS.ListKeys", args: &wire.KeyListRequest{}, rights: allowOnly{}, err: "Permission denied"},
		{name: "session", method: "Session.Get", args: &wire.SessionSpecificRequest{SessionID: idSess}, want: idSess},
		{name: "session_by_deprecated_field", method: "Session.Get", args: &wire.SessionSpecificRequest{Session: idSess}, want: idSess},
		{name: "session_missing", method: "Session.Get", args: &wire.SessionSpecificRequest{SessionID: "nope"}, err: "not found"},
		{name: "session_forbidden", method: "Session.Get", args: &wire.SessionSpecificRequest{SessionID: idSess}, rights: allowOnly{}, want: "", filtered: true},
		{name: "sessions", method: "Session.List", args: &wire.SessionSpecificRequest{}, want: idSess},
		{name: "sessions_of_a_node", method: "Session.NodeSessions", args: &wire.NodeSpecificRequest{Node: "n2"}, want: ""},
		{name: "coordinates", method: "Coordinate.ListNodes", args: &dc, want: "0"},
		{name: "coordinates_of_a_node", method: "Coordinate.Node", args: &wire.NodeSpecificRequest{Node: "n1"}, want: "0"},
		{name: "coordinates_forbidden", method: "Coordinate.Node", args: &wire.NodeSpecificRequest{Node: "n1"}, rights: allowOnly{}, err: "Permission denied"},
		{name: "autopilot_not_initialized", method: "Operator.AutopilotGetConfiguration", args: &dc, err: "autopilot config not initialized yet"},
		{name: "autopilot_forbidden", method: "Operator.AutopilotGetConfiguration", args: &dc, rights: allowOnly{}, err: "Permission denied"},
		{name: "usage", method: "Operator.Usage", args: &wire.OperatorUsageRequest{DCSpecificRequest: dc}, want: "2 nodes"},
		{name: "usage_forbidden", method: "Operator.Usage", args: &wire.OperatorUsageRequest{}, rights: allowOnly{}, err: "Permission denied"},
		{name: "proxies", method: "Catalog.ProxyCount", args: &dc, want: "0 proxies"},
		{name: "proxies_forbidden", method: "Catalog.ProxyCount", args: &dc, rights: allowOnly{}, err: "Permission denied"},
		{name: "mesh_settings", method: "ConfigEntry.Get", args: &wire.ConfigEntryQuery{Kind: "proxy-defaults", Name: "global"}, rights: allowOnly{}, err: "not found"},
		{name: "mesh_settings_for_an_unknown_token", method: "ConfigEntry.Get", args: &wire.ConfigEntryQuery{Kind: "proxy-defaults", Name: "global"}, rights: &acl.Unresolved{Err: wire.ErrACLNotFound}, err: "ACL not found"},
		{name: "node_info", method: "Internal.NodeInfo", args: &wire.NodeSpecificRequest{Node: "n2"}, want: "n2(2,1)"},
		{name: "node_dump", method: "Internal.NodeDump", args: &dc, want: "n1(1,2) n2(2,1)"},
		{name: "node_dump_allowed", method: "Internal.NodeDump", args: &dc, rights: allowOnly{"n2": true, "db": true}, want: "n2(1,0)", filtered: true},
		{name: "node_dump_by_filter", method: "Internal.NodeDump", args: &wire.DCSpecificRequest{QueryOptions: filter("Node == n2")}, want: "n2(2,1)"},
		{name: "service_dump", method: "Internal.ServiceDump", args: &wire.ServiceDumpRequest{}, want: "n1/w1 n2/d n2/w2"},
		{name: "service_dump_of_proxies", method: "Internal.ServiceDump", args: &wire.ServiceDumpRequest{UseServiceKind: true, ServiceKind: wire.ServiceKindConnectProxy}, want: ""},
		{name: "txn", method: "Txn.Read", args: &wire.TxnReadRequest{Ops: get("a/1")}, want: "a/1"},
		{name: "txn_with_errors", method: "Txn.Read", args: &wire.TxnReadRequest{Ops: get("none")}, want: `op 0: key "none" doesn't exist`},
		{name: "txn_filtered", method: "Txn.Read", args: &wire.TxnReadRequest{Ops: get("a/1")}, rights: allowOnly{}, want: "", filtered: true},
		{name: "txn_with_an_unknown_verb", method: "Txn.Read", args: &wire.TxnReadRequest{Ops: wire.TxnOps{{KV: &wire.TxnKVOp{Verb: "odd", DirEnt: wire.DirEntry{Key: "t"}}}}}, want: "op 0: unknown KV operation: odd"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			m, ok := Lookup(tt.method)
			if !ok {
				t.Fatalf("no method %s", tt.method)
			}
			reply := m.NewReply()
			err := m.(ReadMethod).EvalAny(&Env{View: testStore(t).View(), Rights: orEverything(tt.rights)}, tt.args, reply)
			errorIs(t, err, tt.err)
			if err == nil {
				equal(t, "reply", summary(reply), tt.want)
			}
			if meta, ok := reply.(wire.Reply); ok {
				equal(t, "ResultsFilteredByACLs", meta.Meta().ResultsFilteredByACLs, tt.filtered)
				if err == nil && !strings.HasPrefix(tt.method, "Txn") && !strings.HasPrefix(tt.method, "Coordinate") &&
					tt.want != "" && meta.Meta().Index == 0 {
					t.Error("the reply has no index")
				}
			}
		})
	}
}

// TestOperationsCheckRights checks the rights of the caller for the operations that are
// neither a read nor a write.
func TestOperationsCheckRights(t *testing.T) {
	env := func(a acl.Rights) *Env { return &Env{View: testStore(t).View(), Rights: orEverything(a)} }
	for _, tt := range []struct {
		name, node string
		rights     acl.Rights
		known      bool
		err        string
	}{
		{name: "known", node: "n1", known: true},
		{name: "unknown", node: "n9"},
		{name: "allowed", node: "n1", rights: allowOnly{"n1": true}, known: true},
		{name: "forbidden", node: "n1", rights: allowOnly{"n2": true}, err: "Permission denied"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			known, err := CheckCoordinateUpdate(env(tt.rights), tt.node)
			errorIs(t, err, tt.err)
			equal(t, "known", known, tt.known)
		})
	}
}

func TestSessionRenew(t *testing.T) {
	tests := []struct {
		name, id string
		rights   acl.Rights
		want     int // sessions
		err      string
	}{
		{name: "there", id: idSess, want: 1},
		{name: "missing", id: "nope"},
		{name: "allowed", id: idSess, rights: allowOnly{"n1": true}, want: 1},
		{name: "forbidden", id: idSess, rights: allowOnly{}, err: "Permission denied"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var reply wire.IndexedSessions
			err := SessionRenew.Eval(&Env{View: testStore(t).View(), Rights: orEverything(tt.rights)}, &wire.SessionSpecificRequest{Session: tt.id}, &reply)
			errorIs(t, err, tt.err)
			equal(t, "sessions", len(reply.Sessions), tt.want)
		})
	}
}

// TestReadsDoNotChangeTheState evaluates all reads twice, and in between with rights that hide
// some results. The answers must stay the same.
func TestReadsDoNotChangeTheState(t *testing.T) {
	v := testStore(t).View()
	evaluate := func(env *Env) string {
		env.View = v
		var all []string
		for _, m := range Methods {
			read, ok := m.(ReadMethod)
			if !ok {
				continue
			}
			args, reply := m.NewArgs(), m.NewReply()
			switch a := args.(type) {
			case *wire.NodeSpecificRequest:
				a.Node = "n2"
			case *wire.ServiceSpecificRequest:
				a.ServiceName = "web"
			case *wire.ChecksInStateRequest:
				a.State = wire.HealthAny
			}
			_ = read.EvalAny(env, args, reply)
			all = append(all, m.Name()+": "+summary(reply))
		}
		return strings.Join(all, "\n")
	}
	before := evaluate(&Env{Rights: acl.Everything})
	evaluate(&Env{Rights: allowOnly{"n2": true, "db": true, "": true, "a/1": true}})
	equal(t, "answers", evaluate(&Env{Rights: acl.Everything}), before)
}

func TestNotModified(t *testing.T) {
	v := testStore(t).View()
	var first wire.IndexedNodes
	if err := ListNodes.Eval(&Env{View: v, Rights: acl.Everything}, &wire.DCSpecificRequest{}, &first); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name string
		opts wire.QueryOptions
		want bool
	}{
		{"same_index", wire.QueryOptions{AllowNotModifiedResponse: true, MinQueryIndex: first.Index}, true},
		{"not_asked_for", wire.QueryOptions{MinQueryIndex: first.Index}, false},
		{"another_index", wire.QueryOptions{AllowNotModifiedResponse: true, MinQueryIndex: first.Index - 1}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var again wire.IndexedNodes
			if err := ListNodes.Eval(&Env{View: v, Rights: acl.Everything}, &wire.DCSpecificRequest{QueryOptions: tt.opts}, &again); err != nil {
				t.Fatal(err)
			}
			equal(t, "NotModified", again.NotModified, tt.want)
			equal(t, "without nodes", again.Nodes == nil, tt.want)
		})
	}
}

func TestNear(t *testing.T) {
	s := testStore(t)
	at := func(x float64) *coordinate.Coordinate {
		c := coordinate.NewCoordinate(coordinate.DefaultConfig())
		c.Vec[0] = x
		return c
	}
	write(t, s, func(tx *state.Tx) error {
		if err := tx.EnsureNode(&wire.Node{Node: "nowhere"}); err != nil {
			return err
		}
		if err := tx.EnsureNode(&wire.Node{Node: "zz"}); err != nil {
			return err
		}
		tx.UpdateCoordinates(wire.Coordinates{
			{Node: "n1", Coord: at(1)}, {Node: "n2", Coord: at(0.1)}, {Node: "zz", Coord: at(0)}, {Node: "zz", Segment: "other", Coord: at(9)},
		})
		return nil
	})
	for _, tt := range []struct {
		name   string
		source wire.QuerySource
		want   string
	}{
		{"no_source", wire.QuerySource{}, "n1 n2 nowhere zz"},
		{"a_node", wire.QuerySource{Node: "zz", Datacenter: "dc1"}, "zz n2 n1 nowhere"},
		{"a_node_without_a_coordinate", wire.QuerySource{Node: "nowhere"}, "n1 n2 nowhere zz"},
		{"a_node_of_another_datacenter", wire.QuerySource{Node: "zz", Datacenter: "dc2"}, "n1 n2 nowhere zz"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var reply wire.IndexedNodes
			if err := ListNodes.Eval(&Env{View: s.View(), Rights: acl.Everything}, &wire.DCSpecificRequest{Datacenter: "dc1", Source: tt.source}, &reply); err != nil {
				t.Fatal(err)
			}
			equal(t, "nodes", summary(&reply), tt.want)
		})
	}
}

// TestBlocking passes the results of evaluations to Blocking until the query is answered. A
// result is an index, with "!" for ErrNotFound.
func TestBlocking(t *testing.T) {
	boom := errors.New("boom")
	tests := []struct {
		name  string
		min   uint64
		evals []string
		want  int // which evaluation answers, 0 for none
	}{
		{"does_not_wait", 0, []string{"5"}, 1},
		{"changed_already", 4, []string{"5"}, 1},
		{"changes_later", 5, []string{"5", "5", "6"}, 3},
		{"never_changes", 5, []string{"5", "5"}, 0},
		{"nothing_was_ever_written", 1, []string{"0"}, 0},
		{"missing_and_does_not_wait", 0, []string{"5!"}, 1},
		{"missing_since_an_older_index", 4, []string{"5!"}, 1},
		{"still_missing", 5, []string{"5!", "6!", "7!"}, 0},
		{"missing_and_then_created", 5, []string{"5!", "6!", "7"}, 3},
		{"deleted", 5, []string{"5", "6!"}, 2},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			b := Blocking{Min: tt.min}
			for i, eval := range tt.evals {
				var index uint64
				fmt.Sscan(strings.TrimSuffix(eval, "!"), &index)
				var err error
				if strings.HasSuffix(eval, "!") {
					err = ErrNotFound
				}
				done, err := b.Done(index, err)
				if err != nil {
					t.Fatal(err)
				}
				equal(t, fmt.Sprintf("answered by evaluation %d", i+1), done, tt.want == i+1)
			}
		})
	}
	b := Blocking{Min: 9}
	if done, err := b.Done(1, boom); !done || !errors.Is(err, boom) {
		t.Errorf("an error: %v, %v", done, err)
	}
}

func TestReadsWatch(t *testing.T) {
	s := testStore(t)
	ws := memdb.NewWatchSet()
	if err := KVGet.Eval(&Env{View: s.View(), Watch: ws, Rights: acl.Everything}, &wire.KeyRequest{Key: "new"}, new(wire.IndexedDirEntries)); !errors.Is(err, ErrNotFound) {
		t.Fatal(err)
	}
	write(t, s, func(tx *state.Tx) error { tx.KVSSet(&wire.DirEntry{Key: "new"}); return nil })
	ws.Watch(nil) // hangs if the write does not close a channel
}

func TestRegistry(t *testing.T) {
	seen := map[string]bool{}
	for _, m := range Methods {
		if seen[m.Name()] {
			t.Errorf("%s is in Methods twice", m.Name())
		}
		seen[m.Name()] = true
		found, ok := Lookup(m.Name())
		if !ok || found != m {
			t.Errorf("Lookup(%s) = %v, %v", m.Name(), found, ok)
		}
		read, isRead := m.(ReadMethod)
		w, isWrite := m.(WriteMethod)
		if isRead == isWrite {
			t.Errorf("%s: read %v, write %v", m.Name(), isRead, isWrite)
		}
		if m.NewArgs().IsRead() != isRead {
			t.Errorf("%s: IsRead of the arguments is wrong", m.Name())
		}
		wrong := struct{ wire.Request }{}
		switch {
		case isRead:
			if read.EvalAny(&Env{}, wrong, m.NewReply()) == nil || read.EvalAny(&Env{}, m.NewArgs(), 1) == nil {
				t.Errorf("%s accepts a wrong type", m.Name())
			}
		default:
			_, a := w.PrepareAny(&Env{}, wrong, m.NewReply())
			_, b := w.PrepareAny(&Env{}, m.NewArgs(), 1)
			if a == nil || b == nil || w.ResultAny(&Env{}, nil, 1) == nil {
				t.Errorf("%s accepts a wrong type", m.Name())
			}
		}
	}
	if _, ok := Lookup("Nope.Nope"); ok {
		t.Error("Nope.Nope is a method")
	}
}

// meshStore returns a store with config entries for the mesh.
func meshStore(t *testing.T) *state.Store {
	s := testStore(t)
	for _, text := range []string{
		`{"Kind": "service-intentions", "Name": "web", "Sources": [{"Name": "a", "Action": "deny"}, {"Name": "b", "Action": "allow"}]}`,
		`{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http", "x": 1}, "MeshGateway": {"Mode": "local"}}`,
		`{"Kind": "service-defaults", "Name": "web", "Protocol": "grpc", "MaxInboundConnections": 5, "UpstreamConfig": {"Defaults": {"ConnectTimeoutMs": 7}, "Overrides": [{"Name": "db", "Protocol": "tcp"}]}}`,
		`{"Kind": "service-defaults", "Name": "api", "Protocol": "http2"}`,
	} {
		e, err := configentry.DecodeJSON([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		configentry.Normalize(e)
		write(t, s, func(tx *state.Tx) error {
			_, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: e})
			return err
		})
	}
	return s
}

// TestIntentionReads sends what the HTTP listeners of Consul's client agents send.
func TestIntentionReads(t *testing.T) {
	s := meshStore(t)
	env := func(rights acl.Rights) *Env { return &Env{View: s.View(), Rights: rights, Watch: memdb.NewWatchSet()} }
	names := func(all []*wire.Intention) string {
		var texts []string
		for _, i := range all {
			texts = append(texts, i.SourceName+">"+i.DestinationName+"="+string(i.Action))
		}
		return strings.Join(texts, " ")
	}
	var list, one wire.IndexedIntentions
	errorIs(t, IntentionList.Eval(env(acl.Everything), &wire.IntentionListRequest{}, &list), "")
	equal(t, "all", names(list.Intentions)+" "+list.DataOrigin, "a>web=deny b>web=allow config")
	pair := &wire.IntentionPair{SourceName: "b", DestinationName: "web"}
	errorIs(t, IntentionGet.Eval(env(acl.Everything), &wire.IntentionQueryRequest{Exact: pair}, &one), "")
	equal(t, "the exact one", names(one.Intentions), "b>web=allow")
	errorIs(t, IntentionGet.Eval(env(acl.Everything), &wire.IntentionQueryRequest{IntentionID: idA}, &one), "Intention not found")
	errorIs(t, IntentionGet.Eval(env(allowOnly{}), &wire.IntentionQueryRequest{Exact: pair}, &one), wire.ErrPermissionDenied.Error())

	var matches wire.IndexedIntentionMatches
	match := &wire.IntentionMatch{Type: "destination", Entries: []wire.IntentionMatchEntry{{Name: "web"}, {Name: "db"}}}
	errorIs(t, IntentionMatch.Eval(env(acl.Everything), &wire.IntentionQueryRequest{Match: match}, &matches), "")
	equal(t, "the lists", len(matches.Matches), 2)
	equal(t, "for web", names(matches.Matches[0]), "a>web=deny b>web=allow")
	errorIs(t, IntentionMatch.Eval(env(allowOnly{"web": true}), &wire.IntentionQueryRequest{Match: match}, &matches), wire.ErrPermissionDenied.Error())

	for _, tt := range []struct {
		source, destination string
		deny, want          bool
	}{{"a", "web", false, false}, {"b", "web", true, true}, {"a", "db", false, true}, {"a", "db", true, false}} {
		e := env(acl.Everything)
		e.DenyIntentions = tt.deny
		var decision wire.IntentionDecision
		errorIs(t, IntentionCheck.Eval(e, &wire.IntentionQueryRequest{Check: &wire.IntentionPair{SourceName: tt.source, DestinationName: tt.destination}}, &decision), "")
		equal(t, fmt.Sprintf("%+v", tt), decision.Allowed, tt.want)
	}
	for _, eval := range []error{
		IntentionMatch.Eval(env(acl.Everything), &wire.IntentionQueryRequest{}, &matches),
		IntentionCheck.Eval(env(acl.Everything), &wire.IntentionQueryRequest{}, new(wire.IntentionDecision)),
	} {
		if eval == nil {
			t.Error("a request that asks for nothing is answered")
		}
	}
}

// TestUpstreams lists where a transparent proxy may connect to.
func TestUpstreams(t *testing.T) {
	s := meshStore(t)
	for _, service := range []string{"a", "b", "c", "web"} {
		write(t, s, func(tx *state.Tx) error {
			return tx.EnsureRegistration(&wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Datacenter: "dc1", Service: &wire.NodeService{ID: service, Service: service}})
		})
	}
	for _, tt := range []struct {
		service string
		deny    bool
		want    []wire.ServiceName
	}{
		{"a", false, []wire.ServiceName{{Name: "b"}, {Name: "c"}}},
		{"b", false, []wire.ServiceName{{Name: "a"}, {Name: "c"}, {Name: "web"}}},
		{"b", true, []wire.ServiceName{{Name: "web"}}},
	} {
		var reply wire.IndexedServiceList
		env := &Env{View: s.View(), Rights: acl.Everything, Watch: memdb.NewWatchSet(), DenyIntentions: tt.deny}
		errorIs(t, IntentionUpstreams.Eval(env, &wire.ServiceSpecificRequest{ServiceName: tt.service}, &reply), "")
		got := slices.DeleteFunc(reply.Services, func(n wire.ServiceName) bool { return !slices.Contains([]string{"a", "b", "c", "web"}, n.Name) })
		equal(t, fmt.Sprintf("%+v", tt), fmt.Sprint(got), fmt.Sprint(tt.want))
	}
}

// TestCentralConfig merges the settings of config entries into a proxy. Those of its registration have priority.
func TestCentralConfig(t *testing.T) {
	s := meshStore(t)
	write(t, s, func(tx *state.Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Datacenter: "dc1", Service: &wire.NodeService{
			Kind: wire.ServiceKindConnectProxy, ID: "p", Service: "p", Port: 1,
			Proxy: wire.ConnectProxyConfig{DestinationServiceName: "web", Config: map[string]any{"x": 2}, Upstreams: []wire.Upstream{{DestinationName: "db", LocalBindPort: 5}}},
		}})
	})
	for _, merge := range []bool{true, false} {
		var reply wire.IndexedCheckServiceNodes
		env := &Env{View: s.View(), Rights: acl.Everything, Watch: memdb.NewWatchSet()}
		errorIs(t, HealthServiceNodes.Eval(env, &wire.ServiceSpecificRequest{ServiceName: "web", Connect: true, MergeCentralConfig: merge}, &reply), "")
		proxy := reply.Nodes[0].Service.Proxy
		got := fmt.Sprint(proxy.Config, proxy.MeshGateway, proxy.Upstreams[0].Config, proxy.Upstreams[0].LocalBindPort)
		want := "map[x:2] {} map[] 5" // also after the merge: the state keeps the registration
		if merge {
			want = "map[max_inbound_connections:5 protocol:grpc x:2] {local} map[connect_timeout_ms:7 protocol:tcp] 5"
		}
		equal(t, fmt.Sprint("merged: ", merge), got, want)
	}
}

// TestResolveServiceConfig resolves the settings of a proxy as Consul does: those of the service have
// priority over those of all proxies.
func TestResolveServiceConfig(t *testing.T) {
	s := meshStore(t)
	resolve := func(args *wire.ServiceConfigRequest, rights acl.Rights) (*wire.ServiceConfigResponse, error) {
		reply := new(wire.ServiceConfigResponse)
		return reply, ResolveServiceConfig.Eval(&Env{View: s.View(), Rights: rights, Watch: memdb.NewWatchSet()}, args, reply)
	}
	upstream := func(name string) wire.PeeredServiceName {
		return wire.PeeredServiceName{ServiceName: wire.ServiceName{Name: name}}
	}
	got, err := resolve(&wire.ServiceConfigRequest{Name: "web", UpstreamServiceNames: []wire.PeeredServiceName{upstream("api"), upstream("api")}}, acl.Everything)
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "the proxy", fmt.Sprint(got.ProxyConfig, got.MeshGateway, got.Index), "map[max_inbound_connections:5 protocol:grpc x:1] {local} "+fmt.Sprint(got.Index))
	var upstreams []string
	for _, u := range got.UpstreamConfigs {
		upstreams = append(upstreams, fmt.Sprint(u.Upstream.ServiceName.Name, " ", u.Config))
	}
	equal(t, "its upstreams", strings.Join(upstreams, "\n"), "* map[connect_timeout_ms:7 mesh_gateway:{local}]\n"+
		"api map[connect_timeout_ms:7 mesh_gateway:{local} protocol:http2]\n"+
		"db map[connect_timeout_ms:7 mesh_gateway:{local} protocol:tcp]")

	got, err = resolve(&wire.ServiceConfigRequest{Name: "other"}, acl.Everything)
	equal(t, "a service without an entry", fmt.Sprint(got.ProxyConfig, len(got.UpstreamConfigs), err), "map[protocol:http x:1] 0 <nil>")
	_, err = resolve(&wire.ServiceConfigRequest{Name: "web"}, allowOnly{})
	errorIs(t, err, wire.ErrPermissionDenied.Error())
}
