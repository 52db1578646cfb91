package catalog

import (
	"bytes"
	"testing"

	"github.com/actor-consul/consul/messages/wire"
)

// TestStoredSidecarTokenIsDropped applies log entries and restores a snapshot in which an earlier release has stored the token
// of a sidecar definition. The token must not reach the state or the replicas; the rest of the definition stays.
func TestStoredSidecarTokenIsDropped(t *testing.T) {
	const token = "the token of the sidecar"
	service := func(name string) wire.NodeService {
		nested := &wire.ServiceConnect{SidecarService: &wire.ServiceDefinition{Token: token}}
		return wire.NodeService{ID: name, Service: name, Connect: wire.ServiceConnect{SidecarService: &wire.ServiceDefinition{Port: 7, Token: token, Connect: nested}}}
	}
	server := newTestFSM(t)
	server.apply(wire.RegisterRequestType, &wire.RegisterRequest{Node: "n", Address: "10.0.0.1"})
	index, _ := server.View().Node(nil, "n")
	web, old := service("web"), service("old")
	server.apply(wire.RegisterRequestType, &wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Service: &web})
	server.apply(wire.TxnRequestType, &wire.TxnRequest{Ops: wire.TxnOps{{Service: &wire.TxnServiceOp{Verb: wire.CatalogSet, Node: "n", Service: service("db")}}}})
	_, changes, _ := server.View().ChangesSince(nil, index, 1<<20)
	if len(changes) != 2 {
		t.Errorf("there are %d changes, want 2", len(changes))
	}
	for _, c := range changes {
		if bytes.Contains(c.Entry, []byte(token)) {
			t.Errorf("the change %d contains the token", c.Index)
		}
	}

	record, err := wire.Encode(wire.RegisterRequestType, &wire.RegisterRequest{Node: "n", Address: "10.0.0.1", Service: &old})
	if err != nil {
		t.Fatal(err)
	}
	restored := NewFSM()
	if err := restoreBytes(restored, append(persist(t, server.FSM), record...)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"web", "db", "old"} {
		_, nodes := restored.View().ServiceNodes(nil, name, nil)
		if len(nodes) != 1 || nodes[0].ServiceConnect.HasToken() || nodes[0].ServiceConnect.SidecarService.Port != 7 {
			t.Errorf("%s is stored as %+v", name, nodes)
		}
	}
	if bytes.Contains(persist(t, server.FSM), []byte(token)) {
		t.Error("a new snapshot contains the token")
	}
}
