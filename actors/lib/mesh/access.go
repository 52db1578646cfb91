package mesh

import (
	"slices"
	"sync"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/messages/wire"
)

// Access says which of a caller's requests are allowed. Its values are those of wire.MeshCall.Decision.
type Access string

// The kinds of access.
const (
	AccessAll  Access = "allow"
	AccessNone Access = "deny"
	AccessSome Access = "permissions" // the decision depends on the request
)

// Access summarizes what Evaluate decides for all of a caller's well-formed requests.
func (p *Policy) Access(caller wire.IntentionSource) Access {
	if d := p.Decide(caller); !d.PerRequest() || len(d.By.Permissions) == 0 {
		return accessOf(d.AllowsSome(), !d.Allowed)
	}
	rule := p.Rule(caller)
	allows, denies := false, rule.JWT != nil
	for _, s := range rule.Steps {
		if s.Permission == 0 && s.Path.Regex != "" { // it denies hidden dot segments
			continue
		}
		allows, denies = allows || s.Allow, denies || !s.Allow
		if s.UnlessJWT == nil && p.matchesAll(s) {
			return accessOf(allows, denies)
		}
	}
	return accessOf(allows || !p.DefaultDeny, denies || p.DefaultDeny)
}

func accessOf(allows, denies bool) Access {
	switch {
	case !allows:
		return AccessNone
	case !denies:
		return AccessAll
	default:
		return AccessSome
	}
}

// matchesAll reports whether a step applies to every request.
func (p *Policy) matchesAll(s Step) bool {
	every := defaultCatchAlls()
	if p.Normalization != (match.Normalization{}) {
		every = catchAlls(p.Normalization)
	}
	return len(s.Methods)+len(s.Headers) == 0 && slices.Contains(every, s.Path)
}

var defaultCatchAlls = sync.OnceValue(func() []match.Text { return catchAlls(match.Normalization{}) })

// catchAlls returns the conditions that every path meets.
func catchAlls(n match.Normalization) (all []match.Text) {
	for _, every := range []*api.IntentionHTTPPermission{{}, {PathPrefix: "/"}, {PathRegex: ".*"}, {PathRegex: "/.*"}} {
		permission := &api.IntentionPermission{HTTP: every}
		all = append(all, match.Granting(permission, n).Path, match.Restricting(permission, n).Path)
	}
	return all
}

// Access is Policy.Access for any pair of services.
func (d *Decisions) Access(source wire.IntentionSource, destination string) Access {
	if decision := d.Decide(source, destination); !decision.PerRequest() {
		return accessOf(decision.Allowed, !decision.Allowed)
	}
	var matching []*wire.Intention
	for _, at := range d.positions(source, destination) {
		matching = append(matching, d.all[at])
	}
	return newPolicy(matching, Settings{DefaultDeny: d.deny, Summary: true}, d.compiled).Access(source)
}
