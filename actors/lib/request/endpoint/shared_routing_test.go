package endpoint

import (
	"errors"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// ownerOfBatch may write only the service batch, and optionally the mesh.
type ownerOfBatch struct{ mesh bool }

func (o ownerOfBatch) Allows(r acl.Right) bool {
	return r.Access == acl.Read || r == acl.ServiceWrite("batch") || o.mesh && r == acl.MeshWrite
}

// When a claim needs mesh:write.
const (
	claimFree = iota
	claimGuarded
	claimContested
)

func checkClaim(t *testing.T, store *state.Store, name string, class int, try func(*Env) error) {
	t.Helper()
	for _, guarded := range []bool{false, true} {
		for _, mesh := range []bool{false, true} {
			err := try(&Env{View: store.View(), Rights: ownerOfBatch{mesh}, ACL: ACLSettings{GuardSharedRouting: guarded}})
			want := !mesh && (class == claimContested || class == claimGuarded && guarded)
			if errors.Is(err, wire.ErrPermissionDenied) != want || (err != nil) != want {
				t.Errorf("%s, guarded: %v, mesh:write: %v: got %v, want denied: %v", name, guarded, mesh, err, want)
			}
		}
	}
}

func withClusterIP(id, name, address string) *wire.NodeService {
	s := &wire.NodeService{ID: id, Service: name, Port: 1, TaggedAddresses: map[string]wire.ServiceAddress{"virtual": {Address: address}}}
	s.Connect.Native = true
	return s
}

func TestClaimsInRegistrations(t *testing.T) {
	gateway := func(id, name string, kind wire.ServiceKind) *wire.NodeService {
		return &wire.NodeService{ID: id, Service: name, Kind: kind, Port: 1}
	}
	direct, plain := withClusterIP("b", "batch", ""), &wire.NodeService{ID: "a", Service: "db", Address: "10.7.0.1"}
	direct.Proxy.TransparentProxy.DialedDirectly = true
	for name, tt := range map[string]struct {
		stored, written *wire.NodeService
		class           int
	}{
		"the first gateway":        {plain, gateway("b", "batch", "mesh-gateway"), claimGuarded},
		"a stored gateway":         {gateway("b", "batch", "mesh-gateway"), gateway("b", "batch", "mesh-gateway"), claimFree},
		"a second instance":        {gateway("a", "batch", "mesh-gateway"), gateway("b", "batch", "mesh-gateway"), claimGuarded},
		"a second gateway service": {gateway("a", "edge", "mesh-gateway"), gateway("b", "batch", "mesh-gateway"), claimGuarded},
		"in upper case":            {gateway("a", "edge", "mesh-gateway"), gateway("b", "batch", "Mesh-Gateway"), claimGuarded},
		"a gateway found by name":  {gateway("a", "edge", "terminating-gateway"), gateway("b", "batch", "terminating-gateway"), claimFree},
		"an unused address":        {plain, withClusterIP("b", "batch", "10.96.0.1"), claimGuarded},
		"a stored address":         {withClusterIP("b", "batch", "10.96.0.1"), withClusterIP("b", "batch", "10.96.0.1"), claimFree},
		"the service's address":    {withClusterIP("a", "batch", "10.96.0.1"), withClusterIP("b", "batch", "10.96.0.1"), claimGuarded},
		"a foreign cluster IP":     {withClusterIP("a", "db", "10.96.0.1"), withClusterIP("b", "batch", "::ffff:10.96.0.1"), claimContested},
		"a foreign instance":       {plain, withClusterIP("b", "batch", "10.7.0.1"), claimGuarded},
		"dialed directly":          {plain, direct, claimGuarded},
	} {
		store := testStore(t)
		write(t, store, func(tx *state.Tx) error { return tx.EnsureService("n1", tt.stored) })
		checkClaim(t, store, name, tt.class, func(env *Env) error {
			return mayRegister(env, &wire.RegisterRequest{Node: "n1", SkipNodeUpdate: true, Service: tt.written})
		})
		checkClaim(t, store, name+" in a transaction", tt.class, func(env *Env) error {
			return mayWriteServiceOp(env, &wire.TxnServiceOp{Verb: "set", Node: "n1", Service: *tt.written})
		})
	}
}

func TestClaimsInServiceDefaults(t *testing.T) {
	lambda := api.EnvoyExtension{Name: api.BuiltinAWSLambdaExtension, Arguments: map[string]any{"ARN": "arn:aws:lambda:r:1:function:f"}}
	for name, tt := range map[string]struct {
		entry api.ServiceConfigEntry
		class int
	}{
		"a protocol":           {api.ServiceConfigEntry{Protocol: "http"}, claimFree},
		"dialed directly":      {api.ServiceConfigEntry{TransparentProxy: &api.TransparentProxyConfig{DialedDirectly: true}}, claimGuarded},
		"Lambda":               {api.ServiceConfigEntry{EnvoyExtensions: []api.EnvoyExtension{lambda}}, claimGuarded},
		"a destination":        {api.ServiceConfigEntry{Destination: &api.DestinationConfig{Addresses: []string{"a.test"}, Port: 1}}, claimGuarded},
		"a foreign cluster IP": {api.ServiceConfigEntry{Destination: &api.DestinationConfig{Addresses: []string{"10.96.0.1"}, Port: 1}}, claimContested},
	} {
		tt.entry.Kind, tt.entry.Name = api.ServiceDefaults, "batch"
		store, request := testStore(t), &wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: &tt.entry}
		try := func(env *Env) error {
			_, err := ConfigEntryApply.Prepare(env, request, new(bool))
			return err
		}
		write(t, store, func(tx *state.Tx) error { return tx.EnsureService("n1", withClusterIP("a", "db", "10.96.0.1")) })
		checkClaim(t, store, name, tt.class, try)
		write(t, store, func(tx *state.Tx) error {
			_, err := tx.ConfigEntryApply(request)
			return err
		})
		checkClaim(t, store, name+", already stored", claimFree, try)
	}
}
