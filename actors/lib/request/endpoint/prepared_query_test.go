package endpoint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/serf/coordinate"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// storeWithQueries returns testStore with three queries: one with a token, one without a name,
// and a template.
func storeWithQueries(t *testing.T) *state.Store {
	s := testStore(t)
	for _, q := range []*wire.PreparedQuery{
		{ID: "q1", Name: "named", Token: "secret", Service: wire.ServiceQuery{Service: "web"}},
		{ID: "q2", Session: idSess, Token: "secret", Service: wire.ServiceQuery{Service: "web"}},
		{ID: "q3", Name: "geo-", Template: wire.QueryTemplateOptions{Type: wire.QueryTemplateNamePrefixMatch}, Service: wire.ServiceQuery{Service: "${name.suffix}"}},
	} {
		write(t, s, func(tx *state.Tx) error { return tx.PreparedQuerySet(q) })
	}
	return s
}

func TestPreparedQueryApply(t *testing.T) {
	good := func(change func(*wire.PreparedQuery)) *wire.PreparedQuery {
		q := &wire.PreparedQuery{Name: "new", Service: wire.ServiceQuery{Service: "web"}}
		if change != nil {
			change(q)
		}
		return q
	}
	bad := func(what string) string { return "Invalid prepared query: " + what }
	const create, update, del = wire.PreparedQueryCreate, wire.PreparedQueryUpdate, wire.PreparedQueryDelete
	tests := []struct {
		name   string
		op     wire.PreparedQueryOp
		q      *wire.PreparedQuery
		rights acl.Rights
		id     string
		err    string
	}{
		{name: "create", op: create, q: good(nil), id: "made"},
		{name: "create_allowed", op: create, q: good(nil), rights: allowOnly{"new": true}, id: "made"},
		{name: "create_forbidden", op: create, q: good(nil), rights: allowOnly{}, err: "Permission denied"},
		{name: "create_for_a_session", op: create, q: good(func(q *wire.PreparedQuery) { q.Name, q.Session = "", idSess }), rights: allowOnly{}, id: "made"},
		{name: "create_with_an_id", op: create, q: good(func(q *wire.PreparedQuery) { q.ID = "x" }), err: "ID must be empty when creating a new prepared query"},
		{name: "create_nothing", op: create, err: "Must provide a query"},
		{name: "update", op: update, q: good(func(q *wire.PreparedQuery) { q.ID = "q1" }), id: "q1"},
		{name: "update_forbidden_by_the_old_name", op: update, q: good(func(q *wire.PreparedQuery) { q.ID = "q1" }), rights: allowOnly{"new": true}, err: "Permission denied"},
		{name: "update_missing", op: update, q: good(func(q *wire.PreparedQuery) { q.ID = "x" }), err: "Cannot modify non-existent prepared query: 'x'"},
		{name: "delete", op: del, q: &wire.PreparedQuery{ID: "q1"}, id: "q1"},
		{name: "delete_forbidden", op: del, q: &wire.PreparedQuery{ID: "q1"}, rights: allowOnly{}, err: "Permission denied"},
		{name: "delete_missing", op: del, q: &wire.PreparedQuery{ID: "x"}, err: "Cannot modify non-existent prepared query: 'x'"},
		{name: "unknown_operation", op: "odd", q: &wire.PreparedQuery{ID: "q1"}, err: "Unknown prepared query operation: odd"},
		{name: "neither_name_nor_session", op: create, q: good(func(q *wire.PreparedQuery) { q.Name = "" }), err: bad("Must be bound to a session")},
		{name: "redacted_token", op: create, q: good(func(q *wire.PreparedQuery) { q.Token = "<hidden>" }),
			err: bad("Bad Token '<hidden>', it looks like a query definition with a redacted token was submitted")},
		{name: "no_service", op: create, q: good(func(q *wire.PreparedQuery) { q.Service.Service = "" }), err: bad("Must provide a Service name to query")},
		{name: "negative_nearest", op: create, q: good(func(q *wire.PreparedQuery) { q.Service.Failover.NearestN = -1 }), err: bad("Bad NearestN '-1', must be >= 0")},
		{name: "targets_and_datacenters", op: create, q: good(func(q *wire.PreparedQuery) {
			q.Service.Failover = wire.QueryFailoverOptions{Datacenters: []string{"dc2"}, Targets: []wire.QueryFailoverTarget{{Datacenter: "dc3"}}}
		}), err: bad("Targets cannot be populated with NearestN or Datacenters")},
		{name: "negative_limit", op: create, q: good(func(q *wire.PreparedQuery) { q.Service.Limit = -1 }), err: bad("Bad Limit '-1', must be >= 0")},
		{name: "skip_all", op: create, q: good(func(q *wire.PreparedQuery) { q.Service.Failover.SkipLocalDatacenter = true }),
			err: bad("SkipLocalDatacenter needs NearestN, Datacenters or Targets: without them, the query returns no results")},
		{name: "bad_text_of_a_target", op: create, q: good(func(q *wire.PreparedQuery) {
			q.Template.Type = wire.QueryTemplateNamePrefixMatch
			q.Service.Failover.Targets = []wire.QueryFailoverTarget{{Service: "x"}, {Service: "${nope}"}}
		}), err: bad("Bad format '${nope}' in Service.Failover.Targets[1]: unknown variable accessed: nope")},
		{name: "too_many_tags_of_targets", op: create, q: good(func(q *wire.PreparedQuery) {
			q.Service.Failover.Targets = []wire.QueryFailoverTarget{{Tags: make([]string, 200)}, {Tags: make([]string, 57)}}
		}), err: bad("Service.Failover.Targets.Tags has 257 items, the limit is 256")},
		{name: "bad_metadata", op: create, q: good(func(q *wire.PreparedQuery) { q.Service.NodeMeta = map[string]string{"": "x"} }),
			err: bad("Couldn't load metadata pair ('', 'x'): Key cannot be blank")},
		{name: "sameness_group", op: create, q: good(func(q *wire.PreparedQuery) { q.Service.SamenessGroup = "g" }), err: bad("sameness-groups are an enterprise-only feature")},
		{name: "most_tags", op: create, q: good(func(q *wire.PreparedQuery) { q.Service.Tags = make([]string, MaxQueryItems) }), id: "made"},
		{name: "too_many_tags", op: create, q: good(func(q *wire.PreparedQuery) { q.Service.Tags = make([]string, MaxQueryItems+1) }), err: bad("Service.Tags has 257 items, the limit is 256")},
		{name: "too_many_datacenters", op: create, q: good(func(q *wire.PreparedQuery) { q.Service.Failover.Datacenters = make([]string, 10*MaxQueryItems) }), err: bad("Service.Failover.Datacenters has 2560 items, the limit is 256")},
		{name: "large_regexp", op: create, q: good(func(q *wire.PreparedQuery) { q.Template.Regexp = strings.Repeat("x{999}", 100) }), err: bad("Bad Regexp: the regular expressions have 99900 instructions, the limit is 8192; a repetition such as {1000} is counted once per repeat")},
		{name: "bad_ttl", op: create, q: good(func(q *wire.PreparedQuery) { q.DNS.TTL = "soon" }), err: bad(`Bad DNS TTL 'soon': time: invalid duration "soon"`)},
		{name: "negative_ttl", op: create, q: good(func(q *wire.PreparedQuery) { q.DNS.TTL = "-1s" }), err: bad("DNS TTL '-1000000000', must be >=0")},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			ids := []string{"q1", "made"} // q1 exists already
			env := &Env{View: storeWithQueries(t).View(), Rights: orEverything(tt.rights), NewID: func() (id string, err error) {
				id, ids = ids[0], ids[1:]
				return id, nil
			}}
			var reply string
			propose, err := PreparedQueryApply.Prepare(env, &wire.PreparedQueryRequest{Op: tt.op, Query: tt.q}, &reply)
			errorIs(t, err, tt.err)
			equal(t, "propose", propose, tt.err == "")
			if tt.err == "" {
				equal(t, "ID", reply, tt.id)
				equal(t, "ID in the entry", tt.q.ID, tt.id)
			}
		})
	}
	errorIs(t, PreparedQueryApply.Result(nil, state.ErrMissingQueryID, new(string)), "raft apply failed: Missing Query ID")
	errorIs(t, PreparedQueryApply.Result(nil, nil, new(string)), "")
}

// TestPreparedQueryRights checks which queries and tokens a caller can see.
func TestPreparedQueryRights(t *testing.T) {
	v := storeWithQueries(t).View()
	summary := func(queries ...*wire.PreparedQuery) string {
		var all []string
		for _, q := range queries {
			all = append(all, strings.TrimSpace(q.ID+" "+q.Token))
		}
		return strings.Join(all, ", ")
	}
	tests := []struct {
		name               string
		rights             acl.Rights
		list, one, session string
		oneErr, sessionErr string
		explained          string
	}{
		{name: "everything", list: "q1 secret, q2 secret, q3", one: "q1 secret", session: "q2 secret", explained: "q1 secret"},
		{name: "acl_write", rights: allowOnly{"acl": true}, list: "q1 secret, q2 secret, q3", one: "q1 secret", session: "q2 secret", explained: "q1 secret"},
		{name: "query_read", rights: allowOnly{"named": true}, list: "q1 <hidden>", one: "q1 <hidden>", session: "q2 <hidden>", explained: "q1 <hidden>"},
		{name: "nothing", rights: allowOnly{}, oneErr: "Permission denied", session: "q2 <hidden>", explained: ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			env := &Env{View: v, Rights: orEverything(tt.rights)}
			var list, one, session wire.IndexedPreparedQueries
			errorIs(t, PreparedQueryList.Eval(env, &wire.DCSpecificRequest{}, &list), "")
			equal(t, "list", summary(list.Queries...), tt.list)
			equal(t, "ResultsFilteredByACLs", list.ResultsFilteredByACLs, len(list.Queries) < 3)
			errorIs(t, PreparedQueryGet.Eval(env, &wire.PreparedQuerySpecificRequest{QueryID: "q1"}, &one), tt.oneErr)
			equal(t, "one", summary(one.Queries...), tt.one)
			errorIs(t, PreparedQueryGet.Eval(env, &wire.PreparedQuerySpecificRequest{QueryID: "q2"}, &session), "")
			equal(t, "one without a name", summary(session.Queries...), tt.session)
			var explained wire.PreparedQueryExplainResponse
			errorIs(t, PreparedQueryExplain.Eval(env, &wire.PreparedQueryExecuteRequest{QueryIDOrName: "named"}, &explained), tt.oneErr)
			equal(t, "explained", summary(&explained.Query), tt.explained)
		})
	}
	env := &Env{View: v, Rights: acl.Everything}
	errorIs(t, PreparedQueryGet.Eval(env, &wire.PreparedQuerySpecificRequest{QueryID: "x"}, new(wire.IndexedPreparedQueries)), "Query not found")
	errorIs(t, PreparedQueryExplain.Eval(env, &wire.PreparedQueryExecuteRequest{QueryIDOrName: "x"}, new(wire.PreparedQueryExplainResponse)), "Query not found")
	errorIs(t, PreparedQueryExplain.Eval(env, &wire.PreparedQueryExecuteRequest{QueryIDOrName: "q3"}, new(wire.PreparedQueryExplainResponse)), state.ErrTemplateByID.Error())
	var explained wire.PreparedQueryExplainResponse
	errorIs(t, PreparedQueryExplain.Eval(env, &wire.PreparedQueryExecuteRequest{QueryIDOrName: "geo-db"}, &explained), "")
	equal(t, "a template, filled in", explained.Query.Service.Service, "db")
}

// fiveNodes returns a store with the nodes n0 to n4 in a row, n1 nearest to n0, and an instance
// of a service on each.
func fiveNodes(t *testing.T) *state.Store {
	s := state.NewStore()
	for i, status := range []string{"passing", "passing", "warning", "critical", "passing"} {
		node := fmt.Sprintf("n%d", i)
		write(t, s, func(tx *state.Tx) error {
			return tx.EnsureRegistration(&wire.RegisterRequest{
				Node: node, Address: fmt.Sprintf("10.0.0.%d", i), NodeMeta: map[string]string{"even": fmt.Sprint(i%2 == 0)},
				Service: &wire.NodeService{ID: "w", Service: "web", Tags: []string{"All", fmt.Sprintf("t%d", i)}, Meta: map[string]string{"low": fmt.Sprint(i < 2)}},
				Check:   &wire.HealthCheck{Node: node, CheckID: "c", ServiceID: "w", Status: status},
			})
		})
		coord := coordinate.NewCoordinate(coordinate.DefaultConfig())
		coord.Vec[0] = 0.01 * float64(i)
		write(t, s, func(tx *state.Tx) error {
			tx.UpdateCoordinates(wire.Coordinates{{Node: node, Coord: coord}})
			return nil
		})
	}
	write(t, s, func(tx *state.Tx) error {
		return tx.EnsureService("n4", &wire.NodeService{ID: "p", Service: "web-proxy", Kind: wire.ServiceKindConnectProxy,
			Proxy: wire.ConnectProxyConfig{DestinationServiceName: "web"}})
	})
	return s
}

// reversed is the Shuffle of these tests: it reverses the order.
func reversed(n int, swap func(i, j int)) {
	for i := range n / 2 {
		swap(i, n-1-i)
	}
}

func TestPreparedQueryExecute(t *testing.T) {
	type query = wire.ServiceQuery
	type request = wire.PreparedQueryExecuteRequest
	agent := wire.QuerySource{Datacenter: "dc1", Node: "n1"}
	tests := []struct {
		name   string
		q      query
		args   request
		rights acl.Rights
		want   string
	}{
		{name: "healthy", want: "n4 n2 n1 n0"},
		{name: "only_passing", q: query{OnlyPassing: true}, want: "n4 n1 n0"},
		{name: "ignored_check", q: query{OnlyPassing: true, IgnoreCheckIDs: []string{"c"}}, want: "n4 n3 n2 n1 n0"},
		{name: "tags", q: query{Tags: []string{"all", "!T1", "!t4"}}, want: "n2 n0"},
		{name: "a_missing_tag", q: query{Tags: []string{"t0", "t1"}}},
		{name: "node_metadata", q: query{NodeMeta: map[string]string{"even": "true"}}, want: "n4 n2 n0"},
		{name: "service_metadata", q: query{ServiceMeta: map[string]string{"low": "true"}}, want: "n1 n0"},
		{name: "limit", args: request{Limit: 2}, want: "n4 n2"},
		{name: "limit_of_the_query", q: query{Limit: 2}, want: "n4 n2"},
		{name: "limit_of_the_query_is_less", q: query{Limit: 1}, args: request{Limit: 2}, want: "n4"},
		{name: "limit_of_the_request_is_less", q: query{Limit: 2}, args: request{Limit: 1}, want: "n4"},
		{name: "connect", q: query{Connect: true}, want: "n4"},
		{name: "connect_by_the_request", args: request{Connect: true}, want: "n4"},
		{name: "near_a_node", q: query{Near: "n2"}, want: "n2 n1 n4 n0"},
		{name: "near_the_agent", q: query{Near: "_agent"}, args: request{Agent: agent}, want: "n1 n2 n0 n4"},
		{name: "near_the_source_of_the_request", q: query{Near: "n4"}, args: request{Source: wire.QuerySource{Node: "n0"}}, want: "n0 n1 n2 n4"},
		{name: "near_the_client_address", q: query{Near: "_ip"}, args: request{Source: wire.QuerySource{Ip: "10.0.0.4"}}, want: "n4 n2 n1 n0"},
		{name: "near_an_unknown_client_address", q: query{Near: "_ip"}, args: request{Source: wire.QuerySource{Ip: "10.9.9.9"}}, want: "n4 n2 n1 n0"},
		{name: "near_no_client_address", q: query{Near: "_ip"}, want: "n4 n2 n1 n0"},
		{name: "near_a_source_in_another_datacenter", q: query{Near: "n0"}, args: request{Source: wire.QuerySource{Datacenter: "dc2"}}, want: "n4 n2 n1 n0"},
		{name: "sorted_before_the_limit", q: query{Near: "n0"}, args: request{Limit: 1}, want: "n0"},
		{name: "of_a_peer", q: query{Peer: "p"}},
		{name: "allowed", rights: allowOnly{"web": true, "n1": true}, want: "n1"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := fiveNodes(t)
			tt.q.Service = "web"
			write(t, s, func(tx *state.Tx) error {
				return tx.PreparedQuerySet(&wire.PreparedQuery{ID: "q", Name: "q", Service: tt.q, DNS: wire.QueryDNSOptions{TTL: "7s"}})
			})
			env := &Env{View: s.View(), Rights: orEverything(tt.rights), Datacenter: "dc1", Shuffle: reversed}
			if tt.args.Agent.Datacenter == "" {
				tt.args.Agent.Datacenter = "dc1"
			}
			tt.args.QueryIDOrName = "q"
			var reply Execution
			errorIs(t, PreparedQueryExecute.Eval(env, &tt.args, &reply), "")
			equal(t, "instances", nodesOf(reply.Nodes), tt.want)
			equal(t, "TTL", reply.DNS.TTL, "7s")
			equal(t, "service", reply.Service, "web")
			equal(t, "the query", reply.Query.ID, "q")
			equal(t, "datacenter or peer", reply.Datacenter+reply.PeerName, map[bool]string{true: "p", false: "dc1"}[tt.q.Peer != ""])

			var there wire.PreparedQueryExecuteResponse
			remote := &wire.PreparedQueryExecuteRemoteRequest{Query: *reply.Query, Limit: tt.args.Limit, Connect: tt.args.Connect}
			errorIs(t, PreparedQueryExecuteRemote.Eval(env, remote, &there), "")
			equal(t, "instances for another datacenter", len(there.Nodes), len(reply.Nodes))
			if _, all := s.View().CheckServiceNodes(nil, "web"); nodesOf(all) != "n0 n1 n2 n3 n4" {
				t.Error("the state was changed")
			}
		})
	}
	errorIs(t, PreparedQueryExecute.Eval(&Env{View: fiveNodes(t).View(), Rights: acl.Everything}, &request{QueryIDOrName: "x"}, new(Execution)), "Query not found")
	errorIs(t, PreparedQueryExecute.Eval(&Env{View: fiveNodes(t).View(), Rights: acl.Everything}, &request{}, new(Execution)), "Missing Query ID")
}

func nodesOf(nodes wire.CheckServiceNodes) string {
	var all []string
	for _, n := range nodes {
		all = append(all, n.Node.Node)
	}
	return strings.Join(all, " ")
}
