package host

import (
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

func TestVanishedAddress(t *testing.T) {
	for name, tc := range map[string]struct {
		first, later error
		want         bool
	}{
		"present":       {nil, nil, false},
		"vanished":      {nil, platform.ErrAddrNotAvail, true},
		"behind NAT":    {platform.ErrAddrNotAvail, platform.ErrAddrNotAvail, false},
		"another error": {nil, platform.ErrProcessFiles, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var called, reported atomic.Bool
			sys := actortest.System(t)
			supervisor := actortest.NewProbeFunc(t, sys, "conditions", func(ctx actor.Context) bool {
				if msg, ok := ctx.Message().(*statusrpc.ObserveCondition); ok && msg.Condition.Cause == condition.AdvertiseAddress {
					reported.Store(true)
				}
				return true
			})
			actortest.Parent[any](t, sys, New(Config{
				Logger: zap.NewNop(), DataDir: "/data", Conditions: condition.Reporter{Supervisor: supervisor.Address[messages.Supervisor](sys)},
				Advertised: netip.MustParseAddr("192.0.2.1"),
				readDisk:   func(string) (*disk, error) { return &disk{}, nil },
				bind: func(netip.Addr) error {
					if called.Swap(true) {
						return tc.later
					}
					return tc.first
				},
			}), Name)
			time.Sleep(time.Minute)
			if reported.Load() != tc.want {
				t.Errorf("%s: want reported = %t", name, tc.want)
			}
		})
	}
}
