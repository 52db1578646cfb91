package endpoint

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// importInstance imports an instance on a node that has the same name as one of this cluster.
func importInstance(t *testing.T, s *state.Store, peer, service, health string) {
	write(t, s, func(tx *state.Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{
			PeerName: peer, Node: "n1", Address: "192.0.2.1", Service: &wire.NodeService{ID: service, Service: service},
			Check: &wire.HealthCheck{Node: "n1", CheckID: service, ServiceID: service, Status: health},
		})
	})
}

func TestRightsToImports(t *testing.T) {
	s := testStore(t)
	importInstance(t, s, "west", "web", wire.HealthPassing)
	for rules, want := range map[string]int{
		`service "other" { policy = "write" }`:                                     1,
		`service_prefix "" { policy = "read" } node_prefix "" { policy = "read" }`: 1,
		`service "web" { policy = "read" } node_prefix "" { policy = "read" }`:     0,
		`service_prefix "" { policy = "read" }`:                                    0,
	} {
		rights := acl.Compile([]acl.NamedPolicy{{Policy: acl.ParseStored(rules)}}, acl.Options{})
		env, named, dump := &Env{View: s.View(), Rights: rights}, new(wire.IndexedCheckServiceNodes), new(wire.IndexedNodesWithGateways)
		errorIs(t, HealthServiceNodes.Eval(env, &wire.ServiceSpecificRequest{ServiceName: "web", PeerName: "west"}, named), "")
		errorIs(t, ServiceDump.Eval(env, &wire.ServiceDumpRequest{}, dump), "")
		if len(named.Nodes) != want || len(dump.ImportedNodes) != want || named.ResultsFilteredByACLs != (want == 0) || env.Rights != acl.Rights(rights) {
			t.Errorf("%s: sees %d and %d instances, want %d", rules, len(named.Nodes), len(dump.ImportedNodes), want)
		}
	}
}

// TestWaitForImports checks which writes wake a client that waits for a service of a peer.
func TestWaitForImports(t *testing.T) {
	s := testStore(t)
	importInstance(t, s, "west", "db", wire.HealthCritical)
	importInstance(t, s, "north", "web", wire.HealthPassing)
	for _, step := range []struct {
		name  string
		do    func()
		wakes bool
	}{
		{"the first instance", func() { importInstance(t, s, "west", "web", wire.HealthPassing) }, true},
		{"another service", func() { importInstance(t, s, "west", "db", wire.HealthPassing) }, false},
		{"another peer", func() { importInstance(t, s, "north", "web", wire.HealthCritical) }, false},
		{"its check", func() { importInstance(t, s, "west", "web", wire.HealthCritical) }, true},
		{"a transaction with which Consul removes the node", func() {
			write(t, s, func(tx *state.Tx) error {
				tx.Txn(wire.TxnOps{{Node: &wire.TxnNodeOp{Verb: wire.CatalogDelete, Node: wire.Node{Node: "n1", PeerName: "west"}}}})
				return nil
			})
		}, true},
	} {
		ws := memdb.NewWatchSet()
		before, _ := s.View().Imported("west").CheckServiceTagNodes(ws, "web", nil)
		step.do()
		after, _ := s.View().Imported("west").CheckServiceTagNodes(nil, "web", nil)
		woken := false
		for ch := range ws {
			select {
			case <-ch:
				woken = true
			default:
			}
		}
		if woken != step.wakes || (after > before) != step.wakes {
			t.Errorf("%s: woken %v, the index goes from %d to %d", step.name, woken, before, after)
		}
	}
	if _, own := s.View().Node(nil, "n1"); own == nil {
		t.Error("the node of this cluster has gone with that of the peer")
	}
}

func TestPeeringRefusals(t *testing.T) {
	for want, args := range map[string]wire.PeeringRequest{
		"A is not a valid peer name":      {PeerName: "A"},
		"meta tags failed validation":     {PeerName: "a", Meta: map[string]string{"": "x"}},
		"failed to decode token":          {PeerName: "a", PeeringToken: "!"},
		"server addresses value is empty": {PeerName: "a", PeeringToken: "e30="},
		"server name value is empty":      {PeerName: "a", PeeringToken: "eyJTZXJ2ZXJBZGRyZXNzZXMiOlsiYToxIl19"},
	} {
		_, _, err := PeeringToEstablish(&Env{View: testStore(t).View(), Rights: acl.Everything}, &args)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	_, err := prepareExchange(&Env{View: testStore(t).View(), Rights: acl.Everything}, &wire.PeeringSecretRequest{}, new(string))
	errorIs(t, err, ErrPeeringSecret.Error())
}
