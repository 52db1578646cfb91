package issuer

import (
	"testing"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

func TestNextCAKeyWaitsUntilRemovedServerIsNotAPeer(t *testing.T) {
	inWorld(t, func(w *world) {
		m, old := w.join("second", true), w.cluster().CAKey
		must(ask.Do(w.Context(), w.issuer, &credentialrpc.Remove{Node: m.name}))
		if w.settles() || w.cluster().Next.CAKey != "" || w.cluster().CAKey != old {
			w.Fatal("the next CA key is in the log while the removed server is a peer")
		}
		if m.peer.Store(false); !w.settles() || w.cluster().CAKey == old {
			w.Error("the CA was not rotated afterwards")
		}
	})
}
