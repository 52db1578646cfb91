package envoy

import (
	"math/rand/v2"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/tier"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// rbacRequest evaluates RBAC rules as Envoy's documentation describes them.
type rbacRequest struct {
	match.Request
	uri, dns string // in the client certificate
	hasJWT   bool
	compiled map[string]*regexp.Regexp
}

func (r *rbacRequest) allowedBy(rules fields) bool {
	policies, _ := rules["policies"].(fields)
	for _, policy := range policies {
		if p := policy.(fields); slices.ContainsFunc(p["principals"].([]fields), r.meets) && slices.ContainsFunc(p["permissions"].([]fields), r.meets) {
			return rules["action"] == nil
		}
	}
	return rules["action"] != nil
}

func (r *rbacRequest) meets(condition fields) bool {
	for kind, value := range condition {
		f, _ := value.(fields)
		members, _ := f[strings.TrimPrefix(strings.TrimPrefix(kind, "and_"), "or_")].([]fields)
		switch kind {
		case "any":
			return true
		case "and_ids", "and_rules":
			return !slices.ContainsFunc(members, func(m fields) bool { return !r.meets(m) })
		case "or_ids", "or_rules":
			return slices.ContainsFunc(members, r.meets)
		case "not_id", "not_rule":
			return !r.meets(f)
		case "authenticated":
			return r.fits(f["principal_name"].(fields), r.uri) || r.fits(f["principal_name"].(fields), r.dns)
		case "custom":
			return r.fits(f["typed_config"].(fields)["san_matcher"].(fields)["matcher"].(fields), r.uri)
		case "url_path":
			return r.fits(f["path"].(fields), r.Path)
		case "sourced_metadata":
			return r.hasJWT
		case "header":
			values, inverted := r.Header.Values(f["name"].(string)), f["invert_match"] == true
			if f["present_match"] == true {
				return len(values) > 0 != inverted
			}
			return len(values) > 0 && slices.ContainsFunc(values, func(v string) bool { return r.fits(f["string_match"].(fields), v) }) != inverted
		}
	}
	panic("unknown RBAC condition")
}

func (r *rbacRequest) fits(matcher fields, value string) bool {
	if regex, ok := matcher["safe_regex"].(fields); ok {
		pattern := regex["regex"].(string)
		if r.compiled[pattern] == nil {
			r.compiled[pattern] = regexp.MustCompile("^(?:" + pattern + ")$")
		}
		return r.compiled[pattern].MatchString(value)
	}
	if prefix, ok := matcher["prefix"].(string); ok {
		return strings.HasPrefix(value, prefix)
	}
	return value == matcher["exact"]
}

func pick[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

var generatedNames = []string{"web", "a.b", "axb", "a+b (c),é", "a/b%41"}

func generateIntentions(random *rand.Rand) []*wire.Intention {
	jwt := func() *api.IntentionJWTRequirement { return pick(random, nil, nil, nil, withToken(from("a", "")).JWT) }
	action := func() api.IntentionAction { return pick(random, api.IntentionActionAllow, api.IntentionActionDeny) }
	var entries []wire.ConfigEntry
	for _, destination := range []string{"db", "*"} {
		e := &wire.ServiceIntentions{Name: destination, JWT: jwt()}
		for _, peer := range []string{"", "east", "unknown"} {
			for _, name := range append([]string{"*"}, generatedNames...) {
				if random.IntN(3) > 0 {
					continue
				}
				s := &api.SourceIntention{Name: name, Peer: peer, Action: action()}
				for n := random.IntN(6) - 2; n > 0 && destination != "*"; n-- {
					rule := pick(random, api.IntentionHTTPPermission{PathPrefix: "/a"}, api.IntentionHTTPPermission{PathExact: "/a/b"},
						api.IntentionHTTPPermission{PathRegex: "/[ab]"}, api.IntentionHTTPPermission{PathPrefix: "/"}, api.IntentionHTTPPermission{Methods: []string{"PUT"}})
					if random.IntN(3) == 0 {
						present := random.IntN(2) == 0
						rule.Header = []api.IntentionHTTPHeaderPermission{{Name: "x", Present: present, Exact: map[bool]string{false: "1"}[present], Invert: random.IntN(2) == 0}}
					}
					s.Action, s.Permissions = "", append(s.Permissions, &api.IntentionPermission{Action: action(), HTTP: &rule, JWT: jwt()})
				}
				e.Sources = append(e.Sources, s)
			}
		}
		configentry.NormalizeIntentions(e)
		entries = append(entries, e)
	}
	return wire.Intentions(entries)
}

const gatewayID = "spiffe://td.consul/gateway/mesh/dc/dc1"

// generateRequest returns a request from a source. Its X-Forwarded-Client-Cert also names a service that did not send it.
func generateRequest(random *rand.Rand, source wire.IntentionSource, isHTTP bool) *rbacRequest {
	forged := "URI=" + identity.KindService.Pattern("east.consul", "dc2", "web")
	h := http.Header{":method": {pick(random, "GET", "PUT")}, "X": pick(random, nil, []string{"1"}, []string{"2"}, []string{"2", "1"}, []string{"2,1"})}
	r := &rbacRequest{uri: identity.KindService.Pattern("td.consul", "dc1", url.PathEscape(source.Name)), hasJWT: random.IntN(2) == 0}
	r.Request = match.Request{Method: h[":method"][0], Path: pick(random, "/", "/a", "/b", "/a/b", "//a", "/a%2Fb", "/b/..%2Fa", "/a/b;x"), Header: h}
	h.Set(clientCert, "Hash=1;"+forged)
	if source.Peer != "" {
		r.uri = identity.KindService.Pattern("east.consul", "dc2", strings.Replace(url.PathEscape(source.Name), "w", pick(random, "w", "%77"), 1))
		if isHTTP && random.IntN(2) == 0 {
			h.Set(clientCert, "By="+gatewayID+`;Hash=1;Subject="CN=\";`+forged+`";URI=`+r.uri+pick(random, "", ";DNS=x;"+forged)+",By=db;Hash=2;URI="+gatewayID)
			r.uri = gatewayID
		}
	}
	return r
}

// TestRBACAgreesWithPolicy compares Envoy's rules with the policy that the built-in proxy evaluates, and that with the decisions of the
// HTTP API, for generated intentions and requests.
func TestRBACAgreesWithPolicy(t *testing.T) {
	random, compiled, outcomes := rand.New(rand.NewPCG(5, 6)), map[string]*regexp.Regexp{}, map[bool]int{}
	for round := range tier.Size(45, 300) {
		list := generateIntentions(random)
		r := &rules{
			http: round%4 > 0, defaultDeny: random.IntN(2) == 0, domains: anyOf([]string{"td.consul"}),
			peers: map[string]string{"east": "east.consul"}, jwtProviders: map[string]*api.JWTProviderConfigEntry{"okta": {Issuer: "issuer"}},
		}
		policy := r.policy(list)
		rbac := r.of(policy)
		if round < 8 {
			if g := r.filters(&proxy.Intentions{List: list}); g.err != nil {
				t.Fatalf("Envoy's types reject the rules for %v: %v", list, g.err)
			}
		}
		for range 40 {
			source := wire.IntentionSource{Peer: pick(random, "", "east"), Name: pick(random, append([]string{"other"}, generatedNames...)...)}
			d := policy.Decide(source)
			if d != mesh.Decide(list, source, "db", r.defaultDeny) || d != mesh.NewDecisions(list, r.defaultDeny).Decide(source, "db") {
				t.Fatalf("the policy decides %v for %s, unlike the list %v", d, source, list)
			}
			request, want := generateRequest(random, source, r.http), d.Allowed
			if r.http {
				want = policy.Evaluate(source, &request.Request, func(*api.IntentionJWTRequirement) bool { return request.hasJWT }).Allowed
			}
			if request.compiled = compiled; request.allowedBy(rbac) != want {
				t.Fatalf("round %d: the policy allows %+v from %s: %t, unlike Envoy's rules for %v", round, request.Request, source, want, list)
			}
			outcomes[want]++
		}
		for _, uri := range []string{gatewayID, "spiffe://td.consul/agent/client/dc/dc1/id/n"} {
			request := &rbacRequest{uri: uri, hasJWT: true, compiled: compiled}
			request.Request = match.Request{Path: "/", Header: http.Header{http.CanonicalHeaderKey(clientCert): {"Hash=1;URI=" + identity.KindService.Pattern("td.consul", "dc1", "web")}}}
			if rbac["policies"] != nil && request.allowedBy(rbac) {
				t.Fatalf("round %d: %s is not a service, but passes the rules for %v", round, uri, list)
			}
		}
	}
	if min(outcomes[true], outcomes[false]) < tier.Size(300, 2000) {
		t.Errorf("the generated requests are one-sided: %v", outcomes)
	}
}
