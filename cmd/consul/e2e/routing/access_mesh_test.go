package routing

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

// accessMesh is one server with the services of the access check, and one data plane's callers.
type accessMesh struct {
	meshtest.Proxies
	t        *testing.T
	plane    plane
	ports    map[string]int    // by entry point
	services map[string]string // by the application's address
}

const jwtProvider, jwtKey = "login", "a key of at least thirty-two bytes"

func validJWT() string {
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"alg":"HS256"}`)) + "." + encode(fmt.Appendf(nil, `{"iss":%q,"exp":4000000000}`, jwtProvider))
	mac := hmac.New(sha256.New, []byte(jwtKey))
	mac.Write([]byte(text))
	return text + "." + encode(mac.Sum(nil))
}

func startAccessMesh(t *testing.T, p plane) *accessMesh {
	agent := agenttest.StartServer(t, agenttest.Options{Name: "s1", GRPC: true, Args: []string{"-hcl", agentConfig}})
	m := &accessMesh{meshtest.Proxies{Agent: agent}, t, p, map[string]int{}, map[string]string{}}
	for _, at := range []string{declared, ingress, apiGateway, terminating} {
		m.ports[at] = agenttest.FreePort(t)
	}
	m.writeEntries()
	for _, service := range []string{spare, other, admin, lookalike} {
		port := meshtest.Serve(t, serveHTTP)
		m.services[meshtest.At(port)] = service
		m.RegisterWithSidecar(t, service, port)
		m.start("-sidecar-for", service)
	}
	m.RegisterWithSidecar(t, intruder, agenttest.FreePort(t), api.Upstream{DestinationName: shop, LocalBindPort: m.ports[declared]})
	m.start("-sidecar-for", intruder)
	for kind, port := range map[string]int{"api": agenttest.FreePort(t), "ingress": agenttest.FreePort(t), "terminating": m.ports[terminating]} {
		m.start("-gateway", kind, "-register", "-service", kind+"-gateway", "-address", meshtest.At(port))
	}
	return m
}

func (m *accessMesh) start(args ...string) {
	if m.plane.name == meshtest.Envoy { // see mesh.startProxy
		args = append(args, "-ignore-envoy-compatibility")
	}
	m.Start(m.t, m.plane.name, args...)
}

func (m *accessMesh) writeEntries() {
	intention := func(from, to string, action api.IntentionAction) api.ConfigEntry {
		return &api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: to, Sources: []*api.SourceIntention{{Name: from, Action: action}}}
	}
	rule := func(service string, jwt *api.JWTFilter) api.HTTPRouteRule {
		return api.HTTPRouteRule{
			Matches:  []api.HTTPMatch{{Path: api.HTTPPathMatch{Match: api.HTTPPathMatchPrefix, Value: "/" + service}}},
			Services: []api.HTTPService{{Name: service}}, Filters: api.HTTPFilters{JWT: jwt},
		}
	}
	required := &api.JWTFilter{Providers: []*api.APIGatewayJWTProvider{{Name: jwtProvider}}}
	keys := fmt.Appendf(nil, `{"keys":[{"kty":"oct","alg":"HS256","k":%q}]}`, base64.RawURLEncoding.EncodeToString([]byte(jwtKey)))
	m.Agent.WriteConfig(m.t,
		&api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, Config: map[string]any{
			"protocol": "http", "envoy_stats_config_json": `{"use_all_default_tags": false}`,
		}},
		intention("*", "*", api.IntentionActionDeny),
		intention("*", spare, api.IntentionActionAllow), intention("*", other, api.IntentionActionAllow),
		intention(apiGateway, admin, api.IntentionActionAllow), intention(apiGateway, lookalike, api.IntentionActionAllow),
		withSubset(admin), failOver(other),
		&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: alias, Redirect: &api.ServiceResolverRedirect{Service: shop}},
		&api.JWTProviderConfigEntry{
			Kind: api.JWTProvider, Name: jwtProvider, Issuer: jwtProvider,
			JSONWebKeySet: &api.JSONWebKeySet{Local: &api.LocalJWKS{JWKS: base64.StdEncoding.EncodeToString(keys)}},
		},
		&api.IngressGatewayConfigEntry{Kind: api.IngressGateway, Name: ingress, Listeners: []api.IngressListener{
			{Port: m.ports[ingress], Protocol: "http", Services: []api.IngressService{{Name: shop, Hosts: []string{"*"}}}},
		}},
		&api.APIGatewayConfigEntry{Kind: api.APIGateway, Name: apiGateway, Listeners: []api.APIGatewayListener{{Name: "l", Port: m.ports[apiGateway], Protocol: "http"}}},
		&api.HTTPRouteConfigEntry{
			Kind: api.HTTPRoute, Name: "site", Parents: []api.ResourceReference{{Kind: api.APIGateway, Name: apiGateway}},
			Rules: []api.HTTPRouteRule{rule(shop, nil), rule(alias, nil), rule(admin, required), rule(lookalike, required)},
		})
}

// link adds legacy to the terminating gateway, or removes it.
func (m *accessMesh) link(linked bool) {
	entry := &api.TerminatingGatewayConfigEntry{Kind: api.TerminatingGateway, Name: terminating}
	if linked {
		entry.Services = []api.LinkedService{{Name: legacy}}
	}
	m.Agent.WriteConfig(m.t, entry)
}
