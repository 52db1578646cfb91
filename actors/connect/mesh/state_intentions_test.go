package mesh

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// latest returns the latest update after a second, or nil.
func (w *subscriber) latest() (u *proxy.Update) {
	time.Sleep(time.Second)
	synctest.Wait()
	for len(w.updates) > 0 {
		next := <-w.updates
		u = &next
	}
	return u
}

// TestIntentions writes intentions. The proxy must get those for its service, with everything else unchanged.
func TestIntentions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, false)
		f.register("n1", sidecar("db"))
		w := f.watch("n1", "web")
		last := w.latest()
		for _, tt := range []struct{ destination, source, want string }{
			{"*", "*", "*>*"}, {"db", "a", ""}, {"web", "a", "a>web *>*"}, {"web", "b", "b>web *>*"}, {"*", "c", "b>web c>*"},
		} {
			f.update(func(tx *state.Tx) error {
				entry := &wire.ServiceIntentions{Kind: wire.IntentionKind, Name: tt.destination, Sources: []*api.SourceIntention{{Name: tt.source, Action: api.IntentionActionAllow, Precedence: wire.IntentionPrecedence(tt.source, tt.destination)}}}
				_, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: entry})
				return err
			})
			u := w.latest()
			if u == nil {
				if tt.want != "" {
					t.Errorf("nothing after an intention with %s, want %s", tt.destination, tt.want)
				}
				continue
			}
			got := ""
			for _, i := range u.Snapshot.Inbound[0].Intentions.List {
				if got != "" {
					got += " "
				}
				got += i.SourceName + ">" + i.DestinationName
			}
			if got != tt.want {
				t.Errorf("after an intention with %s: %s, want %s", tt.destination, got, tt.want)
			}
			if u.Partial || u.Snapshot.Service != last.Snapshot.Service || u.Snapshot.Upstreams[0] != last.Snapshot.Upstreams[0] {
				t.Errorf("after an intention with %s: more has changed", tt.destination)
			}
			last = u
		}
		f.register("n1", inMesh("db-1"))
		if u := w.latest(); u == nil || u.Snapshot.Inbound[0].Intentions != last.Snapshot.Inbound[0].Intentions {
			t.Error("another description has other intentions")
		}
	})
}

// TestEqualIntentionsAreShared also checks that lists with equal indexes but different content are not shared.
func TestEqualIntentionsAreShared(t *testing.T) {
	list := func(source string) []*wire.Intention {
		return []*wire.Intention{{SourceName: source, DestinationName: "*", ModifyIndex: 7}}
	}
	var a intentionCache
	seen := map[*proxy.Intentions]bool{}
	for _, source := range []string{"a", "a", "b", "b"} {
		i := a.intern(list(source))
		if i.List[0].SourceName != source {
			t.Errorf("got the intentions of %s for %s", i.List[0].SourceName, source)
		}
		seen[i] = true
	}
	if len(seen) != 2 {
		t.Errorf("there are %d values, want 2", len(seen))
	}
}
