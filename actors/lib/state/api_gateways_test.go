package state

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/wire"
)

// TestAPIGatewayUpdates applies the updates after each change. None may remain afterwards.
func TestAPIGatewayUpdates(t *testing.T) {
	f := newFixture(t)
	apply := func(op wire.ConfigEntryOp, e wire.ConfigEntry) {
		f.must(func(tx *Tx) error {
			_, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: op, Entry: e})
			return err
		})
	}
	now := time.Unix(1, 0)
	for _, step := range []struct {
		op    wire.ConfigEntryOp
		entry string
		want  []string
	}{
		{wire.ConfigEntryUpsert, `{"Kind": "service-defaults", "Name": "db"}`, nil},
		{wire.ConfigEntryUpsert, `{"Kind": "api-gateway", "Name": "g", "Listeners": [{"Name": "l", "Port": 1, "Protocol": "tcp"}]}`, []string{"upsert bound-api-gateway/g", "upsert-with-status-cas api-gateway/g"}},
		{wire.ConfigEntryUpsert, `{"Kind": "tcp-route", "Name": "r", "Parents": [{"Name": "g"}], "Services": [{"Name": "db"}]}`, []string{"upsert bound-api-gateway/g", "upsert-with-status-cas tcp-route/r"}},
		{wire.ConfigEntryUpsert, `{"Kind": "service-defaults", "Name": "db", "Protocol": "http"}`, []string{"upsert bound-api-gateway/g", "upsert-with-status-cas tcp-route/r"}},
		{wire.ConfigEntryDelete, `{"Kind": "api-gateway", "Name": "g"}`, []string{"delete bound-api-gateway/g", "upsert-with-status-cas tcp-route/r"}},
	} {
		e, err := configentry.DecodeJSON([]byte(step.entry))
		if err != nil {
			t.Fatal(err)
		}
		ws := memdb.NewWatchSet()
		if none, err := f.View().APIGatewayUpdates(ws, now); err != nil || len(none) > 0 {
			t.Fatalf("%d updates are left, %v", len(none), err)
		}
		configentry.Normalize(e)
		apply(step.op, e)
		if step.want != nil && !fired(ws) {
			t.Errorf("%s does not wake the leader", step.entry)
		}
		updates, err := f.View().APIGatewayUpdates(memdb.NewWatchSet(), now)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, u := range updates {
			got = append(got, fmt.Sprint(u.Op, " ", u.Entry.GetKind(), "/", u.Entry.GetName()))
			apply(u.Op, u.Entry)
		}
		if slices.Sort(got); !slices.Equal(got, step.want) {
			t.Errorf("after %s: %q, want %q", step.entry, got, step.want)
		}
	}
}
