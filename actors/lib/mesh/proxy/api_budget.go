package proxy

import (
	"encoding/json"
	"fmt"

	"github.com/hashicorp/consul/api"
)

// Limits on what one service's router can cost a gateway.
const (
	maxRouterKB    = 4096      // each added route counts as at least 1 KB
	maxRouterSteps = 2_000_000 // a fraction of a second
)

// routerBudget counts what a router has cost so far. Cached work also counts, so that a snapshot always yields the same routes.
type routerBudget struct {
	kb      int // the size of the routes that it has added
	steps   int // the work on all of its routes, even if they are skipped or cannot match
	skipped int // how often one of its routes could not be applied
}

func (b *routerBudget) exceeded() bool { return b.kb > maxRouterKB || b.steps > maxRouterSteps }

func (b *apiBuilder) budgetOf(u *Upstream) *routerBudget {
	if b.budgets[u] == nil {
		b.budgets[u] = &routerBudget{}
	}
	return b.budgets[u]
}

// reportBudget reports that a rule skips a router which has exceeded its budget.
func (b *apiBuilder) reportBudget(r apiRule, u *Upstream) {
	why := "combining it with the gateway's rules takes too much work"
	if b.budgetOf(u).kb > maxRouterKB {
		why = fmt.Sprintf("it would add more than %d routes or kilobytes to the gateway", maxRouterKB)
	}
	b.report(fmt.Errorf("service-router/%s does not apply to %s: %s; use fewer or simpler routes, or fewer matches or host names", u.ID, r.name, why))
}

func routeBytes(r *api.ServiceRoute) int {
	text, _ := json.Marshal(r) // plain data
	return len(text)
}

// routeSteps estimates the work of comparing one of the router's routes with a rule, apart from regexes.
func (c *Chain) routeSteps(r *api.ServiceRoute) int {
	type key struct{ route *api.ServiceRoute }
	return Derive(&c.Derived, key{r}, func() int { return 2 + routeBytes(r)/32 })
}
