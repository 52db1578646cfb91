package gossip

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
)

// Servers usually share one retry_join list. Each then reaches itself, and the library drops the errors of the other addresses.
func TestOwnAddressHidesNoRejection(t *testing.T) {
	for _, rejected := range []bool{true, false} {
		inVirtualTime(t, 2, func(t *testing.T, at []*memTransport) {
			cfg := configOn(at[1], "b", "consul", at...)
			if rejected {
				other := configOn(at[0], "a", "consul")
				other.Datacenter, other.Tags["dc"] = "dc2", "dc2"
				start(t, other)
			}
			core, logs := observer.New(zap.WarnLevel)
			cfg.Logger = zap.New(core)
			_, causes := startReporting(t, cfg, "")
			time.Sleep(time.Minute)
			synctest.Wait()

			if got := causes(); (got == string(condition.JoinRejected)) != rejected {
				t.Errorf("rejected %t: the causes are %q", rejected, got)
			}
			want := map[bool]string{true: "conflicts with this one", false: "open their gossip port"}[rejected]
			if logged := fmt.Sprint(logs.All()); !strings.Contains(logged, want) {
				t.Errorf("rejected %t: the log lacks %q: %s", rejected, want, logged)
			}
		})
	}
}
