package envoy

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func inboundLua(script string, required bool) wire.EnvoyExtension {
	return wire.EnvoyExtension{Name: api.BuiltinLuaExtension, Required: required, Arguments: map[string]any{"Listener": "inbound", "Script": script}}
}

// fallbacksOf rejects a listener until it is withdrawn. It returns which of the marks each version contains.
func fallbacksOf(t *testing.T, b *Builder, snap *proxy.Snapshot, name string, marks ...string) string {
	t.Helper()
	var versions []string
	built, _ := b.Build(snap)
	for r := built.Of[Listener][name]; r != nil && len(versions) < 10; r = built.Of[Listener][name] {
		var found []string
		for _, mark := range marks {
			if strings.Contains(plain(t, r), mark) {
				found = append(found, mark)
			}
		}
		versions = append(versions, strings.Join(found, " "))
		if b.Rejected(Listener, name, "an older version", "other") || !b.Rejected(Listener, name, r.Version, "syntax error") {
			t.Fatalf("after %q, the wrong rejection counts", versions)
		}
		first, _ := b.Build(snap)
		var err error
		if built, err = b.Build(snap); err == nil || !strings.Contains(err.Error(), "syntax error") {
			t.Errorf("after %q, the problem is %v", versions, err)
		}
		if a, b := first.Of[Listener][name], built.Of[Listener][name]; a != nil && (b == nil || !sameVersion(a, b)) {
			t.Errorf("after %q, the fallback changes without a rejection", versions)
		}
	}
	if len(built.Pending) > 0 {
		t.Errorf("Envoy keeps the listeners %v", built.Pending)
	}
	return strings.Join(versions, ", ")
}

func TestRejectedPublicListener(t *testing.T) {
	authz := func(advisory bool) wire.EnvoyExtension {
		return wire.EnvoyExtension{Name: api.BuiltinExtAuthzExtension, Arguments: map[string]any{
			"Config": map[string]any{"FailureModeAllow": advisory, "GrpcService": map[string]any{"Target": map[string]any{"URI": "127.0.0.1:1"}}},
		}}
	}
	for want, extensions := range map[string][]wire.EnvoyExtension{
		"rbac, refusal":                                                      {},
		"rbac needed, refusal":                                               {inboundLua("needed", true)},
		"rbac typo, rbac ignored, refusal":                                   {inboundLua("typo", false)},
		"rbac typo needed, rbac needed ignored, refusal":                     {inboundLua("typo", false), inboundLua("needed", true)},
		"rbac typo ext_authz, rbac ext_authz ignored, rbac ignored, refusal": {inboundLua("typo", false), authz(true)},
		"rbac typo ext_authz, rbac ext_authz ignored, refusal":               {inboundLua("typo", false), authz(false)},
	} {
		b, snap := new(Builder), httpSidecar(upstreamTo("db", 9191))
		snap.Service.Proxy.EnvoyExtensions = extensions
		if got := fallbacksOf(t, b, snap, public, "rbac", "typo", "needed", "ext_authz", "ignored", "refusal"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		snap = httpSidecar(upstreamTo("db", 9191))
		snap.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{inboundLua("corrected", true)}
		built, err := b.Build(snap)
		if err != nil || !strings.Contains(plain(t, built.Of[Listener][public]), "corrected") {
			t.Errorf("%s: the corrected listener is not sent: %v", want, err)
		}
		if b.Rejected(Listener, toDB, built.Of[Listener][toDB].Version, "syntax error") {
			t.Errorf("%s: an upstream's listener is replaced", want)
		}
	}
}

func TestRejectedListenerIsRetriedWithOtherClusters(t *testing.T) {
	b := new(Builder)
	fallbacksOf(t, b, httpSidecar(), public)
	if built, err := b.Build(httpSidecar(upstreamTo("db", 9191))); err != nil || built.Of[Listener][public] == nil {
		t.Errorf("the listener is not sent again: %v", err)
	}
}

// settle plays an Envoy that rejects a resource if it contains "typo", and otherwise if it is a dry run. It returns the first version
// that Envoy accepts, or "", and the problems.
func settle(t *testing.T, b *Builder, snap *proxy.Snapshot, kind Kind, name string) (accepted, problems string) {
	t.Helper()
	for sent := ""; ; {
		built, err := b.Build(snap)
		r, problems := built.Of[kind][name], fmt.Sprint(err)
		if r == nil || r.Version == sent {
			t.Fatalf("there is no new version to send: %s", problems)
		}
		sent = r.Version
		text, reason := plain(t, r), ""
		if mark := regexp.MustCompile(`"(` + dryRunPrefix + `[-\w]+)"`).FindStringSubmatch(text); strings.Contains(text, "typo") {
			reason = "invalid value in " + strings.ReplaceAll(text, "typo", "") // like some of Envoy's errors, it quotes the resource
		} else if mark != nil {
			reason = "Duplicate entry of domain " + mark[1]
		}
		if reason == "" {
			return text, problems
		}
		if !b.Rejected(kind, name, r.Version, reason) {
			return "", problems
		}
	}
}

func withHeader(u *proxy.Upstream, value string) {
	to := &api.ServiceRouteDestination{RequestHeaders: &api.HTTPHeaderModifiers{Set: map[string]string{"x": value}}}
	route := &wire.DiscoveryRoute{Definition: &api.ServiceRoute{Destination: to}, NextNode: u.Chain.StartNode}
	u.Chain.Nodes["router:"+u.ID] = &wire.DiscoveryNode{Type: "router", Routes: []*wire.DiscoveryRoute{route, {Definition: &api.ServiceRoute{}, NextNode: route.NextNode}}}
	u.Chain.StartNode, u.Chain.Protocol, u.Chain.Default = "router:"+u.ID, "http", false
}

func TestRejectedRoutesOfGateway(t *testing.T) {
	services := []string{"a", "b", "c", "d", "e"}
	for set := range 1 << len(services) {
		route := &api.HTTPRouteConfigEntry{Name: "r"}
		snap := apiOf(api.APIGatewayListener{Name: "l", Port: 80, Protocol: "http"}, route)
		snap.Upstreams = nil
		for i, name := range services {
			match := []api.HTTPMatch{{Path: api.HTTPPathMatch{Match: api.HTTPPathMatchPrefix, Value: "/" + name}}}
			route.Rules = append(route.Rules, api.HTTPRouteRule{Matches: match, Services: []api.HTTPService{{Name: name}}})
			snap.Upstreams = append(snap.Upstreams, upstreamTo(name, 0))
			withHeader(snap.Upstreams[i], []string{"/fine", "/typo"}[set>>i&1])
		}
		accepted, problems := settle(t, new(Builder), snap, Route, "80")
		for i, name := range services {
			refuses := strings.Contains(accepted, `{"prefix":"/`+name+`"},"directResponse":{"status":503`)
			forwards := strings.Contains(accepted, `"cluster":"`+name+".")
			if guilty := set>>i&1 == 1; refuses != guilty || forwards == guilty || strings.Contains(problems, `the service "`+name+`"`) != guilty {
				t.Fatalf("set %05b, service %s: Envoy has %s, and the problems are %.300s", set, name, accepted, problems)
			}
		}
	}
}

func TestRejectedRoutesWithoutCulprit(t *testing.T) {
	rule := api.HTTPRouteRule{Matches: []api.HTTPMatch{{Path: api.HTTPPathMatch{Match: api.HTTPPathMatchPrefix, Value: "/typo"}}}, Services: []api.HTTPService{{Name: "a"}}}
	route, listener := &api.HTTPRouteConfigEntry{Name: "r", Rules: []api.HTTPRouteRule{rule}}, api.APIGatewayListener{Name: "l", Port: 80, Protocol: "http"}
	if accepted, problems := settle(t, new(Builder), apiOf(listener, route), Route, "80"); accepted != "" || problems != "<nil>" {
		t.Errorf("an open port must keep its previous routes, but has %s: %s", accepted, problems)
	}
	route.Rules = append(route.Rules, api.HTTPRouteRule{Filters: api.HTTPFilters{JWT: &api.JWTFilter{}}, Services: rule.Services})
	if accepted, _ := settle(t, new(Builder), apiOf(listener, route), Route, "80"); !strings.Contains(accepted, `{"prefix":"/"},"directResponse":{"status":503`) {
		t.Errorf("a restricted port must refuse all requests, but has %s", accepted)
	}
}

func TestRejectedRoutesOfUpstream(t *testing.T) {
	b, snap := new(Builder), httpSidecar(upstreamTo("db", 9191))
	withHeader(snap.Upstreams[0], "/typo")
	if accepted, problems := settle(t, b, snap, Route, "db"); !strings.Contains(accepted, `"status":503`) || !strings.Contains(problems, `the service "db"`) {
		t.Errorf("Envoy has %s, and the problems are %s", accepted, problems)
	}
	snap = httpSidecar(upstreamTo("db", 9191))
	withHeader(snap.Upstreams[0], "/corrected")
	if accepted, problems := settle(t, b, snap, Route, "db"); !strings.Contains(accepted, "/corrected") || problems != "<nil>" {
		t.Errorf("after the correction, Envoy has %s, and the problems are %s", accepted, problems)
	}
}

func TestRejectedTerminatingListener(t *testing.T) {
	snap := gatewayOf(wire.ServiceKindTerminatingGateway, nil)
	snap.Tokens.Providers = map[string]*api.JWTProviderConfigEntry{}
	for name, file := range map[string]string{"broken": "/typo", "guarded": "/keys"} {
		snap.Tokens.Providers[name] = &api.JWTProviderConfigEntry{Name: name, JSONWebKeySet: &api.JSONWebKeySet{Local: &api.LocalJWKS{Filename: file}}}
		in := outsider(name, &wire.GatewayService{}, "http")
		in.Intentions.List = []*wire.Intention{{
			SourceName: "web", DestinationName: name, Action: "allow", JWT: &api.IntentionJWTRequirement{Providers: []*api.IntentionJWTProvider{{Name: name}}},
		}}
		snap.Inbound = append(snap.Inbound, in)
	}
	b, name := new(Builder), "default:10.0.0.5:8443"
	accepted, problems := settle(t, b, snap, Listener, name)
	if !strings.Contains(accepted, `["broken.default.dc1.internal.td"]}}`) || !strings.Contains(accepted, "upstream.guarded") || !strings.HasPrefix(problems, `the service "broken.`) {
		t.Errorf("Envoy has %s, and the problems are %.300s", accepted, problems)
	}
	if needs := b.offered.Of[Listener][name].Needs; len(needs) != 1 {
		t.Errorf("the listener needs the routes %q", needs)
	}
	b.Retry()
	if again, same := settle(t, b, snap, Listener, name); again != accepted || same != problems {
		t.Errorf("a failed retry changes the listener to %s, and the problems to %.300s", again, same)
	}
}

func TestServerNamesAreDistinct(t *testing.T) {
	snap := gatewayOf(wire.ServiceKindTerminatingGateway, nil)
	for _, name := range []string{"DB", "a*b", "db"} {
		snap.Inbound = append(snap.Inbound, outsider(name, &wire.GatewayService{}, "tcp"))
	}
	built, err := new(Builder).Build(snap)
	expect(t, built, Cluster, map[string][]string{"DB.default.dc1.internal.td": nil})
	if text := plain(t, built.Of[Listener]["default:10.0.0.5:8443"]); strings.Count(text, "serverNames") != 1 || strings.Count(fmt.Sprint(err), proxy.RefusalMark) != 2 {
		t.Errorf("the listener is %s, and the problems are %v", text, err)
	}
}

func TestAddressesThatEnvoyRejects(t *testing.T) {
	snap := sidecarOf(upstreamTo("cache", 65536), upstreamTo("db", 9191))
	snap.Service.Proxy.LocalServiceAddress = "localhost"
	built, err := new(Builder).Build(snap)
	expect(t, built, Listener, map[string][]string{public: nil, toDB: nil})
	if app := plain(t, built.Of[Cluster][localApp]); strings.Contains(app, "localhost") || strings.Count(fmt.Sprint(err), proxy.RefusalMark) != 2 {
		t.Errorf("the local cluster is %s, and the problems are %v", app, err)
	}
}

// A failed retry must not change the listener, even if the reason differs.
func TestRetryKeepsServingFallback(t *testing.T) {
	b, snap := new(Builder), httpSidecar()
	snap.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{inboundLua("typo", false)}
	serving, _ := settle(t, b, snap, Listener, public)
	b.Retry()
	built, _ := b.Build(snap)
	if r := built.Of[Listener][public]; !strings.Contains(plain(t, r), "typo") || !b.Rejected(Listener, public, r.Version, "another reason") {
		t.Fatal("the configured listener is not retried")
	}
	built, _ = b.Build(snap)
	if got := plain(t, built.Of[Listener][public]); got != serving {
		t.Errorf("the fallback has changed from %s to %s", serving, got)
	}
	b.Retry()
	if _, err := b.Build(snap); err != nil || b.HasRejections() {
		t.Errorf("an accepted listener still counts as rejected: %v", err)
	}
}
