package enroll_test

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const nodeSecret, takenID = "ABCDEFGHIJKLMNOPQRSTUVWXYZ", "aaaaaaaa-0000-0000-0000-000000000000"

func admitState(t *testing.T, now time.Time) *state.View {
	fsm, index := catalog.NewFSM(), uint64(0)
	write := func(kind wire.MessageType, body any) {
		index++
		if err, ok := fsm.Apply(&raft.Log{Index: index, Data: must(wire.Encode(kind, body))}).(error); ok {
			t.Fatal(err)
		}
	}
	later := now.Add(time.Hour)
	for _, token := range []credentialrpc.JoinToken{
		{ID: "client", Expires: later}, {ID: "server", Expires: later, Server: true}, {ID: "expired", Expires: now},
		{ID: "used", Expires: later, Uses: 1, MaxUses: 1}, {ID: "ephemeral", Expires: later, FailedTTL: time.Minute},
		{ID: "expired-ephemeral", Expires: now, FailedTTL: 15 * time.Second},
	} {
		stored := &enroll.StoredToken{JoinToken: token, Hash: enroll.Hash("right"), UsedBy: []string{enroll.Identity("interrupted", nodeSecret)}}
		write(wire.SystemMetadataRequestType, enroll.Tokens.Put(token.ID, stored))
	}
	write(wire.SystemMetadataRequestType, enroll.Nodes.Put("enrolled", &enroll.Node{Name: "enrolled"}))
	write(wire.RegisterRequestType, &wire.RegisterRequest{Node: "registered", ID: takenID, Address: "127.0.0.1"})
	register := func(name, status string, service *wire.NodeService) {
		check := &wire.HealthCheck{Node: name, CheckID: wire.SerfCheckID, Status: status}
		write(wire.RegisterRequestType, &wire.RegisterRequest{Node: name, ID: name + takenID[1:], Address: "127.0.0.1", Service: service, Check: check})
	}
	register("c", wire.HealthPassing, nil)
	register("d", wire.HealthCritical, &wire.NodeService{ID: "web", Service: "web"})
	register("e", wire.HealthCritical, nil)
	register("f", wire.HealthCritical, nil)
	write(wire.SessionRequestType, &wire.SessionRequest{Op: wire.SessionCreate, Session: wire.Session{ID: takenID, Node: "f"}})
	write(wire.RegisterRequestType, &wire.RegisterRequest{
		Node: "no-id", Address: "127.0.0.1", Check: &wire.HealthCheck{Node: "no-id", CheckID: wire.SerfCheckID, Status: wire.HealthCritical},
	})
	return fsm.View()
}

func TestOwnsEntry(t *testing.T) {
	view := admitState(t, time.Now())
	const never = 3
	for node, needed := range map[[2]string]int{
		{"c", "c"}: 1, {"d", "d"}: 2, {"c", "b"}: never, {"d", "b"}: never, {"f", "b"}: never, {"no-id", "b"}: never,
		{"registered", "a"}: never, {"new", "c"}: never,
	} {
		for proofs, count := range map[[2]bool]int{{false, false}: 0, {true, false}: 1, {false, true}: 1, {true, true}: 2} {
			if got := enroll.OwnsEntry(view, node[0], node[1]+takenID[1:], proofs[0], proofs[1]); got != (count >= needed) {
				t.Errorf("%v, closed and returning %v: got %t", node, proofs, got)
			}
		}
	}
}

func TestFailedBareEntryIsFreeInClosedCluster(t *testing.T) {
	view := admitState(t, time.Now())
	for _, closed := range []bool{false, true} {
		if got := enroll.OwnsEntry(view, "e", "b"+takenID[1:], closed, true); got != closed {
			t.Errorf("closed %t: got %t", closed, got)
		}
	}
}

func TestAdmit(t *testing.T) {
	type sync = credentialrpc.Sync
	now := time.Now()
	view := admitState(t, now)
	for i, tc := range []struct {
		node, token string
		change      func(*sync)
		want        string
	}{
		{"new", "client", nil, ""},
		{"new", "server", func(s *sync) { s.Request.Server = true }, ""},
		{"new", "server", nil, "add -server"},
		{"new", "client", func(s *sync) { s.Request.Server, s.Privileged = true, true }, "is for client agents"},
		{"new", "unknown", nil, "is wrong"},
		{"enrolled", "expired", func(s *sync) { s.Request.JoinSecret = "wrong" }, "is wrong"},
		{"new", "expired", nil, "expired at"},
		{"new", "expired-ephemeral", nil, "`consul join-token create -ephemeral -failed-ttl=15s`"},
		{"new", "expired-ephemeral", func(s *sync) { s.Request.JoinSecret = "wrong" }, "`consul join-token create` (with"},
		{"new", "unknown", nil, "(with -ephemeral for an ephemeral node)"},
		{"new", "ephemeral", nil, ""},
		{"new", "used", nil, "used up"},
		{"interrupted", "used", nil, ""},
		{"interrupted", "used", func(s *sync) { s.Request.Secret += "2" }, "used up"},
		{"new", "", func(s *sync) { s.Request.Server, s.Privileged = true, true }, ""},
		{"new", "", func(s *sync) { s.Request.Server, s.OwnsNode = true, true }, "does not know this agent"},
		{"new", "", func(s *sync) { s.Privileged = true }, "does not know this agent"},
		{"ENROLLED", "client", func(s *sync) { s.OwnsNode, s.Privileged = true, true }, "is taken"},
		{"enrolled", "client", nil, "need a token from `consul join-token create -ephemeral`"},
		{"enrolled", "ephemeral", nil, "That node is not ephemeral"},
		{"REGISTERED", "client", nil, "is in the catalog"},
		{"registered", "client", func(s *sync) { s.OwnsNode, s.Request.NodeID = true, takenID }, ""},
		{"new", "client", func(s *sync) { s.Request.NodeID = strings.ToUpper(takenID) }, "belongs to a different node"},
		{`a" {}`, "client", nil, "a node name must"},
		{"new\n", "client", nil, "a node name must"},
		{"new", "client", func(s *sync) { s.Request.Secret = "short" }, "no valid node secret"},
		{"new", "client", func(s *sync) { s.Request.NodeID = "" }, "no valid node secret"},
		{"new", "client", func(s *sync) { s.Request.Now = now.Add(time.Hour) }, "timedatectl"},
		{"new", "expired", func(s *sync) { s.Request.Now = now.Add(-time.Hour) }, "timedatectl"},
	} {
		msg := &sync{Request: credentialrpc.SyncRequest{
			Node: tc.node, NodeID: "b" + takenID[1:], Secret: nodeSecret, Now: now, JoinTokenID: tc.token, JoinSecret: "right",
		}}
		if tc.change != nil {
			tc.change(msg)
		}
		_, token, err := enroll.Admit(view, msg, now)
		if !matches(err, tc.want) || err != nil && enroll.IsFinal(err) == (tc.want == "timedatectl") || token != nil && token.Uses != 1 {
			t.Errorf("case %d: got %+v, %v; want %q", i, token, err, tc.want)
		}
	}
}

func TestNewLeaderKnowsArrivals(t *testing.T) {
	fsm, now := catalog.NewFSM(), time.Now()
	put := enroll.Nodes.Put("first", &enroll.Node{Name: "first", NodeID: takenID, Enrolled: now})
	fsm.Apply(&raft.Log{Index: 1, Data: must(wire.Encode(wire.SystemMetadataRequestType, put))})
	for name, admitted := range map[string]bool{"second": false, "FIRST": true} {
		err := new(enroll.Arrivals).Add(fsm.View(), &enroll.Node{Name: name, NodeID: strings.ToUpper(takenID), Enrolled: now})
		if (err == nil) != admitted {
			t.Errorf("%s: %v", name, err)
		}
	}
}
