package status

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// TestMinimumConditions applies the entries without validation, as Raft and replication do.
func TestMinimumConditions(t *testing.T) {
	store := state.NewStore()
	err := store.Update(1, time.Time{}, func(tx *state.Tx) error {
		for name, meta := range map[string]map[string]string{
			"elsewhere": {"min-instances": "1", "min-instances.dc2": "0"}, "gone": {"min-instances": "1"}, "invalid": {"min-instances": "many"},
			"meshed": {"min-instances": "1"}, "plain": nil, "WEB": {"min-instances": "1"},
		} {
			entry := &api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: name, Meta: meta}
			if _, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: entry}); err != nil {
				return err
			}
		}
		proxy := &wire.NodeService{Kind: wire.ServiceKindConnectProxy, ID: "meshed-sidecar-proxy", Service: "meshed-sidecar-proxy", Port: 1}
		proxy.Proxy.DestinationServiceName = "meshed"
		for _, r := range []*wire.RegisterRequest{
			{Service: &wire.NodeService{ID: "web", Service: "web"}},
			{Service: &wire.NodeService{ID: "meshed", Service: "meshed"}},
			{Service: proxy, Check: &wire.HealthCheck{Node: "n", CheckID: "port", ServiceID: proxy.ID, Status: wire.HealthCritical}},
		} {
			r.Node, r.Address = "n", "10.0.0.1"
			if err := tx.EnsureRegistration(r); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, c := range minimumConditions(store.View(), "dc2") {
		got = append(got, fmt.Sprint(c.Cause, " ", c.Service, ": ", c.Detail))
	}
	want := []string{
		"too-few-instances gone: no instance is registered, but min-instances is 1",
		`min-instances-invalid invalid: Meta value "many" for key "min-instances" must be a number of instances, such as "2", or "0" for no minimum`,
		"too-few-instances meshed: 0 of 1 passing, but min-instances is 1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
	if _, entries := store.View().EntriesWithMinimum(nil); len(entries) != 5 {
		t.Errorf("the status reads %d entries, although 5 declare a minimum", len(entries))
	}
}
