package endpoint

import (
	"fmt"
	"testing"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

var noon = time.Date(2000, 1, 1, 12, 0, 0, 0, time.UTC)

const (
	idA    = "aaaaaaaa-0000-0000-0000-000000000000"
	idSess = "11111111-2222-3333-4444-555555555555"
)

// write applies fn, which must not fail, as the next log entry.
func write(t testing.TB, s *state.Store, fn func(*state.Tx) error) {
	t.Helper()
	if err := s.Update(s.View().LastIndex()+1, noon, fn); err != nil {
		t.Fatal(err)
	}
}

// testStore returns a store with two nodes, two services, keys and a session.
func testStore(t testing.TB) *state.Store {
	s := state.NewStore()
	write(t, s, func(tx *state.Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{
			Datacenter: "dc1", ID: idA, Node: "n1", Address: "10.0.0.1", NodeMeta: map[string]string{"rack": "r1", "os": "linux"},
			Service: &wire.NodeService{ID: "w1", Service: "web", Tags: []string{"v1", "blue"}, Port: 80, Meta: map[string]string{"os": "linux"}},
			Checks: wire.HealthChecks{
				{Node: "n1", CheckID: "serfHealth", Name: "Serf", Status: "passing"},
				{Node: "n1", CheckID: "c1", Name: "web check", Status: "warning", ServiceID: "w1"},
			},
		})
	})
	write(t, s, func(tx *state.Tx) error {
		return tx.EnsureRegistration(&wire.RegisterRequest{
			Datacenter: "dc1", Node: "n2", Address: "10.0.0.2",
			Service: &wire.NodeService{ID: "w2", Service: "web", Tags: []string{"v2"}, Port: 81},
			Check:   &wire.HealthCheck{Node: "n2", CheckID: "c2", Status: "critical", ServiceID: "w2"},
		})
	})
	write(t, s, func(tx *state.Tx) error { return tx.EnsureService("n2", &wire.NodeService{ID: "d", Service: "db"}) })
	for _, k := range []string{"a/1", "a/b/2", "secret/x"} {
		write(t, s, func(tx *state.Tx) error {
			tx.KVSSet(&wire.DirEntry{Key: k, Value: []byte("v")})
			return nil
		})
	}
	write(t, s, func(tx *state.Tx) error {
		return tx.SessionCreate(&wire.Session{ID: idSess, Node: "n1", LockDelay: 15 * time.Second})
	})
	return s
}

// allowOnly are rights to the objects with these names, and none to the operator and mesh
// resources.
type allowOnly map[string]bool

// Allows implements acl.Rights.
func (a allowOnly) Allows(r acl.Right) bool {
	switch r.Resource {
	case acl.OpenResource:
		return true
	case acl.OperatorResource, acl.MeshResource:
		return false
	case acl.ACLResource:
		return a["acl"]
	default:
		return a[r.Name] && r.Access != acl.ReadPrefix // a name does not cover the keys below it
	}
}

// orEverything returns the rights of a test case, which default to acl.Everything.
func orEverything(rights acl.Rights) acl.Rights {
	if rights == nil {
		return acl.Everything
	}
	return rights
}

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s = %v, want %v", what, got, want)
	}
}

func errorIs(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil && want != "" || err != nil && fmt.Sprint(err) != want {
		t.Errorf("err = %v, want %q", err, want)
	}
}
