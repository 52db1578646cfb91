package mesh

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
	"github.com/actor-consul/consul/messages/wire"
)

type (
	httpRule   = api.IntentionHTTPPermission
	headerRule = api.IntentionHTTPHeaderPermission
)

var (
	web         = wire.IntentionSource{Name: "web"}
	requiredJWT = &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: "okta"}}}
)

func onHeader(h headerRule) httpRule {
	h.Name = "x-a"
	return httpRule{Header: []headerRule{h}}
}

func onHost(h headerRule) httpRule {
	h.Name = ":authority"
	return httpRule{Header: []headerRule{h}}
}

// evaluate decides a request. It is written as a path, or as values separated by "|", which are the header x-a, the host and the method.
func evaluate(t *testing.T, p *Policy, request string, hasJWT bool) Verdict {
	t.Helper()
	r := &match.Request{Method: "GET", Path: "/", Header: http.Header{}}
	if strings.HasPrefix(request, "/") {
		var err error
		if r.Path, _, err = p.Normalization.Path(request); err != nil {
			t.Fatal(err)
		}
	} else if request != "" {
		r.Method, r.Header = request, http.Header{"X-A": strings.Split(request, "|"), ":authority": {request}}
	}
	return p.Evaluate(web, r, func(*api.IntentionJWTRequirement) bool { return hasJWT })
}

// TestPermissions uses each rule to allow, to deny, and to require a JWT.
func TestPermissions(t *testing.T) {
	for _, tt := range []struct {
		rule                    httpRule
		both, onlyDeny, neither []string // the requests, by the kinds of permission that match them
	}{
		{
			httpRule{PathPrefix: "/admin"}, []string{"/admin", "/%61dmin/x", "/pub/../admin", `/pub\..\admin`, "/pub/..;/admin"},
			[]string{"//admin", "/;x/admin", "/%2fadmin", "/%2561dmin", "/pub/..%2fadmin", "/admin/..%2Fx", "/pub/%2e%2e;/admin"}, []string{"/", "/Admin", "/x/admin", "/a%2Fb", "/a//b;c", "/..a%20"},
		},
		{httpRule{PathExact: "/users/root%40corp"}, []string{"/users/root%40corp"}, []string{"/users/root@corp", "/users%2Froot%40corp", "/users/root@corp;x"}, []string{"/users/root", "/users/root@corp/x"}},
		{httpRule{PathExact: "/%7Ea%c3%a9"}, []string{"/~a%c3%a9"}, []string{"/~a%C3%A9"}, []string{"/~a"}},
		{httpRule{PathRegex: `/v[0-9]/[^/]+|\/x`}, []string{"/v1/a", "/x"}, []string{"/v1//a", "//x;y"}, []string{"/v1/a/b", "/xx"}},
		{onHeader(headerRule{Exact: "a.b"}), []string{"a.b", "c|a.b"}, []string{"c, a.b", "a.b,c"}, []string{"", "axb", "A.B", "a.bc"}},
		{onHeader(headerRule{Prefix: "ab", IgnoreCase: true}), []string{"ABc"}, []string{"c,Ab"}, []string{"cab"}},
		{onHeader(headerRule{Suffix: "ab"}), []string{"cab"}, []string{"cab,d"}, []string{"abc"}},
		{onHeader(headerRule{Contains: "ab", IgnoreCase: true}), []string{"c,dAB,e"}, nil, []string{"a|b"}},
		{onHeader(headerRule{Regex: `a\D`, IgnoreCase: true}), []string{"AB"}, []string{"c,ab"}, []string{"a1"}},
		{onHeader(headerRule{Present: true, Invert: true}), []string{""}, nil, []string{"a"}},
		{onHeader(headerRule{Exact: "a", Invert: true}), []string{"b"}, []string{"", "a,b"}, []string{"a", "b|a"}},
		{httpRule{Methods: []string{"PUT", "POST"}}, []string{"POST"}, []string{"Post", "put"}, []string{"GET", "get"}},

		{httpRule{PathRegex: `^/admin$|\A\Q/b/c\E\z`}, []string{"/admin", "/b/c"}, []string{"/admin;x", "//admin", "/b//c;x"}, []string{"/admins", "/x/admin"}},
		{httpRule{PathRegex: `/admin(/|$).*`}, []string{"/admin", "/admin/x"}, []string{"/admin;x"}, []string{"/administrator"}},
		{onHeader(headerRule{Regex: `^(a|b)$`}), []string{"a"}, []string{"c, a", "b,c", "c,a,d"}, []string{"ab", "c,ad"}},
		{onHeader(headerRule{Regex: `(?m)(^|.*-)a[$^]?\$?$`}), []string{"a", "x-a$"}, []string{"c,a^,d"}, []string{"ba"}},

		{onHost(headerRule{Exact: "a.b"}), []string{"a.b"}, []string{"A.b", "a.b.", "a.b:80", "A.B.:", "u@a.b"}, []string{"a.bc", "a.b.c", "xa.b"}},
		{onHost(headerRule{Exact: "a.b.:81"}), []string{"a.b.:81"}, []string{"A.b:81", "a.b:081"}, []string{"a.b", "a.b:82"}},
		{onHost(headerRule{Exact: "a.b:443"}), []string{"a.b:443"}, []string{"a.b", "a.b.:443"}, []string{"a.b:80"}},
		{onHost(headerRule{Suffix: ".b"}), []string{"a.b"}, []string{"a.B.:80"}, []string{"a.b.c"}},
		{onHost(headerRule{Regex: `^(?P<name>[^a-z])\.b$`}), []string{"A.b"}, []string{"A.b:1", "1.B."}, []string{"a.b"}},
		{onHost(headerRule{Exact: "a.b", Invert: true}), []string{"c.d"}, []string{"A.b", "a.b:80"}, []string{"a.b"}},

		{onHeader(headerRule{Regex: `m(ö|ü)ller`}), []string{"müller"}, nil, []string{"mäller", "miller"}},
		{onHeader(headerRule{Regex: `m.ller`}), []string{"miller", "m\xfcller"}, []string{"müller", "m東ller"}, []string{"müüller"}},
		{onHeader(headerRule{Exact: "Mü", IgnoreCase: true}), []string{"mü"}, []string{"MÜ"}, []string{"mö"}},
		{onHeader(headerRule{Contains: "ü", IgnoreCase: true}), []string{"müller"}, []string{"MÜLLER"}, []string{"mö"}},
		{httpRule{PathRegex: `/café`}, nil, []string{"/café", "/caf%c3%a9"}, []string{"/cafe"}},
		// Only stored permissions have these expressions.
		{onHeader(headerRule{Regex: `m[iöü]ller`}), []string{"miller"}, []string{"müller", "mäller"}, []string{"maller"}},
		{onHeader(headerRule{Regex: `(?i)[^aö]+`}), []string{"b"}, []string{"ü"}, []string{"a", "A"}},
		{onHeader(headerRule{Regex: `\p{Greek}+`}), nil, []string{"αβγ"}, []string{"abc"}},
		{onHeader(headerRule{Regex: `mü?`, IgnoreCase: true}), []string{"m", "Mü"}, []string{"MÜ"}, []string{"mö"}},
		{httpRule{PathRegex: `/\pL+`}, []string{"/abc"}, []string{"/é"}, []string{"/1"}},
		{httpRule{PathRegex: "("}, nil, []string{"/", "a"}, nil},
	} {
		policy := func(p api.IntentionPermission, deny bool) *Policy {
			p.HTTP = &tt.rule
			return NewPolicy([]*wire.Intention{{SourceName: "web", Permissions: []*api.IntentionPermission{&p}}}, Settings{DefaultDeny: deny})
		}
		allow, deny := policy(api.IntentionPermission{Action: "allow"}, true), policy(api.IntentionPermission{Action: "deny"}, false)
		jwt := policy(api.IntentionPermission{Action: "allow", JWT: requiredJWT}, false)
		for kind, requests := range [][]string{tt.both, tt.onlyDeny, tt.neither} {
			for _, request := range requests {
				granted, denied := evaluate(t, allow, request, false).Allowed, !evaluate(t, deny, request, true).Allowed
				if granted != (kind == 0) || denied != (kind < 2) {
					t.Errorf("%+v and %q: an allow matches: %t, a deny matches: %t", tt.rule, request, granted, denied)
				}
				if request != "" && evaluate(t, jwt, request, false).Allowed == denied || granted && !evaluate(t, jwt, request, true).Allowed {
					t.Errorf("%+v and %q: the JWT is not required where a deny matches, or does not help", tt.rule, request)
				}
			}
		}
	}
}

func TestDisabledNormalizationMatchesAsSent(t *testing.T) {
	list := []*wire.Intention{{SourceName: "web", Permissions: []*api.IntentionPermission{{Action: "deny", HTTP: &httpRule{PathPrefix: "/admin"}}}}}
	p := NewPolicy(list, Settings{Normalization: match.Normalization{InsecureDisablePathNormalization: true}})
	for path, want := range map[string]bool{"/admin": false, "/pub/../admin": true, "//admin": true} {
		if got := evaluate(t, p, path, false).Allowed; got != want {
			t.Errorf("%s: allowed %t", path, got)
		}
	}
}

func TestJWTDoesNotAllowConnection(t *testing.T) {
	list := []*wire.Intention{{SourceName: "web", DestinationName: "db", Action: "allow", JWT: requiredJWT}}
	p := NewPolicy(list, Settings{})
	if d := Decide(list, web, "db", false); d.Allowed || !d.AllowsSome() || d != p.Decide(web) {
		t.Errorf("the decision is %+v", d)
	}
	if without, with := evaluate(t, p, "/", false), evaluate(t, p, "/", true); without != (Verdict{MissingJWT: true}) || !with.Allowed {
		t.Errorf("without a JWT: %+v, with one: %+v", without, with)
	}
}

func TestPeersWithOneTrustDomain(t *testing.T) {
	all := intentions(t, "peer:a/web => db (allow)", "peer:b/web => db (deny)", "peer:b/api => db (allow)", "peer:c/web => db (allow)")
	p := NewPolicy(all, Settings{DefaultDeny: true, TrustDomains: map[string]string{"a": "x.consul", "b": "x.consul", "c": "y.consul"}})
	for source, want := range map[wire.IntentionSource]bool{{Peer: "a", Name: "web"}: false, {Peer: "a", Name: "api"}: true, {Peer: "c", Name: "web"}: true, {Peer: "c", Name: "api"}: false} {
		if got := p.Decide(source).Allowed; got != want {
			t.Errorf("%s: allowed %t", source, got)
		}
	}
}

func TestOverrides(t *testing.T) {
	all := intentions(t, "web => * (allow)", "bad => * (deny)", "peer:east/web => * (allow)", "api => * (allow)", "api => db (allow)", "api => l7 (deny)",
		"* => db (deny)", "* => open (allow)", "* => l7 (permissions)", "* => * (deny)")
	for deny, want := range map[bool]string{true: "[web => db web => l7]", false: "[bad => l7 bad => open]"} {
		var pairs []string
		for _, o := range Overrides(all, deny) {
			pairs = append(pairs, o.Pair())
		}
		if got := fmt.Sprint(pairs); got != want {
			t.Errorf("default deny %t: %s, want %s", deny, got, want)
		}
	}
}

// TestForwardedURI compares the parser of the built-in proxy with Envoy's pattern, on headers with hostile subjects and DNS names.
func TestForwardedURI(t *testing.T) {
	const own, forged = "spiffe://e.consul/svc/web", "spiffe://e.consul/svc/admin"
	random := rand.New(rand.NewPCG(3, 4))
	parts := []string{";URI=" + forged, "URI=" + forged, forged, ";", ",", `"`, `\`, "x", ",By=x;Hash=1", ";DNS=", `Subject="`}
	hostile := func() string {
		var text strings.Builder
		for range random.IntN(4) {
			text.WriteString(parts[random.IntN(len(parts))])
		}
		return text.String()
	}
	patterns := map[string]*regexp.Regexp{own: regexp.MustCompile(ForwardedPattern(own)), forged: regexp.MustCompile(ForwardedPattern(forged))}
	for range 2000 {
		subject := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(hostile())
		header := `By=gw;Hash=1;Cert="a";Subject="` + subject + `";URI=` + own + []string{"", ";DNS=" + hostile(), ",By=db;Hash=2;URI=" + forged}[random.IntN(3)]
		if got := ForwardedURI(header); got != own {
			t.Fatalf("the caller in %s is %q", header, got)
		}
		for _, header := range []string{header, hostile() + hostile(), "Hash=" + hostile() + hostile()} {
			for id, pattern := range patterns {
				if pattern.MatchString(header) != (ForwardedURI(header) == id) {
					t.Fatalf("the pattern and the parser disagree about %s in %s", id, header)
				}
			}
		}
	}
}
