package supervisor

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
)

// TestReloadWaitsForActors checks that a reload succeeds only after the new settings are in effect.
func TestReloadWaitsForActors(t *testing.T) {
	for _, tt := range []struct {
		name    string
		delay   time.Duration // until the actor has applied the settings
		wantErr string
	}{
		{"slow", reconfigureTimeout - time.Second, ""},
		{"stuck", reconfigureTimeout + time.Second, "not yet fully applied: the slow actor did not answer in time"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var applied atomic.Bool
				slow := actor.ReceiveFunc(func(ctx actor.Context) {
					switch ctx.Message().(type) {
					case *actor.Started:
						ctx.Request(ctx.Parent(), &messages.Ready{})
					case *messages.Reconfigure:
						time.Sleep(tt.delay)
						applied.Store(true)
					}
				})
				children := []child{{name: "slow", policy: oneForOne, reconfigure: true, produce: func() actor.Actor { return slow }}}
				a, err := startTree(t.Context(), actortest.System(t), children, treeOptions{
					log: zap.NewNop(),
					reload: func(context.Context) (*messages.Reconfigure, messages.ReloadReport, error) {
						return &messages.Reconfigure{}, messages.ReloadReport{}, nil
					},
				})
				if err != nil {
					t.Fatal(err)
				}
				_, err = a.Reload(t.Context())
				switch {
				case tt.wantErr == "" && (err != nil || !applied.Load()):
					t.Errorf("Reload returned %v; the settings were applied: %t", err, applied.Load())
				case tt.wantErr != "" && (err == nil || !strings.Contains(err.Error(), tt.wantErr)):
					t.Errorf("Reload returned %v, want %q", err, tt.wantErr)
				}
				a.Stop()
				<-a.done
			})
		})
	}
}

// A slow reload must not overwrite the settings of a later one, and a failed one must not block it.
func TestOverlappingReloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reads atomic.Int64
		var latest, applied atomic.Pointer[messages.Reconfigure]
		receiver := actor.ReceiveFunc(func(ctx actor.Context) {
			switch msg := ctx.Message().(type) {
			case *actor.Started:
				ctx.Request(ctx.Parent(), &messages.Ready{})
			case *messages.Reconfigure:
				applied.Store(msg)
			}
		})
		read := func(ctx context.Context) (*messages.Reconfigure, messages.ReloadReport, error) {
			settings := new(messages.Reconfigure)
			latest.Store(settings)
			switch reads.Add(1) {
			case 1:
				time.Sleep(time.Second)
			case 2:
				return nil, messages.ReloadReport{}, messages.ErrUnavailable
			}
			return settings, messages.ReloadReport{}, ctx.Err()
		}
		children := []child{{name: "receiver", policy: oneForOne, reconfigure: true, produce: func() actor.Actor { return receiver }}}
		a, err := startTree(t.Context(), actortest.System(t), children, treeOptions{log: zap.NewNop(), reload: read})
		if err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			go func() {
				if _, err := a.Reload(t.Context()); (err != nil) != (i == 1) {
					t.Errorf("reload %d returned %v", i, err)
				}
			}()
			synctest.Wait()
		}
		time.Sleep(2 * time.Second)
		if reads.Load() != 3 || applied.Load() != latest.Load() {
			t.Errorf("after %d reads, the last one is not in effect", reads.Load())
		}
		a.Stop()
		<-a.done
	})
}

// A reload is abandoned only in favor of a later one.
func TestHungReloads(t *testing.T) {
	for _, reloads := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			read := func(ctx context.Context) (*messages.Reconfigure, messages.ReloadReport, error) {
				select {
				case <-ctx.Done():
				case <-time.After(time.Hour):
				}
				return new(messages.Reconfigure), messages.ReloadReport{}, ctx.Err()
			}
			a, err := startTree(t.Context(), actortest.System(t), nil, treeOptions{log: zap.NewNop(), reload: read})
			if err != nil {
				t.Fatal(err)
			}
			var callers sync.WaitGroup
			for i := range reloads {
				callers.Go(func() {
					if _, err := a.Reload(t.Context()); (err == nil) != (i == reloads-1) {
						t.Errorf("reload %d of %d returned %v", i+1, reloads, err)
					}
				})
				synctest.Wait()
			}
			callers.Wait()
			a.Stop()
			<-a.done
		})
	}
}
