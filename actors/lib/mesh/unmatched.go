package mesh

import (
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/messages/wire"
)

// An L7 intention must not open the requests that it does not mention. Under default allow, a request that matches no permission is
// therefore denied if the caller's next matching intention denies it. Under default deny, it is denied in any case.

// FallsThrough reports whether a request can miss all permissions of an L7 intention.
func FallsThrough(i *wire.Intention) bool {
	return len(i.Permissions) > 0 && !slices.ContainsFunc(i.Permissions, func(p *api.IntentionPermission) bool {
		return p != nil && p.HTTP != nil && p.HTTP.PathPrefix == "/" && len(p.HTTP.Methods)+len(p.HTTP.Header) == 0
	})
}

// Fallback returns the last intention that can deny a request which matches none of the rule's permissions, or nil.
func (r *Rule) Fallback() *wire.Intention {
	if len(r.Steps) == 0 {
		return nil
	}
	return r.Steps[len(r.Steps)-1].Next
}

// fallbacks finds the steps for the requests that match no permission.
type fallbacks struct {
	policy    *Policy
	list      []*wire.Intention
	positions map[wire.IntentionSource][]int // in list
}

// addFallbacks appends the steps of the next matching intentions to the rules. list is in order of precedence.
func (p *Policy) addFallbacks(list []*wire.Intention) {
	f := fallbacks{p, list, map[wire.IntentionSource][]int{}}
	for at, in := range list {
		from := p.caller(in.Source())
		f.positions[from] = append(f.positions[from], at)
	}
	var rules []*Rule
	for _, rule := range p.Rules {
		if FallsThrough(rule.Intention) {
			steps := f.stepsFor(rule.From)
			rules = append(rules, f.split(rule, len(steps) > 0)...)
			rule.Steps = slices.Concat(rule.Steps, steps)
		}
		rules = append(rules, rule)
	}
	p.Rules = rules
}

// split gives a caller its own copy of the rule "* => db" if it continues with "web => *", unless neither it nor the wildcard has a
// fallback.
func (f fallbacks) split(rule *Rule, hasFallback bool) (copies []*Rule) {
	if rule.From.Name != wire.WildcardName {
		return nil
	}
	for _, in := range f.list {
		from := f.policy.caller(in.Source())
		if !covers(rule.From, from) || f.policy.bySource[from] != nil {
			continue
		}
		if steps := f.stepsFor(from); hasFallback || len(steps) > 0 {
			own := &Rule{Intention: rule.Intention, From: from, Steps: slices.Concat(rule.Steps, steps)}
			copies, rule.Except, f.policy.bySource[from] = append(copies, own), append(rule.Except, from), own
		}
	}
	return copies
}

// stepsFor returns the steps of a caller's intentions after the first, up to the last step that denies.
func (f fallbacks) stepsFor(caller wire.IntentionSource) (steps []Step) {
	positions := slices.Concat(f.positions[caller], f.positions[wire.IntentionSource{Peer: caller.Peer, Name: wire.WildcardName}])
	slices.Sort(positions)
	for _, at := range slices.Compact(positions)[1:] {
		next := f.list[at]
		for _, s := range f.stepsOf(next) {
			s.Next = next
			steps = append(steps, s)
		}
		if !FallsThrough(next) {
			break
		}
	}
	for len(steps) > 0 && steps[len(steps)-1].Allow {
		steps = steps[:len(steps)-1]
	}
	return steps
}

// stepsOf expresses a whole intention as steps, including its action and its JWT requirement.
func (f fallbacks) stepsOf(in *wire.Intention) (steps []Step) {
	denyAll := Step{Condition: &match.Condition{}, matcher: &match.Matcher{}}
	if len(in.Permissions) == 0 && in.Action != api.IntentionActionAllow {
		return []Step{denyAll}
	}
	if denyAll.UnlessJWT = in.JWT; in.JWT != nil && in.DestinationName == wire.WildcardName { // the rule checks the JWT of its own entry
		steps = []Step{denyAll}
	}
	return append(steps, f.policy.steps(in)...)
}
