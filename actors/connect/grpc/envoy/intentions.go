package envoy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/messages/wire"
)

// Envoy's RBAC has no order: one list contains the exceptions from the default. In a mesh.Policy the first match decides, so each
// exception also says "and none of the earlier ones".

// rules translates the policy of one destination into RBAC rules.
type rules struct {
	http          bool // L7 rather than L4
	defaultDeny   bool
	normalization match.Normalization
	domains       string            // a pattern for this mesh's trust domains
	peers         map[string]string // the trust domains of the peers that the service is exported to, by peer name
	jwtProviders  map[string]*api.JWTProviderConfigEntry

	legacyPrincipals bool // the Envoy cannot match only the URI of a certificate
}

func (r *rules) policy(list []*wire.Intention) *mesh.Policy {
	return mesh.NewPolicy(list, mesh.Settings{DefaultDeny: r.defaultDeny, Normalization: r.normalization, TrustDomains: r.peers})
}

// logic holds Envoy's field names for combining conditions.
type logic struct{ and, or, members, not string }

var (
	callers  = logic{and: "and_ids", or: "or_ids", members: "ids", not: "not_id"}
	requests = logic{and: "and_rules", or: "or_rules", members: "rules", not: "not_rule"}
)

func (l logic) all(parts ...fields) fields     { return l.combine(l.and, parts) }
func (l logic) one(parts ...fields) fields     { return l.combine(l.or, parts) }
func (l logic) except(condition fields) fields { return fields{l.not: condition} }

func (l logic) combine(how string, parts []fields) fields {
	if len(parts) == 1 {
		return parts[0]
	}
	return fields{how: fields{l.members: parts}}
}

var anything = fields{"any": true}

// of returns the RBAC rules for a policy.
func (r *rules) of(policy *mesh.Policy) fields {
	policies := fields{}
	var connections []fields // principals that are allowed, or denied, for every request
	kept := 0
	for _, in := range policy.Rules {
		if _, known := r.peers[in.From.Peer]; in.From.Peer != "" && !known {
			continue // its roots are not trusted, and through a gateway it is unidentified
		}
		caller := r.caller(in)
		whole, permissions := r.decide(in)
		if len(permissions) > 0 {
			who := caller
			if r.defaultDeny && in.JWT != nil {
				who = callers.all(caller, r.jwt(callers, in.JWT))
			}
			policies[fmt.Sprintf("consul-intentions-layer7-%d", kept)] = fields{"principals": []fields{who}, "permissions": permissions}
		}
		if whole != nil {
			connections = append(connections, callers.all(append([]fields{caller}, whole...)...))
		}
		if whole != nil || len(permissions) > 0 {
			kept++
		}
	}
	if len(connections) > 0 {
		policies["consul-intentions-layer4"] = fields{"principals": connections, "permissions": []fields{anything}}
	}
	if !r.defaultDeny && len(policies) > 0 {
		policies["consul-intentions-unidentified"] = fields{"principals": []fields{r.unidentified()}, "permissions": []fields{anything}}
	}
	all := fields{}
	if !r.defaultDeny {
		all["action"] = "DENY"
	}
	if len(policies) > 0 {
		all["policies"] = policies
	}
	return all
}

// decide returns how an intention differs from the default policy. whole is non-nil if it differs for all requests, subject to
// those extra conditions on the caller. permissions matches the requests for which it differs.
func (r *rules) decide(in *mesh.Rule) (whole, permissions []fields) {
	always := []fields{}
	if !r.http && (len(in.Permissions) > 0 || in.JWT != nil) {
		if r.defaultDeny {
			return nil, nil // L4 cannot check a JWT or a path, so the intention denies
		}
		return always, nil
	}
	allow := in.Action == api.IntentionActionAllow
	switch {
	case len(in.Permissions) > 0:
		permissions = r.permissions(in.Steps)
		if !r.defaultDeny && in.JWT != nil {
			whole = []fields{callers.except(r.jwt(callers, in.JWT))}
		}
	case allow && r.defaultDeny && in.JWT != nil:
		whole = []fields{r.jwt(callers, in.JWT)}
	case allow && !r.defaultDeny && in.JWT != nil:
		whole = []fields{callers.except(r.jwt(callers, in.JWT))}
	case allow == r.defaultDeny:
		whole = always
	}
	return whole, permissions
}

// permissions returns the requests for which the first matching step differs from the default.
func (r *rules) permissions(steps []mesh.Step) (differ []fields) {
	var earlier []fields
	for _, s := range steps {
		request := requestOf(s.Condition)
		if s.UnlessJWT != nil {
			request = requests.all(request, requests.except(r.jwt(requests, s.UnlessJWT)))
		}
		if s.Allow == r.defaultDeny {
			differ = append(differ, requests.all(append([]fields{request}, earlier...)...))
		}
		if s.Permission != 0 || r.defaultDeny { // in a deny list, nothing needs to exclude a deny that is not a permission
			earlier = slices.Insert(earlier, 0, requests.except(request))
		}
	}
	return differ
}

func matches(pattern string) fields { return fields{"safe_regex": fields{"regex": pattern}} }

// requestOf translates a condition on requests.
func requestOf(c *match.Condition) fields {
	var conditions []fields
	if path := stringMatcher(c.Path); path != nil {
		conditions = append(conditions, fields{"url_path": fields{"path": path}})
	}
	for _, h := range c.Headers {
		conditions = append(conditions, headerOrAliases(h))
	}
	if len(c.Methods) > 0 {
		methods := strings.Join(c.Methods, "|")
		if c.AnyMethodCase {
			methods = "(?i)" + methods
		}
		conditions = append(conditions, fields{"header": fields{"name": ":method", "string_match": matches(methods)}})
	}
	if len(conditions) == 0 {
		return anything
	}
	return requests.all(conditions...)
}

// headerOrAliases translates a condition on a header and its aliases.
func headerOrAliases(h match.HeaderCondition) fields {
	var aliases []fields
	for _, alias := range h.Aliases() {
		aliases = append(aliases, headerOf(match.HeaderCondition{Name: alias, Value: h.Value}))
	}
	if h.Invert && len(aliases) > 0 {
		return requests.all(headerOf(h), requests.except(requests.one(aliases...)))
	}
	return requests.one(append([]fields{headerOf(h)}, aliases...)...)
}

func headerOf(h match.HeaderCondition) fields {
	header, value := fields{"name": h.Name}, stringMatcher(h.Value)
	if value == nil {
		header["present_match"] = true
	} else {
		header["string_match"] = value
	}
	if value != nil && h.OrMissing { // invert_match would not match a request without the header
		return requests.except(fields{"header": header})
	}
	if h.Invert {
		header["invert_match"] = true
	}
	return fields{"header": header}
}

// stringMatcher returns the string matcher for a condition, or nil if every value matches.
func stringMatcher(t match.Text) fields {
	var matcher fields
	switch {
	case t.Exact != "":
		matcher = fields{"exact": t.Exact}
	case t.Prefix != "":
		matcher = fields{"prefix": t.Prefix}
	case t.Suffix != "":
		matcher = fields{"suffix": t.Suffix}
	case t.Contains != "":
		matcher = fields{"contains": t.Contains}
	case t.Regex != "":
		return matches(t.Regex)
	default:
		return nil
	}
	if t.IgnoreCase {
		matcher["ignore_case"] = true
	}
	return matcher
}
