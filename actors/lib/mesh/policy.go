package mesh

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/messages/wire"
)

// Policy is the ordered list of decisions for one destination. The first rule that covers a caller decides, and within it the first
// step that matches the request; otherwise the default does. The built-in proxy and `consul intention check` evaluate this list, and
// Envoy's RBAC rules are a translation of it. A Policy is immutable.
type Policy struct {
	Settings
	Rules    []*Rule
	Problems []error // permissions that cannot be evaluated; each denies every request that reaches it
	bySource map[wire.IntentionSource]*Rule
	compiled map[*wire.Intention][]Step
}

// Settings are the inputs of a Policy besides the intentions.
type Settings struct {
	DefaultDeny   bool
	Normalization match.Normalization
	// TrustDomains maps peer names to trust domains. Certificates do not distinguish peers that share one, so the intentions of
	// each of these peers apply to all of them. Optional.
	TrustDomains map[string]string

	Summary bool // only Decide and Access are called, so the steps need no matchers and no exact conditions
}

// Rule is an intention that decides for at least one caller.
type Rule struct {
	*wire.Intention
	From   wire.IntentionSource   // the callers that it covers
	Except []wire.IntentionSource // callers within a wildcard From for which an earlier rule decides
	Steps  []Step                 // empty unless the intention has permissions
}

// Step allows or denies the requests that match a condition.
type Step struct {
	*match.Condition
	UnlessJWT  *api.IntentionJWTRequirement // the step does not match a request that satisfies this; nil: no exception
	Allow      bool
	Permission int // its position in the intention, from 1; 0: the step denies hidden dot segments or, without a path, all requests
	// Next is the later intention that the step comes from, for requests that match no permission. It is nil in the rule's own steps.
	Next    *wire.Intention
	matcher *match.Matcher
}

// NewPolicy builds the policy from the intentions that match one destination, sorted as by wire.Intentions.
func NewPolicy(list []*wire.Intention, s Settings) *Policy {
	return newPolicy(list, s, map[*wire.Intention][]Step{})
}

// newPolicy adds to compiled, which policies with equal settings can share.
func newPolicy(list []*wire.Intention, s Settings, compiled map[*wire.Intention][]Step) *Policy {
	p := &Policy{Settings: s, bySource: make(map[wire.IntentionSource]*Rule, len(list)), compiled: compiled}
	list = p.ordered(list)
	for _, in := range list {
		rule := &Rule{Intention: in, From: p.caller(in.Source())}
		if p.Rule(rule.From) != nil {
			continue // shadowed, as "web => *" is by "* => db"
		}
		if rule.From.Name == wire.WildcardName {
			for _, earlier := range p.Rules {
				if covers(rule.From, earlier.From) {
					rule.Except = append(rule.Except, earlier.From)
				}
			}
		}
		rule.Steps = p.steps(in)
		p.Rules, p.bySource[rule.From] = append(p.Rules, rule), rule
	}
	if !s.DefaultDeny && slices.ContainsFunc(list, FallsThrough) {
		p.addFallbacks(list)
	}
	return p
}

// caller replaces the peer of a source with the first peer, by name, that has the same trust domain.
func (p *Policy) caller(source wire.IntentionSource) wire.IntentionSource {
	if domain, known := p.TrustDomains[source.Peer]; known {
		for peer, other := range p.TrustDomains {
			if other == domain && peer < source.Peer {
				source.Peer = peer
			}
		}
	}
	return source
}

// ordered puts the stricter intention first among equals, if peers that share a trust domain can make two of them cover one caller.
func (p *Policy) ordered(list []*wire.Intention) []*wire.Intention {
	if !slices.ContainsFunc(list, func(in *wire.Intention) bool { return p.caller(in.Source()) != in.Source() }) {
		return list
	}
	access := func(in *wire.Intention) int {
		return slices.Index([]api.IntentionAction{api.IntentionActionDeny, "", api.IntentionActionAllow}, in.Action)
	}
	return slices.SortedStableFunc(slices.Values(list), func(a, b *wire.Intention) int {
		return cmp.Or(cmp.Compare(b.Precedence, a.Precedence), cmp.Compare(access(a), access(b)))
	})
}

// steps translates the permissions of an intention, once.
func (p *Policy) steps(in *wire.Intention) (steps []Step) {
	if steps = p.compiled[in]; steps != nil || len(in.Permissions) == 0 {
		return steps
	}
	add := func(s Step) {
		if !p.Summary {
			s.matcher = s.Matcher()
		}
		steps = append(steps, s)
	}
	if !p.Normalization.InsecureDisablePathNormalization && slices.ContainsFunc(in.Permissions, hasPath) {
		add(Step{Condition: match.HiddenDotSegment()})
	}
	for i, permission := range in.Permissions {
		permission = cmp.Or(permission, &api.IntentionPermission{})
		if err := match.CheckPermission(permission); err != nil {
			p.Problems = append(p.Problems, fmt.Errorf("permission %d of the intention %s denies all requests until it is corrected: %w", i+1, in, err))
			permission = &api.IntentionPermission{}
		}
		if p.Summary && match.IsSelective(permission) { // Access treats all of these alike, and this condition is cheap to translate
			permission = &api.IntentionPermission{Action: permission.Action, JWT: permission.JWT, HTTP: &api.IntentionHTTPPermission{Methods: []string{"GET"}}}
		}
		if permission.Action != api.IntentionActionAllow {
			add(Step{Condition: match.Restricting(permission, p.Normalization), Permission: i + 1})
			continue
		}
		if permission.JWT != nil { // a later permission must not make up for a missing JWT
			add(Step{Condition: match.Restricting(permission, p.Normalization), UnlessJWT: permission.JWT, Permission: i + 1})
		}
		add(Step{Condition: match.Granting(permission, p.Normalization), Allow: true, Permission: i + 1})
	}
	p.compiled[in] = steps
	return steps
}

func hasPath(p *api.IntentionPermission) bool {
	return p != nil && p.HTTP != nil && p.HTTP.PathExact+p.HTTP.PathPrefix+p.HTTP.PathRegex != ""
}

// Rule returns the first rule that covers a caller, or nil if the default decides.
func (p *Policy) Rule(caller wire.IntentionSource) *Rule {
	caller = p.caller(caller)
	if exact := p.bySource[caller]; exact != nil { // it precedes the wildcard, or NewPolicy would have dropped it
		return exact
	}
	return p.bySource[wire.IntentionSource{Peer: caller.Peer, Name: wire.WildcardName}]
}

// Decide returns the decision about a caller's connection as a whole.
func (p *Policy) Decide(caller wire.IntentionSource) Decision {
	if rule := p.Rule(caller); rule != nil {
		return decisionBy(rule.Intention)
	}
	return Decision{Allowed: !p.DefaultDeny}
}
