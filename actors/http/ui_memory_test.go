package http

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
)

// TestUIMemory sends a large form and reads a large page while the budget has room only for the API's own response, and afterwards.
func TestUIMemory(t *testing.T) {
	tier.Long(t)
	const budget, size = 8 << 20, 400 << 10
	s := newTestAgent(t)
	s.cfg.UI.Path, s.cfg.Memory = "/ui/", memory.New(budget, 100<<20)
	a := s.api(t)
	call(a, http.MethodPut, "/v1/kv/large", strings.Repeat("x", size))
	form := func(value string) int {
		return call(a, http.MethodPost, "/ui/~/logout", "value="+value, "Content-Type", "application/x-www-form-urlencoded").Code
	}
	page := func() int { return call(a, http.MethodGet, "/ui/dc1/kv/large", "").Code }

	other := s.cfg.Memory.Open(netip.MustParseAddr("10.0.0.9"))
	other.Keep(budget - 4*size)
	if got := call(a, http.MethodGet, "/v1/kv/large", "").Code; got != http.StatusOK {
		t.Fatalf("the API responds with %d", got)
	}
	if large, small, page := form(strings.Repeat("x", size)), form("x"), page(); large != http.StatusTooManyRequests || small != http.StatusSeeOther || page < http.StatusBadRequest {
		t.Errorf("without memory: a large form gets %d, a small one %d, a large page %d", large, small, page)
	}
	other.Close()
	if large, page := form(strings.Repeat("x", size)), page(); large != http.StatusSeeOther || page != http.StatusOK {
		t.Errorf("with memory: a large form gets %d, a large page %d", large, page)
	}
	other.Keep(budget/2 + 1)
	last := s.cfg.Memory.Open(netip.MustParseAddr("10.0.0.10"))
	if err := last.Take(t.Context(), budget/2-1); err != nil {
		t.Errorf("the pages have kept memory: %v", err)
	}
}
