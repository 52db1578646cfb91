package leader

import (
	"testing"
	"testing/synctest"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// stateWhenReady establishes leadership, and returns the state that the first client write would be applied to. The state is nil
// if the leader does not become ready.
func stateWhenReady(t *testing.T, l *aclLog, virtualIPs bool) (*state.View, error) {
	ready := make(chan *state.View, 1)
	raft := actortest.NewProbeFunc(t, l.sys, "raft", func(ctx actor.Context) bool {
		switch msg := ctx.Message().(type) {
		case *messages.Barrier:
			msg.Answer(messages.Unit{})
		case *messages.LeaderReady:
			ready <- l.View()
		}
		return true
	})
	view := func() *state.View {
		synctest.Wait() // deliver a premature LeaderReady before anything is written
		return l.View()
	}
	_, err := establish(l.term, Config{Datacenter: "dc1", Raft: raft.Address[messages.Raft](l.sys), View: view, VirtualIPs: virtualIPs})
	synctest.Wait()
	select {
	case v := <-ready:
		return v, err
	default:
		return nil, err
	}
}

func TestMetadataPrecedesClientWrites(t *testing.T) {
	for _, virtualIPs := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			view, err := stateWhenReady(t, newACLLog(t), virtualIPs)
			if view == nil || err != nil {
				t.Fatalf("the leader is not ready: %v", err)
			}
			for key, want := range map[string]bool{
				wire.MetadataIntentionFormat: true, wire.MetadataVirtualIPs: virtualIPs, wire.MetadataGatewayVirtualIPs: virtualIPs,
			} {
				if got := view.SystemMetadata(nil, key) != ""; got != want {
					t.Errorf("virtual IPs %t: %s is set: %t, want %t", virtualIPs, key, got, want)
				}
			}
		})
	}
}

func TestNotReadyWithoutMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newACLLog(t)
		l.fail = 1
		if view, err := stateWhenReady(t, l, true); view != nil || err == nil {
			t.Errorf("after a failed write: ready %t, error %v", view != nil, err)
		}
	})
}

func TestLegacyIntentionsPrecedeClientWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newACLLog(t)
		legacy := &wire.Intention{ID: "aaaaaaaa-0000-4000-8000-000000000000", SourceName: "web", DestinationName: "db", Action: "deny"}
		l.apply(t, wire.IntentionRequestType, &wire.IntentionRequest{Op: wire.IntentionCreate, Intention: legacy})
		view, err := stateWhenReady(t, l, false)
		if view == nil || err != nil {
			t.Fatalf("the leader is not ready: %v", err)
		}
		_, entries := view.ConfigEntries(nil, wire.IntentionKind)
		if got := wire.Intentions(entries); len(got) != 1 || got[0].ID != legacy.ID || got[0].Action != legacy.Action {
			t.Errorf("migrated %+v, want %+v", got, legacy)
		}
		if len(view.TableIntentions()) > 0 || view.SystemMetadata(nil, wire.MetadataIntentionFormat) != wire.IntentionsInConfigEntries {
			t.Error("the legacy table is still in use")
		}
	})
}
