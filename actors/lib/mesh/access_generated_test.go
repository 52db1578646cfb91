package mesh

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

func TestSummariesMatchFullPolicies(t *testing.T) {
	conditions := []*api.IntentionHTTPPermission{
		nil, {}, {PathPrefix: "/"}, {PathPrefix: "/a"}, {PathExact: "/"}, {PathPrefix: "/", Methods: []string{"GET"}}, {PathPrefix: "/", PathRegex: "/a"},
		{Header: []api.IntentionHTTPHeaderPermission{{Name: "x", Regex: "a+"}}}, {Header: []api.IntentionHTTPHeaderPermission{{Name: "x", Regex: "("}}},
	}
	for _, regex := range []string{".*", "/.*", "[/].*", `\x2f.*`, "/a.*", "a", "(/a)?.*", "/[a-z]+", "("} {
		conditions = append(conditions, &api.IntentionHTTPPermission{PathRegex: regex})
	}
	r := rand.New(rand.NewPCG(1, 2))
	for round := range 300 {
		all := intentions(t, "web => db (permissions)", "* => db (permissions)", "web => * (deny)", "* => * (allow)")[r.IntN(2) : 2+r.IntN(3)]
		for _, i := range all {
			if i.DestinationName == wire.WildcardName {
				continue
			}
			i.Permissions = nil
			for range 1 + r.IntN(3) {
				p := &api.IntentionPermission{Action: []api.IntentionAction{"allow", "deny"}[r.IntN(2)], HTTP: conditions[r.IntN(len(conditions))]}
				if r.IntN(6) == 0 {
					p.JWT = &api.IntentionJWTRequirement{}
				}
				i.Permissions = append(i.Permissions, p)
			}
		}
		full, decisions := NewPolicy(all, Settings{DefaultDeny: round%2 == 0}), NewDecisions(all, round%2 == 0)
		for _, source := range []wire.IntentionSource{{Name: "web"}, {Name: "api"}} {
			if got, want := decisions.Access(source, "db"), full.Access(source); got != want {
				t.Fatalf("round %d, %s: %s, want %s", round, source, got, want)
			}
		}
	}
}

func TestWildcardPermissionsAreTranslatedOnce(t *testing.T) {
	allocations := func(permissions int) float64 {
		all := intentions(t, "* => db (permissions)")
		all[0].Permissions = nil
		for n := range permissions {
			all[0].Permissions = append(all[0].Permissions, &api.IntentionPermission{Action: "deny", HTTP: &api.IntentionHTTPPermission{PathRegex: fmt.Sprintf("/v%d/.*", n)}})
		}
		decisions := NewDecisions(all, true)
		return testing.AllocsPerRun(5, func() { decisions.Access(wire.IntentionSource{Name: "web"}, "db") })
	}
	if few, many := allocations(1), allocations(50); many > 2*few {
		t.Errorf("another pair needs %v allocations with 1 permission, and %v with 50", few, many)
	}
}
