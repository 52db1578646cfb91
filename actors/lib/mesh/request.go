package mesh

import (
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/messages/wire"
)

// Verdict is the decision about an HTTP request.
type Verdict struct {
	Allowed    bool
	Permission int  // the permission that decides, from 1; 0: none does
	ByDefault  bool // no intention or no permission matches
	MissingJWT bool // denied because the request lacks a required JWT
	DotSegment bool // denied because the path hides a dot segment
	// Next is the later intention that denies a request which matches no permission. Permission then refers to that intention.
	Next *wire.Intention
}

// Evaluate decides a normalized request. hasJWT reports whether the request carries a valid JWT that satisfies a requirement.
func (p *Policy) Evaluate(caller wire.IntentionSource, r *match.Request, hasJWT func(*api.IntentionJWTRequirement) bool) Verdict {
	rule := p.Rule(caller)
	switch {
	case rule == nil:
		return Verdict{Allowed: !p.DefaultDeny, ByDefault: true}
	case len(rule.Steps) == 0 && rule.Action != api.IntentionActionAllow:
		return Verdict{}
	case rule.JWT != nil && !hasJWT(rule.JWT):
		return Verdict{MissingJWT: true}
	case len(rule.Steps) == 0:
		return Verdict{Allowed: true}
	}
	for _, s := range rule.Steps {
		if !s.matcher.Matches(r) || s.UnlessJWT != nil && hasJWT(s.UnlessJWT) {
			continue
		}
		if s.Next != nil && s.Allow {
			break // a later intention can only deny
		}
		return Verdict{Allowed: s.Allow, Permission: s.Permission, MissingJWT: s.UnlessJWT != nil, DotSegment: s.Permission == 0 && s.Path.Regex != "", Next: s.Next}
	}
	return Verdict{Allowed: !p.DefaultDeny, ByDefault: true}
}

// SkippedForHeaders returns the permissions before the deciding one that match the request's path and method, but not its headers.
func (p *Policy) SkippedForHeaders(caller wire.IntentionSource, r *match.Request, v Verdict) (permissions []int) {
	rule := p.Rule(caller)
	if rule == nil {
		return nil
	}
	for _, s := range rule.Steps {
		withoutHeaders := match.Condition{Path: s.Path, Methods: s.Methods, AnyMethodCase: s.AnyMethodCase}
		if s.Next == nil && (v.ByDefault || v.Next != nil || s.Permission < v.Permission) && len(s.Headers) > 0 && withoutHeaders.Matcher().Matches(r) {
			permissions = append(permissions, s.Permission)
		}
	}
	return slices.Compact(permissions)
}
