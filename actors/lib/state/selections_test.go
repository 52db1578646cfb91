package state

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// TestTokensByService compares the index of service identities with a filter on all tokens.
func TestTokensByService(t *testing.T) {
	f, r, names := newFixture(t), rand.New(rand.NewPCG(1, 2)), []string{"web", "Web", "web-2", "db"}
	for range 300 {
		id := fmt.Sprint("t", r.IntN(12))
		token := &wire.ACLToken{AccessorID: id, SecretID: id, Local: r.IntN(2) == 0}
		for range r.IntN(4) { // a name may occur twice
			token.ServiceIdentities = append(token.ServiceIdentities, &wire.ACLServiceIdentity{ServiceName: names[r.IntN(len(names))]})
		}
		if r.IntN(4) == 0 {
			f.must(func(tx *Tx) error { return tx.ACLTokenDelete(&wire.ACLTokenBatchDelete{TokenIDs: []string{id}}) })
		} else {
			noError(t, f.setToken(token, wire.ACLTokenBatchSet{}))
		}
		filter, name := ACLTokenFilter{Local: r.IntN(2) == 0, Global: r.IntN(2) == 0}, names[r.IntN(len(names))]
		wantIndex, want := f.View().ACLTokens(nil, filter)
		want = slices.DeleteFunc(want, func(t *wire.ACLToken) bool { return !slices.Contains(identityServices(t), name) })
		filter.Service = name
		index, got := f.View().ACLTokens(nil, filter)
		equal(t, "the index", index, wantIndex)
		equalSlices(t, "the tokens for "+name, got, want)
	}
}

// TestPeeringsNamed compares the read of one peering with a filter on all of them.
func TestPeeringsNamed(t *testing.T) {
	f := newFixture(t)
	for _, written := range []string{"west", "east", "west"} {
		ws := memdb.NewWatchSet()
		f.View().PeeringsNamed(ws, written)
		f.must(func(tx *Tx) error {
			return tx.PeeringWrite(map[string]any{"Peering": map[string]any{"ID": "id-" + written, "Name": written}})
		})
		equal(t, "the watch has fired", fired(ws), true)
		for _, name := range []string{"east", "WEST", "north"} {
			wantIndex, want := f.View().Peerings(nil)
			want = slices.DeleteFunc(want, func(p *wire.Peering) bool { return !identity.Equal(p.Name, name) })
			if index, got := f.View().PeeringsNamed(nil, name); index != wantIndex || len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
				t.Errorf("%s: %v at index %d, want %v at %d", name, got, index, want, wantIndex)
			}
		}
	}
}
