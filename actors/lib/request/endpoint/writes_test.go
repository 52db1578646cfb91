package endpoint

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// TestPrepare checks which requests may enter the log, and which fields Prepare fills in.
func TestPrepare(t *testing.T) {
	const reg, dereg, kv, sess, auto, txn = "Catalog.Register", "Catalog.Deregister", "KVS.Apply", "Session.Apply", "Operator.AutopilotSetConfiguration", "Txn.Apply"
	service := func(s wire.NodeService) *wire.RegisterRequest {
		return &wire.RegisterRequest{Node: "n1", Address: "a", Service: &s}
	}
	check := func(c wire.HealthCheck) *wire.RegisterRequest {
		return &wire.RegisterRequest{Node: "n1", Address: "a", Check: &c}
	}
	key := func(op wire.KVOp, e wire.DirEntry) *wire.KVSRequest { return &wire.KVSRequest{Op: op, DirEnt: e} }
	session := func(s wire.Session) *wire.SessionRequest {
		return &wire.SessionRequest{Op: wire.SessionCreate, Session: s}
	}
	proxy := wire.NodeService{Kind: wire.ServiceKindConnectProxy, Service: "p", Port: 1, Proxy: wire.ConnectProxyConfig{DestinationServiceName: "web"}}
	with := func(s wire.NodeService, change func(*wire.NodeService)) *wire.RegisterRequest {
		change(&s)
		return service(s)
	}
	many := make(wire.TxnOps, wire.MaxTxnOps+1)
	entry := func(kind, name string) *wire.ConfigEntryRequest {
		e, err := wire.NewConfigEntry(kind, name)
		if err != nil {
			t.Fatal(err)
		}
		return &wire.ConfigEntryRequest{Entry: e}
	}

	tests := []struct {
		name, method string
		args         wire.Request
		err          string
		noEntry      bool // Prepare succeeds, but there is nothing to write
		rights       acl.Rights
		want         func(t *testing.T, args any)
	}{
		{name: "node", method: reg, args: &wire.RegisterRequest{Node: "n", Address: "a", ID: idA}},
		{name: "no_node", method: reg, args: &wire.RegisterRequest{Address: "a"}, err: "Must provide node"},
		{name: "node_of_a_peer", method: reg, args: &wire.RegisterRequest{Node: "n", Address: "a", PeerName: "p"}, err: "cannot register requests with PeerName in them"},
		{name: "bad_node_id", method: reg, args: &wire.RegisterRequest{Node: "n", Address: "a", ID: "x"}, err: "Bad node ID: uuid string is wrong length"},
		{name: "no_address", method: reg, args: &wire.RegisterRequest{Node: "n"}, err: "Must provide address if SkipNodeUpdate is not set"},
		{name: "no_address_needed", method: reg, args: &wire.RegisterRequest{Node: "n", SkipNodeUpdate: true}},
		{name: "node_forbidden", method: reg, args: &wire.RegisterRequest{Node: "n", Address: "a"}, rights: allowOnly{}, err: "Permission denied"},
		{name: "known_node_needs_no_right", method: reg, rights: allowOnly{"db": true}, args: &wire.RegisterRequest{Node: "n2", SkipNodeUpdate: true, Service: &wire.NodeService{ID: "d", Service: "db", Port: 1}}},
		{name: "unchanged_node_needs_no_right", method: reg, rights: allowOnly{"db": true}, args: &wire.RegisterRequest{Datacenter: "dc1", Node: "n2", Address: "10.0.0.2", Service: &wire.NodeService{ID: "d", Service: "db", Port: 1}}},
		{name: "service_id_from_its_name", method: reg, args: service(wire.NodeService{Service: "web"}), want: func(t *testing.T, args any) {
			equal(t, "ID", args.(*wire.RegisterRequest).Service.ID, "web")
		}},
		{name: "service_without_a_name", method: reg, args: service(wire.NodeService{ID: "web"}), err: "Must provide service name (Service.Service) when service ID is provided"},
		{name: "service_at_an_unspecified_address", method: reg, args: service(wire.NodeService{Service: "web", Address: "0.0.0.0"}), err: "Invalid service address"},
		{name: "service_at_an_unspecified_ipv6_address", method: reg, args: service(wire.NodeService{Service: "web", Address: "::"}), err: "Invalid service address"},
		{name: "service_forbidden", method: reg, args: service(wire.NodeService{Service: "web"}), rights: allowOnly{"n1": true}, err: "Permission denied"},
		{name: "service_id_of_a_forbidden_service", method: reg, args: service(wire.NodeService{ID: "w1", Service: "mine"}), rights: allowOnly{"n1": true, "mine": true},
			err: `Permission denied: the service ID "w1" has a different owner in the catalog`},
		{name: "proxy", method: reg, args: service(proxy)},
		{name: "proxy_of_a_forbidden_service", method: reg, args: service(proxy), rights: allowOnly{"n1": true, "p": true}, err: "Permission denied"},
		{name: "proxy_without_a_destination", method: reg, args: with(proxy, func(s *wire.NodeService) { s.Proxy.DestinationServiceName = " " }),
			err: "1 error occurred:\n\t* Proxy.DestinationServiceName must be non-empty for Connect proxy services\n\n"},
		{name: "proxy_with_a_wildcard_and_without_a_port", method: reg, args: with(proxy, func(s *wire.NodeService) { s.Proxy.DestinationServiceName, s.Port = "*", 0 }),
			err: "2 errors occurred:\n\t* Port or SocketPath must be set for a connect-proxy\n\t* Proxy.DestinationServiceName must not be a wildcard for Connect proxy services\n\n"},
		{name: "native_proxy", method: reg, args: with(proxy, func(s *wire.NodeService) { s.Connect.Native = true }),
			err: "1 error occurred:\n\t* A Proxy cannot also be Connect Native, only typical services\n\n"},
		{name: "proxy_with_a_bad_upstream", method: reg, args: with(proxy, func(s *wire.NodeService) { s.Proxy.Upstreams = []wire.Upstream{{}} }),
			err: "1 error occurred:\n\t* upstream destination name cannot be empty\n\n"},
		{name: "gateway", method: reg, args: service(wire.NodeService{Kind: wire.ServiceKindIngressGateway, Service: "g"})},
		{name: "gateway_without_a_port", method: reg, args: service(wire.NodeService{Kind: wire.ServiceKindMeshGateway, Service: "g"}),
			err: "1 error occurred:\n\t* Port must be non-zero for a mesh-gateway\n\n"},
		{name: "gateway_with_a_destination", method: reg, args: service(wire.NodeService{Kind: wire.ServiceKindIngressGateway, Service: "g", Proxy: wire.ConnectProxyConfig{DestinationServiceID: "x"}}),
			err: "1 error occurred:\n\t* The Proxy.DestinationServiceID configuration is invalid for a ingress-gateway\n\n"},
		{name: "native_without_a_port", method: reg, args: service(wire.NodeService{Service: "w", Connect: wire.ServiceConnect{Native: true}}),
			err: "1 error occurred:\n\t* Port or SocketPath must be set for a Connect native service.\n\n"},
		{name: "sidecar_with_an_id", method: reg, args: service(wire.NodeService{Service: "w", Connect: wire.ServiceConnect{SidecarService: &wire.ServiceDefinition{ID: "x"}}}),
			err: "1 error occurred:\n\t* A SidecarService cannot specify an ID as this is managed by the agent\n\n"},
		{name: "nested_sidecar", method: reg, args: service(wire.NodeService{Service: "w", Connect: wire.ServiceConnect{SidecarService: &wire.ServiceDefinition{Connect: &wire.ServiceConnect{SidecarService: &wire.ServiceDefinition{}}}}}),
			err: "1 error occurred:\n\t* A SidecarService cannot have a nested SidecarService\n\n"},
		{name: "check", method: reg, args: check(wire.HealthCheck{Name: "c", Status: "odd", Definition: wire.HealthCheckDefinition{TTL: 1}}), want: func(t *testing.T, args any) {
			r := args.(*wire.RegisterRequest)
			if r.Check != nil || len(r.Checks) != 1 {
				t.Fatalf("check %v, checks %v", r.Check, r.Checks)
			}
			want := wire.HealthCheck{Node: "n1", CheckID: "c", Name: "c", Status: "odd", Type: "ttl", Definition: wire.HealthCheckDefinition{TTL: 1}}
			if !reflect.DeepEqual(*r.Checks[0], want) {
				t.Errorf("check = %+v, want %+v", *r.Checks[0], want)
			}
		}},
		{name: "check_of_another_node", method: reg, args: check(wire.HealthCheck{Node: "n2", CheckID: "c"}), err: "Node 'n2' for check 'c' doesn't match register request node 'n1'"},
		{name: "check_of_a_known_service", method: reg, args: check(wire.HealthCheck{CheckID: "c", ServiceID: "w1"})},
		{name: "check_of_an_unknown_service", method: reg, args: check(wire.HealthCheck{CheckID: "c", ServiceID: "x"}), err: "Unknown service ID 'x' for check ID 'c'"},
		{name: "check_of_a_service_in_the_same_request", method: reg, args: &wire.RegisterRequest{Node: "new", Address: "a", Service: &wire.NodeService{ID: "x", Service: "x"}, Check: &wire.HealthCheck{CheckID: "c", ServiceID: "x"}}},
		{name: "check_of_a_service_of_an_unknown_node", method: reg, args: &wire.RegisterRequest{Node: "aaaaaaaa", Address: "a", Check: &wire.HealthCheck{CheckID: "c", ServiceID: "w1"}}, err: "Unknown service ID 'w1' for check ID 'c'"},
		{name: "null_check", method: reg, args: &wire.RegisterRequest{Node: "n1", Address: "a", Checks: wire.HealthChecks{nil}}, err: "a check is null"},
		{name: "check_forbidden", method: reg, args: &wire.RegisterRequest{Node: "n1", SkipNodeUpdate: true, Check: &wire.HealthCheck{CheckID: "c"}}, rights: allowOnly{}, err: "Permission denied"},
		{name: "service_check_forbidden", method: reg, args: &wire.RegisterRequest{Node: "n1", SkipNodeUpdate: true, Check: &wire.HealthCheck{CheckID: "c", ServiceID: "w1"}}, rights: allowOnly{}, err: "Permission denied"},

		{name: "deregister", method: dereg, args: &wire.DeregisterRequest{Node: "n1"}},
		{name: "deregister_without_a_node", method: dereg, args: &wire.DeregisterRequest{}, err: "Must provide node"},
		{name: "deregister_forbidden", method: dereg, args: &wire.DeregisterRequest{Node: "n1"}, rights: allowOnly{}, err: "Permission denied"},
		{name: "deregister_a_service_by_its_right", method: dereg, args: &wire.DeregisterRequest{Node: "n1", ServiceID: "w1"}, rights: allowOnly{"web": true}},
		{name: "deregister_a_service_check_by_its_right", method: dereg, args: &wire.DeregisterRequest{Node: "n1", CheckID: "c1"}, rights: allowOnly{"web": true}},
		{name: "deregister_a_node_check_by_a_service_right", method: dereg, args: &wire.DeregisterRequest{Node: "n1", CheckID: "serfHealth"}, rights: allowOnly{"web": true}, err: "Permission denied"},
		{name: "deregister_an_unknown_service", method: dereg, args: &wire.DeregisterRequest{Node: "n1", ServiceID: "x"}, rights: allowOnly{}, err: "Unknown service ID 'x'"},
		{name: "deregister_an_unknown_check", method: dereg, args: &wire.DeregisterRequest{Node: "n1", CheckID: "x"}, rights: allowOnly{}, err: "Unknown check ID 'x'"},

		{name: "set", method: kv, args: key(wire.KVSet, wire.DirEntry{Key: "k"})},
		{name: "no_key", method: kv, args: key(wire.KVSet, wire.DirEntry{}), err: "Must provide key"},
		{name: "delete_everything", method: kv, args: key(wire.KVDeleteTree, wire.DirEntry{})},
		{name: "unknown_operation", method: kv, args: key("odd", wire.DirEntry{Key: "k"}), err: "unknown KV operation: odd"},
		{name: "set_forbidden", method: kv, args: key(wire.KVSet, wire.DirEntry{Key: "k"}), rights: allowOnly{}, err: "Permission denied"},
		{name: "delete_tree_forbidden", method: kv, args: key(wire.KVDeleteTree, wire.DirEntry{Key: "k"}), rights: allowOnly{}, err: "Permission denied"},
		{name: "lock", method: kv, args: key(wire.KVLock, wire.DirEntry{Key: "k", Session: idSess})},
		{name: "lock_during_the_lock_delay", method: kv, args: key(wire.KVLock, wire.DirEntry{Key: "delayed", Session: idSess}), noEntry: true},
		{name: "lock_with_an_ended_session", method: kv, args: key(wire.KVLock, wire.DirEntry{Key: "delayed", Session: "gone"})},

		{name: "session", method: sess, args: session(wire.Session{Node: "n1", TTL: "10s", ID: "given"}), want: func(t *testing.T, args any) {
			s := args.(*wire.SessionRequest).Session
			equal(t, "ID", s.ID, "id-2") // the first generated ID is taken
			equal(t, "Behavior", s.Behavior, wire.SessionKeysRelease)
		}},
		{name: "session_without_a_node", method: sess, args: session(wire.Session{}), err: "Must provide Node"},
		{name: "session_with_an_unknown_behavior", method: sess, args: session(wire.Session{Node: "n1", Behavior: "odd"}), err: "Invalid Behavior setting 'odd'"},
		{name: "session_ttl_too_short", method: sess, args: session(wire.Session{Node: "n1", TTL: "1s"}), err: "Invalid Session TTL '1000000000', must be between [10s=24h0m0s]"},
		{name: "session_ttl_too_long", method: sess, args: session(wire.Session{Node: "n1", TTL: "25h"}), err: "Invalid Session TTL '90000000000000', must be between [10s=24h0m0s]"},
		{name: "session_ttl_zero", method: sess, args: session(wire.Session{Node: "n1", TTL: "0s"})},
		{name: "session_ttl_invalid", method: sess, args: session(wire.Session{Node: "n1", TTL: "x"}), err: `Session TTL 'x' invalid: time: invalid duration "x"`},
		{name: "session_forbidden", method: sess, args: session(wire.Session{Node: "n1"}), rights: allowOnly{}, err: "Permission denied"},
		{name: "end_session", method: sess, args: &wire.SessionRequest{Op: wire.SessionDestroy, Session: wire.Session{ID: idSess}}},
		{name: "end_a_session_that_has_ended", method: sess, args: &wire.SessionRequest{Op: wire.SessionDestroy, Session: wire.Session{ID: "x"}}, noEntry: true},
		{name: "end_session_without_an_id", method: sess, args: &wire.SessionRequest{Op: wire.SessionDestroy}, err: "Must provide ID"},
		{name: "end_session_forbidden", method: sess, args: &wire.SessionRequest{Op: wire.SessionDestroy, Session: wire.Session{ID: idSess}}, rights: allowOnly{}, err: "Permission denied"},
		{name: "unknown_session_operation", method: sess, args: &wire.SessionRequest{Op: "odd"}, err: `Invalid session operation "odd"`},

		{name: "config_entry", method: "ConfigEntry.Apply", args: entry("service-defaults", "web"), want: func(t *testing.T, args any) {
			equal(t, "Op", args.(*wire.ConfigEntryRequest).Op, wire.ConfigEntryUpsert)
		}},
		{name: "config_entry_with_a_fixed_name", method: "ConfigEntry.Apply", args: entry("proxy-defaults", "global")},
		{name: "config_entry_with_a_wrong_name", method: "ConfigEntry.Apply", args: entry("exported-services", "web"), err: `exported-services Name must be "default"`},
		{name: "config_entry_without_a_name", method: "ConfigEntry.Apply", args: entry("service-defaults", ""), err: "Name is required"},
		{name: "config_entry_of_enterprise", method: "ConfigEntry.Apply", args: entry("sameness-group", "g"), err: "sameness-groups are an enterprise-only feature"},
		{name: "no_config_entry", method: "ConfigEntry.Apply", args: &wire.ConfigEntryRequest{}, err: "Must provide a config entry"},
		{name: "config_entry_forbidden", method: "ConfigEntry.Apply", args: entry("service-defaults", "web"), rights: allowOnly{}, err: "Permission denied"},
		{name: "mesh_config_entry_forbidden", method: "ConfigEntry.Delete", args: entry("mesh", "mesh"), rights: allowOnly{"mesh": true}, err: "Permission denied"},
		{name: "config_entry_deleted", method: "ConfigEntry.Delete", args: entry("service-defaults", "web"), want: func(t *testing.T, args any) {
			equal(t, "Op", args.(*wire.ConfigEntryRequest).Op, wire.ConfigEntryDelete)
		}},
		{name: "autopilot", method: auto, args: &wire.AutopilotSetConfigRequest{}},
		{name: "autopilot_forbidden", method: auto, args: &wire.AutopilotSetConfigRequest{}, rights: allowOnly{}, err: "Permission denied"},

		{name: "txn", method: txn, args: &wire.TxnRequest{Ops: wire.TxnOps{
			{KV: &wire.TxnKVOp{Verb: wire.KVSet, DirEnt: wire.DirEntry{Key: "k"}}},
			{Node: &wire.TxnNodeOp{Verb: wire.CatalogSet, Node: wire.Node{Node: "n"}}},
			{Service: &wire.TxnServiceOp{Verb: wire.CatalogSet, Node: "n", Service: wire.NodeService{Service: "s"}}},
			{Check: &wire.TxnCheckOp{Verb: wire.CatalogSet, Check: wire.HealthCheck{Node: "n", Name: "c"}}},
			{Session: &wire.TxnSessionOp{Verb: wire.CatalogDelete}}, {}, nil,
		}}, want: func(t *testing.T, args any) {
			ops := args.(*wire.TxnRequest).Ops
			equal(t, "service ID", ops[2].Service.Service.ID, "s")
			equal(t, "check ID", ops[3].Check.Check.CheckID, "c")
		}},
		{name: "txn_with_too_many_operations", method: txn, args: &wire.TxnRequest{Ops: many}, noEntry: true},
		{name: "txn_with_errors", method: txn, noEntry: true, args: &wire.TxnRequest{Ops: wire.TxnOps{
			{KV: &wire.TxnKVOp{Verb: wire.KVSet}},
			{KV: &wire.TxnKVOp{Verb: wire.KVLock, DirEnt: wire.DirEntry{Key: "delayed"}}},
			{Node: &wire.TxnNodeOp{Verb: wire.CatalogSet}},
			{Node: &wire.TxnNodeOp{Verb: wire.CatalogSet, Node: wire.Node{Node: "n", ID: "x"}}},
			{Service: &wire.TxnServiceOp{Verb: wire.CatalogSet, Service: wire.NodeService{ID: "x"}}},
		}}},
		{name: "txn_forbidden", method: txn, noEntry: true, rights: allowOnly{}, args: &wire.TxnRequest{Ops: wire.TxnOps{
			{Check: &wire.TxnCheckOp{Verb: wire.CatalogSet}}, {Check: &wire.TxnCheckOp{Verb: wire.CatalogSet, Check: wire.HealthCheck{ServiceID: "x"}}},
		}}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			m, ok := Lookup(tt.method)
			if !ok {
				t.Fatalf("no method %s", tt.method)
			}
			ids := []string{idSess, "id-2"}
			env := &Env{View: storeWithLockDelay(t).View(), Rights: orEverything(tt.rights), Now: noon, NewID: func() (string, error) {
				id := ids[0]
				ids = ids[1:]
				return id, nil
			}}
			entry, err := m.(WriteMethod).PrepareAny(env, tt.args, m.NewReply())
			errorIs(t, err, tt.err)
			equal(t, "an entry", entry != nil, err == nil && !tt.noEntry)
			if tt.want != nil {
				tt.want(t, tt.args)
			}
		})
	}
}

// storeWithLockDelay returns testStore with a key whose lock has just been released by the end
// of a session.
func storeWithLockDelay(t *testing.T) *state.Store {
	s := testStore(t)
	write(t, s, func(tx *state.Tx) error {
		return tx.SessionCreate(&wire.Session{ID: "gone", Node: "n1", LockDelay: time.Second})
	})
	write(t, s, func(tx *state.Tx) error {
		_, err := tx.KVSLock(&wire.DirEntry{Key: "delayed", Session: "gone"})
		return err
	})
	write(t, s, func(tx *state.Tx) error { tx.SessionDestroy("gone"); return nil })
	return s
}

func TestLockDelayEnds(t *testing.T) {
	v := storeWithLockDelay(t).View()
	req := &wire.KVSRequest{Op: wire.KVLock, DirEnt: wire.DirEntry{Key: "delayed", Session: idSess}}
	for after, want := range map[time.Duration]bool{0: false, time.Second - 1: false, time.Second: true} {
		reply := true
		got, err := KVApply.Prepare(&Env{View: v, Now: noon.Add(after), Rights: acl.Everything}, req, &reply)
		if err != nil || got != want || reply {
			t.Errorf("after %v: %v, %v, reply %v; want %v", after, got, err, reply, want)
		}
	}
}

// TestHeldLock checks that Prepare refuses a lock that another session holds; see lockedByOther.
func TestHeldLock(t *testing.T) {
	s := testStore(t)
	write(t, s, func(tx *state.Tx) error {
		return tx.SessionCreate(&wire.Session{ID: "holder", Node: "n1", LockDelay: time.Second})
	})
	write(t, s, func(tx *state.Tx) error {
		_, err := tx.KVSLock(&wire.DirEntry{Key: "held", Session: "holder"})
		return err
	})
	for session, want := range map[string]bool{"holder": true, idSess: false} {
		reply := true
		req := &wire.KVSRequest{Op: wire.KVLock, DirEnt: wire.DirEntry{Key: "held", Session: session}}
		if got, err := KVApply.Prepare(&Env{View: s.View(), Now: noon, Rights: acl.Everything}, req, &reply); err != nil || got != want || reply {
			t.Errorf("%s: %v, %v, reply %v; want %v", session, got, err, reply, want)
		}
	}
}

func TestTxnErrors(t *testing.T) {
	var reply wire.TxnResponse
	_, err := TxnApply.Prepare(&Env{View: storeWithLockDelay(t).View(), Now: noon, Rights: acl.Everything}, &wire.TxnRequest{Ops: wire.TxnOps{
		{KV: &wire.TxnKVOp{Verb: wire.KVGet, DirEnt: wire.DirEntry{Key: "k"}}},
		{KV: &wire.TxnKVOp{Verb: wire.KVLock, DirEnt: wire.DirEntry{Key: "delayed"}}},
	}}, &reply)
	if err != nil || len(reply.Errors) != 1 {
		t.Fatalf("errors = %v, %v", reply.Errors, err)
	}
	equal(t, "error", reply.Errors[0].Error(), `op 1: failed to lock key "delayed" due to lock delay`)
}

// TestResult checks which reply and error each write makes of the result of the state.
func TestResult(t *testing.T) {
	boom := errors.New("boom")
	txn := wire.TxnResponse{Results: wire.TxnResults{}}
	tests := []struct {
		name, method string
		result       any
		want         any // what the reply points to
		err          string
	}{
		{"registered", "Catalog.Register", nil, struct{}{}, ""},
		{"not_registered", "Catalog.Register", boom, struct{}{}, "boom"},
		{"not_deregistered", "Catalog.Deregister", boom, struct{}{}, "boom"},
		{"set", "KVS.Apply", true, true, ""},
		{"set_prevented", "KVS.Apply", false, false, ""},
		{"not_set", "KVS.Apply", boom, false, "raft apply failed: boom"},
		{"session", "Session.Apply", "id", "id", ""},
		{"session_ended", "Session.Apply", nil, "", ""},
		{"no_session", "Session.Apply", boom, "", "apply failed: boom"},
		{"config_entry", "ConfigEntry.Apply", true, true, ""},
		{"config_entry_deleted", "ConfigEntry.Delete", true, wire.ConfigEntryDeleteResponse{Deleted: true}, ""},
		{"autopilot", "Operator.AutopilotSetConfiguration", true, true, ""},
		{"txn", "Txn.Apply", txn, txn, ""},
		{"no_txn", "Txn.Apply", boom, wire.TxnResponse{}, "raft apply failed: boom"},
		{"txn_with_a_result_of_another_type", "Txn.Apply", 1, wire.TxnResponse{}, "the state returned a int for a transaction"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			m, _ := Lookup(tt.method)
			reply := m.NewReply()
			errorIs(t, m.(WriteMethod).ResultAny(&Env{Rights: acl.Everything}, tt.result, reply), tt.err)
			if got := reflect.ValueOf(reply).Elem().Interface(); !reflect.DeepEqual(got, tt.want) {
				t.Errorf("reply = %#v, want %#v", got, tt.want)
			}
		})
	}
}

// TestTxnResultsAreFiltered: the results of a transaction that writes have only what the
// caller may read.
func TestTxnResultsAreFiltered(t *testing.T) {
	result := wire.TxnResponse{Results: wire.TxnResults{
		{KV: &wire.DirEntry{Key: "k"}}, {KV: &wire.DirEntry{Key: "other"}}, {Node: &wire.Node{Node: "n"}},
		{Service: &wire.NodeService{Service: "s"}}, {Check: &wire.HealthCheck{Node: "k"}}, {},
	}}
	var reply wire.TxnResponse
	errorIs(t, TxnApply.Result(&Env{Rights: allowOnly{"k": true}}, result, &reply), "")
	equal(t, "results", len(reply.Results), 3)
}
