package dispatch_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestIntentionApply changes intentions as the HTTP listeners of Consul's client agents do.
func TestIntentionApply(t *testing.T) {
	s := newServer(t)
	s.lead()
	apply := func(op wire.IntentionOp, i *wire.Intention) (id string, err error) {
		err = dispatch.Do(t.Context(), s.inv.As(anonymous), dispatch.IntentionApply, &wire.IntentionRequest{Op: op, Intention: i}, &id)
		return id, err
	}
	intentions := func() string {
		var all wire.IndexedIntentions
		if err := dispatch.Read(context.Background(), s.inv.As(anonymous), endpoint.IntentionList, &wire.IntentionListRequest{}, &all); err != nil {
			t.Fatal(err)
		}
		var texts []string
		for _, i := range all.Intentions {
			texts = append(texts, i.SourceName+">"+i.DestinationName+"="+string(i.Action))
		}
		return strings.Join(texts, " ")
	}
	want := func(when, want string) {
		t.Helper()
		if got := intentions(); got != want {
			t.Errorf("%s: %s, want %s", when, got, want)
		}
	}
	if id, err := apply(wire.IntentionUpsert, &wire.Intention{SourceName: "a", DestinationName: "web", Action: "deny"}); id != "" || err != nil {
		t.Errorf("upsert: %q, %v", id, err)
	}
	id, err := apply(wire.IntentionCreate, &wire.Intention{SourceName: "b", DestinationName: "web", Action: "deny"})
	if id == "" || err != nil {
		t.Errorf("create: %q, %v", id, err)
	}
	want("two intentions", "a>web=deny b>web=deny")
	if got, err := apply(wire.IntentionUpdate, &wire.Intention{ID: id, SourceName: "b", DestinationName: "web", Action: "allow"}); got != id || err != nil {
		t.Errorf("update: %q, %v", got, err)
	}
	want("after the update", "a>web=deny b>web=allow")
	for _, i := range []*wire.Intention{{SourceName: "a", DestinationName: "web"}, {ID: id}, {SourceName: "x", DestinationName: "y"}} {
		if _, err := apply(wire.IntentionDelete, i); err != nil {
			t.Errorf("delete %+v: %v", i, err)
		}
	}
	want("after the end", "")
	for text, r := range map[string]struct {
		op wire.IntentionOp
		i  *wire.Intention
	}{
		"Cannot delete non-existent intention: '" + id + "'": {wire.IntentionDelete, &wire.Intention{ID: id}},
		"Cannot modify non-existent intention: '" + id + "'": {wire.IntentionUpdate, &wire.Intention{ID: id}},
		"ID must be empty when creating a new intention":     {wire.IntentionCreate, &wire.Intention{ID: id}},
		"Invalid Intention operation: delete-all":            {"delete-all", nil},
		"SourceName must be set":                             {wire.IntentionUpsert, nil},
	} {
		if _, err := apply(r.op, r.i); err == nil || err.Error() != text {
			t.Errorf("%v, want %s", err, text)
		}
	}
}

// TestWritesWaitForIntentionMigration has a ready leader whose restored state is from before Consul 1.9.
func TestWritesWaitForIntentionMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.lead()
		for _, op := range []wire.IntentionOp{wire.IntentionCreate, wire.IntentionDeleteAll} {
			s.index++
			if err := s.store.Update(s.index, time.Now(), func(tx *state.Tx) error {
				return tx.IntentionApply(&wire.IntentionRequest{Op: op, Intention: &wire.Intention{ID: "aaaaaaaa-0000-4000-8000-000000000000"}})
			}); err != nil {
				t.Fatal(err)
			}
			deny := dispatch.SetIntention(&wire.Intention{SourceName: "a", DestinationName: "web", Action: "deny"})
			if err := s.inv.As(anonymous).ChangeIntentions(t.Context(), wire.ConfigEntryQuery{Datacenter: "dc1", Destination: "web"}, deny); (err == nil) != (op == wire.IntentionDeleteAll) {
				t.Errorf("after %s: %v", op, err)
			}
		}
	})
}

// TestIntentionInOtherDatacenterSparesPeerSource writes a local source through a leader in dc2, whose entry has a peer's source.
func TestIntentionInOtherDatacenterSparesPeerSource(t *testing.T) {
	for _, tt := range []struct {
		consul       bool
		storedIn     string
		source, want string // want is the method that writes
	}{
		{true, "dc2", "web", "ConfigEntry.Apply"},
		{true, "dc1", "web", ""}, // dc2 has not replicated the entry yet
		{true, "dc2", "api", "Intention.Apply"},
		{false, "dc2", "web", "Intention.Apply"},
		{false, "dc1", "web", "Intention.Apply"},
	} {
		entry := &wire.ServiceIntentions{Kind: wire.IntentionKind, Name: "db", Sources: []*api.SourceIntention{{Name: "web", Peer: "east", Action: "deny"}}}
		var written string
		c := newCallingAgent(true, func(cfg *dispatch.Config) {
			cfg.Call = func(_ context.Context, _, method string, args wire.Request, reply any) error {
				switch reply := reply.(type) {
				case *wire.ConfigEntryResponse:
					if args.RequestDatacenter() == tt.storedIn {
						reply.Entry = entry
					}
				case *wire.IndexedConfigEntries:
					reply.Entries = []wire.ConfigEntry{entry}
				case *bool:
					*reply, written = true, written+method
				case *string:
					if args.(*wire.IntentionRequest).Intention.SourcePeer == "" {
						written += method
					} else if tt.consul {
						return wire.RemoteError(wire.ErrIntentionPeer.Error())
					}
				}
				return nil
			}
		})
		c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
		i := &wire.Intention{SourceName: tt.source, DestinationName: "db", Action: "allow"}
		err := c.inv.As(anonymous).ApplyIntentionByName(t.Context(), operations.IntentionApplyByName, &wire.IntentionRequest{Datacenter: "dc2", Op: wire.IntentionUpsert, Intention: i})
		if (err != nil) != (tt.want == "") || written != tt.want {
			t.Errorf("%+v: written with %q, error %v", tt, written, err)
		}
	}
}

// TestIntentionByNameChecksOnlyOtherLeaders writes a local source whose name is also that of a peer's source. No tag shows that the
// local servers forward it to a Consul leader.
func TestIntentionByNameChecksOnlyOtherLeaders(t *testing.T) {
	for consul, want := range map[bool]string{
		false: "Intention.ApplyByName",
		true:  "Intention.ApplyByName ConfigEntry.Get Intention.Apply ConfigEntry.List ConfigEntry.Apply",
	} {
		entry := &wire.ServiceIntentions{Kind: wire.IntentionKind, Name: "db", Sources: []*api.SourceIntention{{Name: "web", Peer: "east", Action: "deny"}}}
		var called []string
		c := newCallingAgent(true, func(cfg *dispatch.Config) {
			cfg.Call = func(_ context.Context, _, method string, _ wire.Request, reply any) error {
				called = append(called, method)
				switch reply := reply.(type) {
				case *wire.ConfigEntryResponse:
					reply.Entry = entry
				case *wire.IndexedConfigEntries:
					reply.Entries = []wire.ConfigEntry{entry}
				case *bool:
					*reply = true
				case *string:
					if method == "Intention.Apply" { // the probe
						return wire.RemoteError(wire.ErrIntentionPeer.Error())
					} else if consul {
						return wire.RemoteError("rpc error making call: rpc: can't find method " + method)
					}
				}
				return nil
			}
		})
		c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
		i := &wire.Intention{SourceName: "web", DestinationName: "db", Action: "allow"}
		err := c.inv.As(anonymous).ApplyIntentionByName(t.Context(), operations.IntentionApplyByName, &wire.IntentionRequest{Datacenter: "dc1", Op: wire.IntentionUpsert, Intention: i})
		if got := strings.Join(called, " "); err != nil || got != want {
			t.Errorf("Consul leader %t: called %s, error %v", consul, got, err)
		}
	}
}
