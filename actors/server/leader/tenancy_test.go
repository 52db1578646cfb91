package leader

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// TestStoredForeignExport checks that a log entry of an earlier release still applies, exports nothing, and is reported.
func TestStoredForeignExport(t *testing.T) {
	store := state.NewRestorer(0).Commit()
	err := store.Update(1, time.Time{}, func(tx *state.Tx) error {
		_, err := tx.ConfigEntryApply(&wire.ConfigEntryRequest{Op: wire.ConfigEntryUpsert, Entry: &api.ExportedServicesConfigEntry{
			Name: "default", Services: []api.ExportedService{{Name: "db", Namespace: "team", Consumers: []api.ServiceConsumer{{Peer: "east"}}}},
		}})
		return err
	})
	if _, exports := store.View().Exports(nil, "east", "dc1"); err != nil || len(exports) > 0 {
		t.Errorf("exports = %v, error = %v", exports, err)
	}
	core, logs := observer.New(zap.WarnLevel)
	LogForeignTenants(zap.New(core), store.View())
	if got := fmt.Sprint(logs.All()); !strings.Contains(got, `exported-services/default: Services: Invalid namespace "team"`) {
		t.Errorf("logged %s", got)
	}
}
