package local

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

func TestFirstResultOfADefinitionIsNotDelayed(t *testing.T) {
	for _, status := range []string{wire.HealthPassing, wire.HealthWarning, wire.HealthCritical} {
		synctest.Test(t, func(t *testing.T) {
			s := newStage(t, func(cfg *Config) { cfg.CheckUpdateInterval = 5 * time.Minute })
			register := func(ttl time.Duration) {
				c := ttlCheck("c", "")
				c.Check.Status, c.Run.TTL = status, ttl
				must(t, s, web("w", c))
				must(t, s, resultUntil("c", "", "", ttl)) // the runner starts the TTL, which is not a result
				synctest.Wait()
				s.takeWrites()
			}
			report := func(output string, writes ...string) {
				t.Helper()
				must(t, s, result("c", status, output))
				s.want(t, status+", "+output, writes...)
				if got := s.check("c").Output; (got == output) != (len(writes) > 0) {
					t.Errorf("%s, %s: the catalog has %q", status, output, got)
				}
			}
			register(time.Hour)
			report("first", "c")
			report("second")
			register(time.Hour)
			report("after an identical registration")
			register(2 * time.Hour)
			register(2 * time.Hour)
			report("after a new definition", "c")
			report("steady")
		})
	}
}
