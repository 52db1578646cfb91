package health

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// TestAliasHidesUnreadableOutput registers an alias before its target, when there is no service to authorize yet.
func TestAliasHidesUnreadableOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var granted atomic.Bool
		s := newStage(t, func(cfg *Config) {
			cfg.Allows = func(_ acl.Caller, r acl.Right) bool { return granted.Load() && r == acl.ServiceRead("web") }
		})
		s.register(registration{id: "alias", service: "other", run: &wire.CheckType{AliasService: "web"}})
		s.register(withTTL("a", time.Hour, "passing"))
		s.change(func(v *messages.LocalView) {
			named := *v.Checks.Get("a")
			named.ServiceName = "web"
			v.Checks.Set("a", &named)
		})
		if err := s.report(t, "a", "warning", "private"); err != nil {
			t.Fatal(err)
		}
		for minute, readable := range []bool{false, true, false} {
			granted.Store(readable)
			s.advanceTo(time.Duration(minute+1) * 2 * time.Minute)
			if got := s.view.Load().Checks.Get("alias"); got.Status != "warning" || strings.Contains(got.Output, "private") != readable {
				t.Errorf("read access: %v, but the alias is %s: %q", readable, got.Status, got.Output)
			}
		}
	})
}
