package e2e

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
)

// This file generates the configurations and the cases of TestIntentionsAgree.

// meshService is a service of this cluster or of a peer.
type meshService struct{ peer, name string }

// String returns the form that `consul intention check` takes.
func (s meshService) String() string {
	if s.peer == "" {
		return s.name
	}
	return "peer:" + s.peer + "/" + s.name
}

// meshCaller is a service with a client certificate. With a forgery, the service's peer has also put the victim's identity into it.
type meshCaller struct {
	meshService
	forgery string
	victim  meshService
}

// The forgeries.
const (
	secondURI     = "second URI"
	uriAsDNSName  = "URI as a DNS name"
	xfccInDNSName = "XFCC syntax in a DNS name"
	xfccInSubject = "XFCC syntax in the subject"
	gatewayURI    = "mesh gateway's URI" // as a second URI; the caller names the victim in X-Forwarded-Client-Cert
	foreignURI    = "URI of another trust domain"
)

// The proxies that enforce a destination's intentions.
const (
	plainSidecar       = "sidecar"
	customSidecar      = "custom listener"
	terminatingGateway = "terminating gateway"
)

// meshDestination is a service that receives requests.
type meshDestination struct {
	name, protocol, proxy string
	peers                 []string // to which it is exported
}

// on returns the name of the destination's copy on a data plane.
func (d *meshDestination) on(plane string) string { return d.name + "-" + plane }

func (d *meshDestination) exportedTo(peer string) bool { return slices.Contains(d.peers, peer) }

var (
	intentionPeers   = []string{"east", "west"}
	meshDestinations = []*meshDestination{
		{"api", "http", plainSidecar, intentionPeers},
		{"rpc", "grpc", plainSidecar, intentionPeers},
		{"db", "tcp", plainSidecar, intentionPeers},
		{"custom", "http", customSidecar, intentionPeers},
		{"bank.v2", "http", terminatingGateway, intentionPeers},
		{"mail_in", "http2", terminatingGateway, intentionPeers[:1]},
		{"queue", "tcp", terminatingGateway, intentionPeers[:1]},
	}
)

// destinationsOf returns the destinations that a data plane can serve.
func destinationsOf(plane string) []*meshDestination {
	return slices.DeleteFunc(slices.Clone(meshDestinations), func(d *meshDestination) bool { return d.proxy == customSidecar && plane != envoyPlane })
}

// callerNames lists groups of service names that a careless pattern or parser would confuse.
var callerNames = [][]string{
	{"web", "web-2", "my-web", "Web"},
	{"a.b", "axb", "a+b", "aab"},
	{"x", "x,y", "x;y", "x=y"},
	{"a b", "a%20b", "café", "(x|y)"},
}

// jwtSample describes a token.
type jwtSample struct {
	name, issuer      string
	claims            map[string]any
	expired, wrongKey bool
}

var (
	jwtProviders = []string{"okta", "auth0"}
	adminClaims  = map[string]any{"role": "admin", "org": map[string]any{"team": "ops"}}
	jwtSamples   = []*jwtSample{
		{name: "scalar claims", issuer: "okta", claims: adminClaims}, // satisfies every generated requirement of an entry
		{name: "list claims", issuer: "okta", claims: map[string]any{"role": []string{"dev", "admin"}, "org": map[string]any{"team": "ops"}}},
		{name: "other list claims", issuer: "okta", claims: map[string]any{"role": []string{"admin"}, "org": map[string]any{"team": []string{"ops"}}}},
		{name: "other scalar claims", issuer: "okta", claims: map[string]any{"role": "dev", "org": map[string]any{"team": 1}}},
		{name: "second provider", issuer: "auth0", claims: adminClaims},
		{name: "expired", issuer: "okta", claims: adminClaims, expired: true},
		{name: "wrong key", issuer: "okta", claims: adminClaims, wrongKey: true},
	}
)

// The routes from a caller to a destination.
const (
	directly     = "directly"
	internalName = "mesh gateway, internal SNI"
	exportedName = "mesh gateway, SNI for peers"
)

type meshHeader struct{ name, value string }

// intentionCase is one request.
type intentionCase struct {
	from         meshCaller
	to           *meshDestination
	route        string
	gateway      string // the data plane of the mesh gateway, if the route has one
	method, path string
	host         string
	spelling     string // of the path
	headers      []meshHeader
	token        *jwtSample
	posesAs      *meshService // in an X-Forwarded-Client-Cert header that the caller sends
}

func (c *intentionCase) String() string {
	text := fmt.Sprintf("%q => %s (%s, %s), %s %s: %s %s %s %q", c.from.meshService, c.to.name, c.to.protocol, c.to.proxy, c.gateway, c.route, c.method, c.host, c.path, c.headers)
	if c.token != nil {
		text += ", JWT: " + c.token.name
	}
	if c.posesAs != nil {
		text += fmt.Sprintf(", own XFCC header for %q", *c.posesAs)
	}
	if c.from.forgery != "" {
		text += fmt.Sprintf(", certificate with a %s for %q", c.from.forgery, c.from.victim)
	}
	return text
}

// regular reports whether a real proxy could have sent the request. Other requests may be rejected although the intentions allow them.
func (c *intentionCase) regular() bool {
	if c.to.protocol == "tcp" {
		// A mesh gateway passes the SNI for peers on unchanged, and a terminating gateway does not know it.
		return c.from.forgery == "" && (c.to.proxy != terminatingGateway || c.route != exportedName)
	}
	if c.oddMethod() && c.route == exportedName {
		return false // the mesh gateway may forward it over HTTP/1.1, where Envoy rejects it
	}
	return c.from.forgery == "" && (c.from.peer != "") == (c.route == exportedName)
}

// oddMethod reports whether the method is not in upper case. Envoy accepts that only over HTTP/2.
func (c *intentionCase) oddMethod() bool { return c.method != strings.ToUpper(c.method) }

// intentionGenerator generates one configuration and its cases. They use few names and paths, so that most rules match something.
type intentionGenerator struct {
	*rand.Rand
	names []string
	paths []string
}

func newIntentionGenerator(seed uint64, round int) *intentionGenerator {
	g := &intentionGenerator{Rand: rand.New(rand.NewPCG(seed, uint64(round)))}
	g.names = callerNames[(round+round/len(callerNames))%len(callerNames)]
	g.paths = []string{"/admin", "/admin/a", oneOf(g, "/", "/administrator", "/Admin", "/pub/a"), oneOf(g, "/a/root%40corp", "/a%20b/a", "/a.json")}
	return g
}

func oneOf[T any](g *intentionGenerator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g *intentionGenerator) percent(n int) bool { return g.IntN(100) < n }

func (g *intentionGenerator) action() api.IntentionAction {
	return oneOf(g, api.IntentionActionAllow, api.IntentionActionDeny)
}

func (g *intentionGenerator) service() meshService {
	return meshService{oneOf(g, "", "", "east", "west"), oneOf(g, g.names...)}
}

// config returns the configuration of a round. The normalization settings cycle, so that a short run has each value.
func (g *intentionGenerator) config(defaultAllow bool, round int) *intentionConfig {
	config := &intentionConfig{DefaultAllow: defaultAllow, SanitizeXFCC: round%3 == 2, Entries: map[string]*api.ServiceIntentionsConfigEntry{}}
	if round%2 == 1 {
		n := round / 2
		config.Normalization = api.RequestNormalizationMeshConfig{
			InsecureDisablePathNormalization: n%3 == 1, MergeSlashes: n%2 == 0,
			PathWithEscapedSlashesAction: []string{"UNESCAPE_AND_FORWARD", "KEEP_UNCHANGED", "REJECT_REQUEST", "UNESCAPE_AND_REDIRECT", "IMPLEMENTATION_SPECIFIC_DEFAULT"}[n%5],
			HeadersWithUnderscoresAction: []string{"DROP_HEADER", "REJECT_REQUEST", "ALLOW", ""}[n%4],
		}
	}
	config.Entries["*"] = g.entry("*", false, round%4 == 2)
	for _, d := range meshDestinations {
		config.Entries[d.name] = g.entry(d.name, d.protocol != "tcp", d.protocol != "tcp" && g.percent(25))
	}
	return config
}

func (g *intentionGenerator) entry(destination string, l7, jwt bool) *api.ServiceIntentionsConfigEntry {
	entry := &api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: destination}
	if jwt {
		entry.JWT = g.requirement("okta")
	}
	entry.Sources = []*api.SourceIntention{{Name: "absent", Peer: oneOf(g, "", "east", "unknown"), Action: g.action()}}
	for _, peer := range append([]string{""}, intentionPeers...) {
		for _, name := range append([]string{"*"}, g.names...) {
			if !g.percent(35) {
				continue
			}
			source := &api.SourceIntention{Name: name, Peer: peer, Action: g.action()}
			if l7 && g.percent(75) {
				source.Action = ""
				for range 1 + g.IntN(4) {
					source.Permissions = append(source.Permissions, g.permission())
				}
			}
			entry.Sources = append(entry.Sources, source)
		}
	}
	g.Shuffle(len(entry.Sources), func(i, j int) { entry.Sources[i], entry.Sources[j] = entry.Sources[j], entry.Sources[i] })
	return entry
}

func (g *intentionGenerator) requirement(provider string) *api.IntentionJWTRequirement {
	role, team := &api.IntentionJWTClaimVerification{Path: []string{"role"}, Value: "admin"}, &api.IntentionJWTClaimVerification{Path: []string{"org", "team"}, Value: "ops"}
	claims := [][]*api.IntentionJWTClaimVerification{nil, {role}, {role}, {team}, {role, team}}
	required := &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: provider, VerifyClaims: oneOf(g, claims...)}}}
	if provider != "auth0" && g.percent(30) {
		required.Providers = append(required.Providers, &api.IntentionJWTProvider{Name: "auth0", VerifyClaims: oneOf(g, claims...)})
	}
	return required
}

func (g *intentionGenerator) permission() *api.IntentionPermission {
	p := &api.IntentionPermission{Action: g.action(), HTTP: &api.IntentionHTTPPermission{}}
	kind := g.IntN(10)
	switch kind {
	case 0, 7:
		p.HTTP.PathExact = oneOf(g, g.paths...)
	case 1, 2:
		p.HTTP.PathPrefix = oneOf(g, append([]string{"/", "/admin/"}, g.paths...)...)
	case 3:
		p.HTTP.PathRegex = oneOf(g, "/admin(/.*)?", "/[a-z]+", `.*\.json|/admin`, "/.*/a")
	case 8, 9:
		p.HTTP.PathRegex = oneOf(g, "^/admin(/a)?$", `\A/admin(/|$).*`, `^/admin$|^/admin/a\z`)
	}
	if kind == 4 || g.percent(15) {
		p.HTTP.Methods = oneOf(g, []string{"GET"}, []string{"POST", "PUT"}, []string{"DELETE", "GET", "PUT"})
	}
	if kind == 5 || g.percent(20) {
		for range oneOf(g, 1, 1, 1, 2) {
			p.HTTP.Header = append(p.HTTP.Header, g.headerRule())
		}
	}
	if kind == 6 {
		p.HTTP.Header = append(p.HTTP.Header, g.hostRule())
	}
	if g.percent(20) {
		p.JWT = g.requirement(oneOf(g, "okta", "okta", "auth0"))
	}
	return p
}

func (g *intentionGenerator) headerRule() api.IntentionHTTPHeaderPermission {
	rule := oneOf(g, []api.IntentionHTTPHeaderPermission{
		{Present: true}, {Exact: "admin"}, {Exact: "guest"}, {Exact: "ADMIN", IgnoreCase: true}, {Prefix: "adm"}, {Suffix: "min"},
		{Contains: "dmi"}, {Contains: "UES", IgnoreCase: true}, {Regex: "admin|root"}, {Regex: "g.*t"},
		{Regex: "^(admin|root)$"}, {Regex: `^admin$|\Aroot\z`}, {Regex: "^m(ü|ö)ller$"}, {Regex: "m.ller"}, {Regex: "m[^a-z]{2}ller"},
		{Exact: "müller"}, {Exact: "Müller", IgnoreCase: true}, {Contains: "ÜLL", IgnoreCase: true},
	}...)
	rule.Name, rule.Invert = oneOf(g, "x-role", "x-role", "X-Role", "x_user"), g.percent(25)
	return rule
}

func (g *intentionGenerator) hostRule() api.IntentionHTTPHeaderPermission {
	rule := oneOf(g, []api.IntentionHTTPHeaderPermission{
		{Exact: "admin.example"}, {Exact: "admin.example"}, {Exact: "ADMIN.example", IgnoreCase: true}, {Exact: "admin.example:8080"},
		{Prefix: "admin."}, {Suffix: ".example"}, {Contains: "min.ex"}, {Regex: `^(admin|www)\.example$`}, {Regex: `[a-z]+\.example:\d+`},
	}...)
	rule.Name, rule.Invert = oneOf(g, "Host", "host", ":authority"), g.percent(25)
	return rule
}

var (
	requestMethods = []string{"GET", "GET", "GET", "POST", "POST", "PUT", "DELETE", "get", "Post", "pUT"}
	requestHosts   = []string{
		"admin.example", "admin.example", "ADMIN.Example", "admin.example.", "admin.example:8080", "Admin.example.:8080", "admin.example:9090",
		"www.example", "admin.example.org", "mesh",
	}
	headerValues = []string{"admin", "admin", "Admin", "guest", "root", "guest, admin", "root, guest", "müller", "MÜLLER", "guest, müller", "m\xfcller"}
)

// pathSpellings lists other ways to write one character of a path.
var pathSpellings = []struct{ name, old, replacement string }{
	{"escaped letter", "a", "%61"},
	{"double slash", "/", "//"},
	{"dot segment", "/", "/./"},
	{"parent segment", "/", "/pub/../"},
	{"parent of the root", "/", "/../"},
	{"escaped parent segment", "/", "/pub/%2e%2E/"},
	{"backslash", "/", `/pub\..\`},
	{"escaped slash", "/", "/%2F"},
	{"parameter", "/", "/;v=1/"},
	{"parent behind escaped slashes", "/", "/pub%2F..%2f"},
	{"parent behind escaped backslashes", "/", "/pub%5C..%5c"},
}

func (g *intentionGenerator) request(planes []string) *intentionCase {
	c := &intentionCase{from: meshCaller{meshService: g.service()}, to: oneOf(g, meshDestinations...), method: oneOf(g, requestMethods...), host: oneOf(g, requestHosts...)}
	if victim := g.service(); c.from.peer != "" && victim.peer != c.from.peer && g.percent(20) {
		c.from.forgery, c.from.victim = oneOf(g, secondURI, uriAsDNSName, xfccInDNSName, xfccInSubject, gatewayURI, foreignURI), victim
		if c.from.forgery == gatewayURI {
			c.posesAs = &victim
		}
	} else if g.percent(10) {
		c.posesAs = &victim
	}
	switch {
	case g.percent(15) || c.from.forgery != "":
		c.route = oneOf(g, directly, internalName, exportedName)
	case c.from.peer != "":
		c.route = exportedName
	default:
		c.route = oneOf(g, directly, directly, internalName)
	}
	if gateway := g.IntN(2); c.route != directly { // a seed gives the same requests with and without Envoy
		c.gateway = planes[gateway%len(planes)]
	}
	g.spell(c)
	values := headerValues
	if !*repeatHeaders { // such an Envoy also matches characters instead of bytes
		values = slices.DeleteFunc(slices.Clone(values), func(value string) bool { return latin1(value) != value })
	}
	for range oneOf(g, 0, 1, 1, 2, 2, 3) {
		c.headers = append(c.headers, meshHeader{oneOf(g, "X-Role", "x-role", "x-role", "x_user", "x_role", "x-user"), oneOf(g, values...)})
	}
	if !*repeatHeaders {
		slices.SortStableFunc(c.headers, func(a, b meshHeader) int { return strings.Compare(strings.ToLower(a.name), strings.ToLower(b.name)) })
		c.headers = slices.CompactFunc(c.headers, func(a, b meshHeader) bool { return strings.EqualFold(a.name, b.name) })
	}
	if g.percent(75) {
		c.token = oneOf(g, append(jwtSamples[:2:2], jwtSamples...)...)
	}
	return c
}

const finalParameter = "final parameter"

// spell chooses the path of a request, and how it is written.
func (g *intentionGenerator) spell(c *intentionCase) {
	c.path, c.spelling = oneOf(g, g.paths...), "plain"
	if s := oneOf(g, pathSpellings...); g.percent(50) {
		var places []int
		for i := range len(c.path) {
			if c.path[i:i+1] == s.old {
				places = append(places, i)
			}
		}
		if len(places) > 0 {
			at := oneOf(g, places...)
			c.path, c.spelling = c.path[:at]+s.replacement+c.path[at+1:], s.name
		}
	}
	if c.spelling == "plain" && g.percent(25) {
		c.path, c.spelling = c.path+";v=1", finalParameter
	}
	if g.percent(15) {
		c.path += oneOf(g, "?next=/admin", "?a=/../b//c%2F.json")
	}
}
