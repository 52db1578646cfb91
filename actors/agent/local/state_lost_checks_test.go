package local

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages"
)

func (s *stage) wantLostCheck(t *testing.T, want string) {
	t.Helper()
	lines := s.logs.FilterLevelExact(zap.WarnLevel).FilterMessageSnippet("may appear healthy").All()
	if want == "" && len(lines) > 0 || want != "" && (len(lines) != 1 || !strings.Contains(lines[0].Message, want)) {
		t.Errorf("the warnings are %v, want %q", lines, want)
	}
}

func TestLostCheckIsLogged(t *testing.T) {
	check, changed := ttlCheck("c", ""), ttlCheck("c", "")
	changed.Run.TTL = time.Hour
	for _, tt := range []struct {
		name string
		next *messages.RegisterService
		want string
	}{
		{"other service", web("cart", check), "check 'c' has moved to service 'cart' from service 'shop'"},
		{"twice in one registration", web("shop", check, changed), "check 'c' is defined twice for service 'shop'"},
		{"identical twice", web("shop", check, check), ""},
		{"redefined", web("shop", changed), ""},
		{"other ID", web("cart", ttlCheck("d", "")), ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t)
				must(t, s, web("shop", check))
				must(t, s, tt.next)
				s.wantLostCheck(t, tt.want)
			})
		})
	}
}

func TestCheckLostToTheNodeIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		must(t, s, web("shop", ttlCheck("c", "")))
		must(t, s, registerTTLCheck("", "c"))
		s.wantLostCheck(t, "has moved to the node from service 'shop'")
	})
}

func TestCheckLostToAFileIsLogged(t *testing.T) {
	defined := func(id string) []*messages.RegisterService {
		r := web(id, ttlCheck("c", ""))
		r.FromConfig = true
		return []*messages.RegisterService{r}
	}
	for id, want := range map[string]string{"cart": "has moved to service 'cart' from service 'shop'", "shop": ""} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			s := newStage(t, func(cfg *Config) { cfg.DataDir = dir })
			must(t, s, web("shop", ttlCheck("c", "")))
			s.stop()
			s = newStage(t, func(cfg *Config) { cfg.DataDir, cfg.Services = dir, defined(id) })
			must(t, s, &messages.ReplaceDefinitions{Services: defined("renamed")}) // which leaves no service without its check
			s.wantLostCheck(t, want)
		})
	}
}
