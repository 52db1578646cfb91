package envoy

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Envoy's access control (RBAC) has no order: one list says who is allowed, or who is refused. Intentions have one: the first that
// fits decides. So each rule says "and none of those before".

// rules makes Envoy's rules of the intentions with one destination.
type rules struct {
	http        bool // requests can be told apart, and not only connections
	defaultDeny bool
	domains     string // the pattern of the trust domains of this mesh
	peers       map[string]*proxy.Peer
	tokens      map[string]*api.JWTProviderConfigEntry
}

// logic has the names that Envoy has for combinations of conditions.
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

// of returns the rules for a list, whose first intentions have the greatest precedence.
func (r *rules) of(list []*wire.Intention) fields {
	policies := fields{}
	var connections []fields // who is allowed, or refused, whatever the request is
	var earlier []wire.IntentionSource
	kept := 0
	for _, in := range list {
		source := in.Source()
		if slices.Contains(earlier, source) || source.Peer != "" && r.peers[source.Peer] == nil {
			continue // the authorities of an unknown peer are unknown, too, so it cannot connect
		}
		caller := r.caller(source, earlier)
		earlier = append(earlier, source)
		whole, permissions := r.decide(in)
		if len(permissions) > 0 {
			who := caller
			if r.defaultDeny && in.JWT != nil {
				who = callers.all(caller, r.token(callers, in.JWT))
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
	all := fields{}
	if !r.defaultDeny {
		all["action"] = "DENY"
	}
	if len(policies) > 0 {
		all["policies"] = policies
	}
	return all
}

// decide returns how an intention differs from the default. whole is not nil if it does for all requests, under these further
// conditions. permissions are the requests for which it does.
func (r *rules) decide(in *wire.Intention) (whole, permissions []fields) {
	always := []fields{}
	if !r.http && (len(in.Permissions) > 0 || in.JWT != nil) {
		if r.defaultDeny {
			return nil, nil // nothing shows a token or a path on a connection, so that none can be demanded
		}
		return always, nil
	}
	allow := in.Action == api.IntentionActionAllow
	switch {
	case len(in.Permissions) > 0:
		permissions = r.permissions(in.Permissions)
		if !r.defaultDeny && in.JWT != nil {
			whole = []fields{callers.except(r.token(callers, in.JWT))}
		}
	case allow && r.defaultDeny && in.JWT != nil:
		whole = []fields{r.token(callers, in.JWT)}
	case allow && !r.defaultDeny && in.JWT != nil:
		whole = []fields{callers.except(r.token(callers, in.JWT))}
	case allow == r.defaultDeny:
		whole = always
	}
	return whole, permissions
}

// permissions returns the requests for which a list, the first that fits decides, differs from the default.
func (r *rules) permissions(list []*api.IntentionPermission) (differ []fields) {
	var earlier []fields
	for _, p := range list {
		request := requestOf(p.HTTP)
		conditions := append([]fields{request}, earlier...)
		earlier = slices.Insert(earlier, 0, requests.except(request))
		allow := p.Action == api.IntentionActionAllow
		switch {
		case allow && p.JWT != nil && r.defaultDeny:
			differ = append(differ, requests.all(requests.all(conditions...), r.token(requests, p.JWT)))
		case allow && p.JWT != nil:
			differ = append(differ, requests.all(requests.all(conditions...), requests.except(r.token(requests, p.JWT))))
		case allow == r.defaultDeny:
			differ = append(differ, requests.all(conditions...))
		}
	}
	return differ
}

const anyPart = "[^/]+"

// anyOf returns the pattern that matches each of the texts.
func anyOf(texts []string) string {
	quoted := make([]string, len(texts))
	for i, text := range texts {
		quoted[i] = regexp.QuoteMeta(text)
	}
	if len(quoted) == 1 {
		return quoted[0]
	}
	return "(?:" + strings.Join(quoted, "|") + ")"
}

// identity returns the pattern of the identity that services of a source have in the mesh. Their datacenter does not count.
func (r *rules) identity(source wire.IntentionSource) string {
	domain, name := r.domains, anyPart
	if source.Peer != "" {
		domain = regexp.QuoteMeta(r.peers[source.Peer].TrustDomain)
	}
	if source.Name != wire.WildcardName {
		name = regexp.QuoteMeta(source.Name)
	}
	return spiffeID(domain, anyPart, name)
}

// caller returns the condition that a caller belongs to a source, and to none of the earlier ones that the source contains.
func (r *rules) caller(source wire.IntentionSource, earlier []wire.IntentionSource) fields {
	is := func(s wire.IntentionSource) fields { return withIdentity("^" + r.identity(s) + "$") }
	forwarded := r.http && source.Peer != ""
	if forwarded { // requests of peers come through our mesh gateway, which says whose they are
		is = func(s wire.IntentionSource) fields {
			return fields{"header": fields{"name": clientCert, "string_match": matches("^[^,]+;URI=" + r.identity(s) + "(?:,.*)?$")}}
		}
	}
	conditions := []fields{is(source)}
	for _, e := range earlier {
		if source.Name == wire.WildcardName && e.Peer == source.Peer {
			conditions = append(conditions, callers.except(is(e)))
		}
	}
	caller := callers.all(conditions...)
	if forwarded {
		return callers.all(withIdentity("^spiffe://"+r.domains+"/gateway/mesh/dc/"+anyPart+"$"), caller)
	}
	return caller
}

func withIdentity(pattern string) fields {
	return fields{"authenticated": fields{"principal_name": matches(pattern)}}
}

func matches(pattern string) fields { return fields{"safe_regex": fields{"regex": pattern}} }

// requestOf returns the condition that a request is one of those that a permission is about.
func requestOf(p *api.IntentionHTTPPermission) fields {
	if p == nil {
		return anything
	}
	var conditions []fields
	path := func(match fields) {
		conditions = append(conditions, fields{"url_path": fields{"path": match}})
	}
	switch {
	case p.PathExact != "":
		path(fields{"exact": p.PathExact})
	case p.PathPrefix != "":
		path(fields{"prefix": p.PathPrefix})
	case p.PathRegex != "":
		path(matches(p.PathRegex))
	}
	for i := range p.Header {
		conditions = append(conditions, fields{"header": headerOf(&p.Header[i])})
	}
	if len(p.Methods) > 0 {
		conditions = append(conditions, fields{"header": fields{"name": ":method", "string_match": matches(strings.Join(p.Methods, "|"))}})
	}
	if len(conditions) == 0 {
		return anything
	}
	return requests.all(conditions...)
}

func headerOf(h *api.IntentionHTTPHeaderPermission) fields {
	header := fields{"name": h.Name}
	if h.Invert {
		header["invert_match"] = true
	}
	var match fields
	switch {
	case h.Exact != "":
		match = fields{"exact": h.Exact}
	case h.Regex != "":
		match = matches(h.Regex)
	case h.Prefix != "":
		match = fields{"prefix": h.Prefix}
	case h.Suffix != "":
		match = fields{"suffix": h.Suffix}
	case h.Contains != "":
		match = fields{"contains": h.Contains}
	default:
		header["present_match"] = true
		return header
	}
	if h.IgnoreCase && h.Regex == "" {
		match["ignore_case"] = true
	}
	header["string_match"] = match
	return header
}
