package local

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// wantChecks compares the catalog's checks, each given as ID@service.
func (s *stage) wantChecks(t *testing.T, c *catalog, want string) {
	t.Helper()
	must(t, s, &messages.AwaitSync{})
	_, checks, _ := c.read(t.Context())
	got := map[string]bool{}
	for _, one := range checks {
		got[one.CheckID+"@"+one.ServiceID] = true
	}
	if text := strings.Join(slices.Sorted(maps.Keys(got)), " "); text != want {
		t.Errorf("the checks are %q, want %q", text, want)
	}
}

func TestDisplacedCheckStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatalog()
		s := newStageOn(t, c)
		must(t, s, web("shop", ttlCheck("c", "")))
		must(t, s, result("c", wire.HealthPassing, ""))
		s.wantChecks(t, c, "c@shop")
		c.takeWrites()
		must(t, s, web("cart", ttlCheck("c", "")))
		s.wantChecks(t, c, "c:shop:moved@shop c@cart")
		if writes := c.takeWrites(); !strings.Contains(writes[0], "c:shop:moved") || c.check("c:shop:moved").Status != wire.HealthCritical {
			t.Errorf("shop could pass: writes %q, check %+v", writes, c.check("c:shop:moved"))
		}
		must(t, s, registerTTLCheck("shop", "c"))
		s.wantChecks(t, c, "c:cart:moved@cart c@shop")
		must(t, s, &messages.DeregisterService{ID: "cart"})
		s.wantChecks(t, c, "c@shop")
	})
}

func TestNodeCheckCanBeAttachedToService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatalog()
		s := newStageOn(t, c)
		must(t, s, web("shop"))
		must(t, s, registerTTLCheck("", "c"))
		must(t, s, registerTTLCheck("shop", "c"))
		s.wantChecks(t, c, "c@shop")
	})
}

func TestFileDisplacesPersistedCheck(t *testing.T) {
	for id, want := range map[string]string{"cart": "c:shop:moved@shop c@cart", "shop": "c@shop"} {
		synctest.Test(t, func(t *testing.T) {
			dir, defined := t.TempDir(), web(id, ttlCheck("c", ""))
			defined.FromConfig = true
			s := newStage(t, func(cfg *Config) { cfg.DataDir = dir })
			must(t, s, web("shop", ttlCheck("c", "")))
			for range 2 {
				s.stop()
				c := newCatalog()
				s = newStageOn(t, c, func(cfg *Config) { cfg.DataDir, cfg.Services = dir, []*messages.RegisterService{defined} })
				must(t, s, &messages.ReplaceDefinitions{Services: []*messages.RegisterService{defined}})
				s.wantChecks(t, c, want)
			}
		})
	}
}

func TestReplaceEmbeddedChecksAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, c := t.TempDir(), newCatalog()
		s := newStage(t, func(cfg *Config) { cfg.DataDir = dir })
		must(t, s, web("shop", ttlCheck("old", "")))
		must(t, s, registerTTLCheck("shop", "separate"))
		s.stop()
		s = newStageOn(t, c, func(cfg *Config) { cfg.DataDir = dir })
		next := web("shop", ttlCheck("new", ""))
		must(t, s, next)
		s.wantChecks(t, c, "new@shop old@shop separate@shop")
		next = web("shop", ttlCheck("new", ""))
		next.ReplaceEmbeddedChecks = true
		must(t, s, next)
		s.wantChecks(t, c, "new@shop separate@shop")
	})
}

// TestStoredCheckWithoutMarker reads files as Consul writes them, one with targets that a new check cannot combine.
func TestStoredCheckWithoutMarker(t *testing.T) {
	for text, embedded := range map[string]bool{
		`{"Check":{"CheckID":"service:web:2","Name":"n","ServiceID":"web"},"ChkType":{"HTTP":"http://a","TCP":"a:1","Interval":1000000000}}`: true,
		`{"Check":{"CheckID":"service:web:2","Name":"n","ServiceID":"web"},"ChkType":{"CheckID":"service:web:2","TTL":1000000000}}`:          false,
	} {
		if r, err := decode(kindCheck, []byte(text)); err != nil || r.embedded != embedded {
			t.Errorf("%s: embedded is %t, error %v", text, r.embedded, err)
		}
	}
}
