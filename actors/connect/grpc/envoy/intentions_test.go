package envoy

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// from returns an intention.
func from(source string, action api.IntentionAction) *wire.Intention {
	peer, name, ok := strings.Cut(source, "/")
	if !ok {
		peer, name = "", source
	}
	return &wire.Intention{SourcePeer: peer, SourceName: name, DestinationName: "web", Action: action}
}

func withToken(in *wire.Intention) *wire.Intention {
	in.JWT = &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: "okta"}}}
	return in
}

func withPermissions(in *wire.Intention, list ...*api.IntentionPermission) *wire.Intention {
	in.Action, in.Permissions = "", list
	return in
}

func path(prefix string, action api.IntentionAction) *api.IntentionPermission {
	return &api.IntentionPermission{Action: action, HTTP: &api.IntentionHTTPPermission{PathPrefix: prefix}}
}

// short replaces what is the same everywhere by a word.
func short(t *testing.T, v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	s := string(text)
	for _, pair := range [][2]string{
		{`{"authenticated":{"principal_name":{"safe_regex":{"regex":"^spiffe://td\\.consul/ns/default/dc/[^/]+/svc/[^/]+$"}}}}`, "*"},
		{`{"authenticated":{"principal_name":{"safe_regex":{"regex":"^spiffe://td\\.consul/ns/default/dc/[^/]+/svc/a$"}}}}`, "A"},
		{`{"authenticated":{"principal_name":{"safe_regex":{"regex":"^spiffe://td\\.consul/ns/default/dc/[^/]+/svc/b$"}}}}`, "B"},
		{`{"sourced_metadata":{"metadata_matcher":{"filter":"envoy.filters.http.jwt_authn","path":[{"key":"jwt_payload_okta"},{"key":"iss"}],"value":{"string_match":{"exact":"issuer"}}}}}`, "TOKEN"},
		{`{"any":true}`, "ANY"}, {`{"url_path":{"path":{"prefix":"/x"}}}`, "X"}, {`{"url_path":{"path":{"prefix":"/"}}}`, "ROOT"},
		{`{"and_ids":{"ids":`, "AND("}, {`{"and_rules":{"rules":`, "AND("}, {`{"not_id":`, "NOT("}, {`{"not_rule":`, "NOT("},
		{`,"consul-intentions-unidentified":{"permissions":[ANY],"principals":[NOT(*}]}`, "+UNIDENTIFIED"},
		{`"consul-intentions-layer`, "layer"}, {`"permissions"`, "may"}, {`"principals"`, "who"}, {`"`, ""},
	} {
		s = strings.ReplaceAll(s, pair[0], pair[1])
	}
	return s
}

func TestRules(t *testing.T) {
	const allow, deny = api.IntentionActionAllow, api.IntentionActionDeny
	for name, c := range map[string]struct {
		list []*wire.Intention
		tcp  bool
		deny string // the rules under default deny
		open string // the rules under default allow
	}{
		"none": {deny: `{}`, open: `{action:DENY}`},
		"the first one of a source decides": {
			list: []*wire.Intention{from("a", allow), from("a", deny), from("*", deny)},
			deny: `{policies:{layer4:{may:[ANY],who:[A]}}}`, open: `{action:DENY,policies:{layer4:{may:[ANY],who:[AND([*,NOT(A}]}}]}}}`,
		},
		"an exception from all": {
			list: []*wire.Intention{from("a", deny), from("*", allow)},
			deny: `{policies:{layer4:{may:[ANY],who:[AND([*,NOT(A}]}}]}}}`, open: `{action:DENY,policies:{layer4:{may:[ANY],who:[A]}}}`,
		},
		"a token": {
			list: []*wire.Intention{withToken(from("a", allow)), withToken(from("b", deny))},
			deny: `{policies:{layer4:{may:[ANY],who:[AND([A,TOKEN]}}]}}}`, open: `{action:DENY,policies:{layer4:{may:[ANY],who:[AND([A,NOT(TOKEN}]}},B]}}}`,
		},
		"a token for a tcp service lets nobody in": {
			tcp: true, list: []*wire.Intention{withToken(from("a", allow))},
			deny: `{}`, open: `{action:DENY,policies:{layer4:{may:[ANY],who:[A]}}}`,
		},
		"permissions for a tcp service let nobody in": {
			tcp: true, list: []*wire.Intention{withPermissions(from("a", ""), path("/", allow))},
			deny: `{}`, open: `{action:DENY,policies:{layer4:{may:[ANY],who:[A]}}}`,
		},
		"permissions": {
			list: []*wire.Intention{withPermissions(from("a", ""), path("/x", deny), path("/", allow)), from("b", allow)},
			deny: `{policies:{layer4:{may:[ANY],who:[B]},layer7-0:{may:[AND([ROOT,NOT(X}]}}],who:[A]}}}`, open: `{action:DENY,policies:{layer7-0:{may:[X],who:[A]}}}`,
		},
		"permissions and a token": {
			list: []*wire.Intention{withToken(withPermissions(from("a", ""), path("/x", deny), path("/", allow)))},
			deny: `{policies:{layer7-0:{may:[AND([ROOT,NOT(X}]}}],who:[AND([A,TOKEN]}}]}}}`,
			open: `{action:DENY,policies:{layer4:{may:[ANY],who:[AND([A,NOT(TOKEN}]}}]},layer7-0:{may:[X],who:[A]}}}`,
		},
		"a token for some requests": {
			list: []*wire.Intention{withPermissions(from("a", ""), &api.IntentionPermission{Action: allow, JWT: withToken(from("a", "")).JWT, HTTP: path("/x", "").HTTP})},
			deny: `{policies:{layer7-0:{may:[AND([X,NOT(AND([X,NOT(TOKEN}]}}}]}}],who:[A]}}}`, open: `{action:DENY,policies:{layer7-0:{may:[AND([X,NOT(TOKEN}]}}],who:[A]}}}`,
		},
		"a peer that is unknown": {list: []*wire.Intention{from("east/a", allow)}, deny: `{}`, open: `{action:DENY}`},
	} {
		for byDefault, want := range map[bool]string{true: c.deny, false: c.open} {
			r := &rules{normalization: match.Normalization{InsecureDisablePathNormalization: true}, http: !c.tcp, defaultDeny: byDefault, domains: anyOf([]string{"td.consul"}), jwtProviders: map[string]*api.JWTProviderConfigEntry{"okta": {Name: "okta", Issuer: "issuer"}}}
			if !byDefault && strings.Contains(want, "policies") { // a deny must not be avoided by a caller that no intention can match
				want = strings.TrimSuffix(want, "}}") + "+UNIDENTIFIED}}"
			}
			if got := short(t, r.of(r.policy(c.list))); got != want {
				t.Errorf("%s, deny by default %v:\n got %s\nwant %s", name, byDefault, got, want)
			}
			if g := r.filters(&proxy.Intentions{List: c.list}); g.err != nil {
				t.Errorf("%s: Envoy's format does not have these rules: %v", name, g.err)
			}
		}
	}
}

func TestUnknownJWTProviderDeniesAll(t *testing.T) {
	list := []*wire.Intention{withToken(from("a", api.IntentionActionAllow))}
	r := &rules{http: true, defaultDeny: true, domains: anyOf([]string{"td.consul"})}
	if got, want := short(t, r.of(r.policy(list))), `{policies:{layer4:{may:[ANY],who:[AND([A,NOT(ANY}]}}]}}}`; got != want {
		t.Errorf("the rules are %s, want %s", got, want)
	}
	if g := r.filters(&proxy.Intentions{List: list}); g.err != nil || g.incomplete == nil || !strings.Contains(g.incomplete.Error(), `"okta"`) {
		t.Errorf("the filters are %v, %v; want an error that names the provider", g.err, g.incomplete)
	}
}

// TestTwoTrustDomains checks that an intention covers a service in both trust domains while a datacenter migrates between them.
func TestTwoTrustDomains(t *testing.T) {
	roots := &wire.IndexedCARoots{TrustDomain: "new.consul", Roots: []*wire.CARoot{{ExternalTrustDomain: "old"}, {ExternalTrustDomain: "new"}}}
	r := &rules{domains: anyOf(roots.TrustDomains())}
	pattern := regexp.MustCompile("^" + r.identity(wire.IntentionSource{Name: "web"}, anyPart) + "$")
	for domain, want := range map[string]bool{"old.consul": true, "new.consul": true, "other.consul": false, "oldxconsul": false} {
		if got := pattern.MatchString(spiffeID(domain, "dc2", "web")); got != want {
			t.Errorf("%s matches %s: %t", pattern, domain, got)
		}
	}
}
