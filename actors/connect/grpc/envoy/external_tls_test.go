package envoy

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestLinkedInstancesAreVerifiedByAddress(t *testing.T) {
	snap := gatewayOf(wire.ServiceKindTerminatingGateway, map[string]any{"envoy_dns_discovery_type": "STRICT_DNS"})
	link := &wire.GatewayService{CAFile: "/ca"}
	hosts := outsider("hosts", &wire.GatewayService{CAFile: "/ca", ServiceKind: wire.GatewayServiceDestination}, "tcp")
	hosts.Behind.Settings.Destination = api.DestinationConfig{Addresses: []string{"a.example.com"}, Port: 443}
	snap.Inbound = []*proxy.Inbound{
		outsider("ips", link, "tcp", instanceOf("ips", "dc1", "10.0.0.8", 80, "passing"), instanceOf("ips", "dc1", "10.0.0.9", 80, "critical")),
		outsider("names", link, "tcp", instanceOf("names", "dc1", "A.example.com.", 80, "passing"), instanceOf("names", "dc1", "b.example.com", 80, "passing")),
		outsider("none", link, "tcp"),
		hosts,
	}
	built, err := new(Builder).Build(snap)
	if err != nil || len(built.Of[Endpoint]) > 0 {
		t.Fatal(err, built.Of[Endpoint])
	}
	expect(t, built, Cluster, map[string][]string{
		"ips.default.dc1.internal.td": {
			`"type":"STATIC"`, `{"sanType":"IP_ADDRESS","matcher":{"exact":"10.0.0.8"}}`, `{"sanType":"IP_ADDRESS","matcher":{"exact":"10.0.0.9"}}`,
			`"match":{"host":"10.0.0.9"}`, `"healthStatus":"UNHEALTHY","metadata":{"filterMetadata":{"envoy.transport_socket_match":{"host":"10.0.0.9"}}}`,
		},
		"none.default.dc1.internal.td":                            {`"type":"STATIC"`},
		"names.default.dc1.internal.td":                           {`{"sanType":"DNS","matcher":{"exact":"a.example.com"}}`, `"sni":"a.example.com"`, `"sni":"b.example.com"`},
		"destination.a-example-com.hosts.default.dc1.internal.td": {`{"sanType":"DNS","matcher":{"exact":"a.example.com"}}`},
	})
}

func TestStoredSNIWithoutCAFileIsRefused(t *testing.T) {
	snap := gatewayOf(wire.ServiceKindTerminatingGateway, nil)
	snap.Inbound = []*proxy.Inbound{outsider("db", &wire.GatewayService{SNI: "db.example.com"}, "tcp"), outsider("plain", &wire.GatewayService{}, "tcp")}
	built, err := new(Builder).Build(snap)
	if refused := proxy.Refusals(err); len(refused) != 1 || !strings.Contains(refused[0], "SNI without CAFile") {
		t.Errorf("the error is %v", err)
	}
	expect(t, built, Listener, map[string][]string{"default:10.0.0.5:8443": {
		`{"filterChainMatch":{"serverNames":["db.default.dc1.internal.td"]}}`, `"serverNames":["plain.default.dc1.internal.td"]},"filters":[`,
	}})
}

func TestKeyServerIsVerified(t *testing.T) {
	const system, name = `"trustedCa":{"inlineString":"system"}`, `{"sanType":"DNS","matcher":{"exact":"keys.example"}}`
	for about, c := range map[string]struct {
		uri, roots   string
		certificates *api.JWKSTLSCertificate
		want         []string // nil: there is no cluster
	}{
		"public server":        {"https://Keys.example/x", "system", nil, []string{system, name}},
		"IP address":           {"https://[fd00:0::1]:8443/x", "system", nil, []string{system, `{"sanType":"IP_ADDRESS","matcher":{"exact":"fd00::1"}}`}},
		"certificate provider": {"https://keys.example/x", "system", &api.JWKSTLSCertificate{CaCertificateProviderInstance: &api.JWKSTLSCertProviderInstance{}}, []string{system, name}},
		"private server":       {"https://keys.example/x", "", &api.JWKSTLSCertificate{TrustedCA: &api.JWKSTLSCertTrustedCA{Filename: "/ca"}}, []string{`{"filename":"/ca"}`, name}},
		"plain HTTP":           {"http://127.0.0.1:4646/x", "", nil, []string{`"portValue":4646`}},
		"no roots":             {"https://keys.example/x", "", nil, nil},
	} {
		t.Run(about, func(t *testing.T) {
			snap := httpSidecar()
			snap.Inbound[0].Intentions.List = []*wire.Intention{withToken(from("a", api.IntentionActionAllow))}
			snap.Tokens.Providers = map[string]*api.JWTProviderConfigEntry{"okta": {Name: "okta", JSONWebKeySet: &api.JSONWebKeySet{
				Remote: &api.RemoteJWKS{URI: c.uri, JWKSCluster: &api.JWKSCluster{TLSCertificates: c.certificates}},
			}}}
			built, err := (&Builder{SystemRoots: func() string { return c.roots }}).Build(snap)
			if missing := built.Of[Cluster]["jwks_cluster_okta"] == nil; missing != (c.want == nil) || missing != (err != nil) || built.Partial {
				t.Fatalf("no cluster: %v, partial: %v, error: %v", missing, built.Partial, err)
			}
			if c.want != nil {
				expect(t, built, Cluster, map[string][]string{"jwks_cluster_okta": c.want, localApp: nil})
			}
		})
	}
}
