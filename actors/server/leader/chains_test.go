package leader

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-memdb"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/state"
)

// TestLogChains: what config entries break is logged once, and again when it changes.
func TestLogChains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.WarnLevel)
		changes := make(chan chan struct{}, 9)
		store := state.NewStore()
		states := []string{"", "old", "old", "old, web"}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() {
			defer close(done)
			reportChains(ctx, Config{View: store.View, InvalidChains: func(_ *state.View, ws memdb.WatchSet) (string, error) {
				changed := make(chan struct{})
				ws.Add(changed)
				changes <- changed
				names := states[0]
				if states = states[1:]; names == "" {
					return "", nil
				}
				return names, errors.New("two protocols")
			}}, zap.New(core))
		}()
		for index := range uint64(3) {
			close(<-changes)
			store.Advance(index + 1)
		}
		<-changes
		synctest.Wait()
		cancel()
		<-done
		var got []string
		for _, line := range logs.All() {
			got = append(got, line.ContextMap()["services"].(string))
		}
		if len(got) != 2 || got[0] != "old" || got[1] != "old, web" {
			t.Errorf("logged %q", got)
		}
	})
}
