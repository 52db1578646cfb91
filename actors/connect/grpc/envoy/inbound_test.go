package envoy

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestPublicListener(t *testing.T) {
	for name, c := range map[string]struct {
		change    func(snap *proxy.Snapshot)
		want, not string // parts of the listener
		problem   string
	}{
		"permissive mutual TLS": {
			change: func(snap *proxy.Snapshot) {
				snap.Service.Proxy.Mode, snap.Service.Proxy.MutualTLSMode, snap.Service.Proxy.LocalServicePort = "transparent", "permissive", 8080
			},
			want: `{"filterChainMatch":{"destinationPort":8080},"filters":[{"name":"envoy.filters.network.tcp_proxy","typedConfig":{"@type":"type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy","statPrefix":"permissive_public_listener","cluster":"local_app"}}]}`,
		},
		"no such mode without transparent proxy": {
			change: func(snap *proxy.Snapshot) {
				snap.Service.Proxy.MutualTLSMode, snap.Service.Proxy.LocalServicePort = "permissive", 8080
			},
			not: "permissive",
		},
		"a text that is no UTF-8": {
			change: func(snap *proxy.Snapshot) {
				snap.Service.Proxy.AccessLogs = wire.AccessLogsConfig{Enabled: true, TextFormat: "a\xff"}
			},
			want: `"accessLog":[{"name":"ConsulListenerLog"`,
		},
		"an unknown balance": {
			change: func(snap *proxy.Snapshot) {
				snap.Service.Proxy.Config = map[string]any{"balance_inbound_connections": "fair"}
			},
			problem: `balance_inbound_connections: unknown value "fair"`, not: "connectionBalanceConfig", want: "local_app",
		},
		"a local cluster with another name": {
			change: func(snap *proxy.Snapshot) {
				snap.Service.Proxy.Config = map[string]any{"envoy_local_cluster_json": `{"@type": "type.googleapis.com/envoy.config.cluster.v3.Cluster", "name": "mine"}`}
			},
			want: `"cluster":"mine"`,
		},
		"a local cluster that cannot be read": {
			change: func(snap *proxy.Snapshot) {
				snap.Service.Proxy.Config = map[string]any{"envoy_local_cluster_json": `{}`}
			},
			want:    `"cluster":"local_app"`,
			problem: "envoy_local_cluster_json: ",
		},
		"tracing that cannot be read": {
			change: func(snap *proxy.Snapshot) {
				snap.Service.Proxy.Config = map[string]any{"protocol": "http", "envoy_listener_tracing_json": `{`}
			},
			want: `"tracing":{"randomSampling":{}}`, problem: "envoy_listener_tracing_json: ",
		},
		"a limit for connections with HTTP": {
			change: func(snap *proxy.Snapshot) {
				snap.Service.Proxy.Config = map[string]any{"protocol": "http", "max_inbound_connections": 7}
			},
			want: `"maxConnections":"7"}},{"name":"envoy.filters.network.http_connection_manager"`,
		},
	} {
		snap := sidecarOf()
		c.change(snap)
		built, err := new(Builder).Build(snap)
		if (err != nil) != (c.problem != "") || err != nil && !strings.Contains(err.Error(), c.problem) {
			t.Errorf("%s: the error is %v, want %q", name, err, c.problem)
		}
		got := plain(t, built.Of[Listener][public])
		if !strings.Contains(got, c.want) || c.not != "" && strings.Contains(got, c.not) {
			t.Errorf("%s:\n got %s\nwant %s, and not %s", name, got, c.want, c.not)
		}
	}
}

func TestLocalHostNameIsReportedOnlyIfUsed(t *testing.T) {
	const cluster = `{"@type": "type.googleapis.com/envoy.config.cluster.v3.Cluster", "name": "local_app"}`
	listenerTo := func(cluster string) string {
		return `{"@type": "type.googleapis.com/envoy.config.listener.v3.Listener", "name": "mine", "filter_chains": [{"filters": [{"name": "f", "typed_config": {
			"@type": "type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy", "stat_prefix": "s", "cluster": "` + cluster + `"}}]}]}`
	}
	for name, tt := range map[string]struct {
		cluster, listener string
		exposedPort       int
		reported          bool
	}{
		"no override":                          {reported: true},
		"custom cluster":                       {cluster: cluster},
		"invalid custom cluster":               {cluster: "{}", reported: true},
		"custom cluster, its port exposed":     {cluster: cluster, exposedPort: 8080},
		"custom cluster, another port exposed": {cluster: cluster, exposedPort: 8081, reported: true},
		"custom listener to a static cluster":  {listener: listenerTo("static")},
		"custom listener to the local cluster": {listener: listenerTo(localApp), reported: true},
		"custom listener and an exposed path":  {listener: listenerTo("static"), exposedPort: 8080, reported: true},
	} {
		snap := sidecarOf()
		p := &snap.Service.Proxy
		p.LocalServiceAddress, p.LocalServicePort = "localhost", 8080
		p.Config = map[string]any{"envoy_local_cluster_json": tt.cluster, "envoy_public_listener_json": tt.listener}
		if tt.exposedPort != 0 {
			p.Expose.Paths = []wire.ExposePath{{Path: "/health", ListenerPort: 21500, LocalPathPort: tt.exposedPort}}
		}
		_, err := new(Builder).Build(snap)
		if (err != nil) != tt.reported || err != nil && !strings.Contains(err.Error(), `not "localhost"`) {
			t.Errorf("%s: got %v, want a report: %t", name, err, tt.reported)
		}
	}
}

func TestOwnPublicListener(t *testing.T) {
	const manager = `{"name": "m", "typed_config": {"@type": "type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager", "stat_prefix": "mine"}}`
	own := func(chains, protocol string) *proxy.Snapshot {
		snap := sidecarOf()
		snap.Inbound[0].Intentions.List = []*wire.Intention{withPermissions(from("a", ""), path("/", api.IntentionActionDeny))}
		snap.Service.Proxy.Config = map[string]any{"protocol": protocol, "envoy_public_listener_json": `{"@type": "type.googleapis.com/envoy.config.listener.v3.Listener", "name": "mine", ` + chains + `}`}
		return snap
	}
	for name, c := range map[string]struct {
		chains, protocol, want string
	}{
		"requests":                {`"filter_chains": [{"filters": [` + manager + `]}]`, "http", `"httpFilters":[{"name":"envoy.filters.http.rbac"`},
		"a chain for the rest":    {`"default_filter_chain": {"filters": [` + manager + `]}`, "http", `"httpFilters":[{"name":"envoy.filters.http.rbac"`},
		"HTTP without its filter": {`"filter_chains": [{}]`, "http", `"filters":[{"name":"envoy.filters.network.rbac"`},
		"tcp":                     {`"filter_chains": [{"filters": [` + manager + `]}]`, "tcp", `"filters":[{"name":"envoy.filters.network.rbac"`},
	} {
		built, err := new(Builder).Build(own(c.chains, c.protocol))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if got := plain(t, built.Of[Listener]["mine"]); !strings.Contains(got, c.want) || !strings.Contains(got, `"requireClientCertificate":true`) {
			t.Errorf("%s:\n got %s\nwant %s and TLS in it", name, got, c.want)
		}
	}
	built, err := new(Builder).Build(own("x", "tcp"))
	if err == nil || len(built.Of[Listener]) != 1 || !strings.Contains(plain(t, built.Of[Listener][public]), closed) || built.Of[Cluster][localApp] == nil {
		t.Errorf("a listener that cannot be read: %v, %v; want an error, a closed listener, and the other resources", err, built.Of[Listener])
	}
}

func TestRemoteKeys(t *testing.T) {
	snap := httpSidecar()
	snap.Inbound[0].Intentions.List = []*wire.Intention{withToken(from("a", api.IntentionActionAllow))}
	snap.Tokens.Providers = map[string]*api.JWTProviderConfigEntry{"okta": {Name: "okta", Issuer: "i", JSONWebKeySet: &api.JSONWebKeySet{Remote: &api.RemoteJWKS{
		URI: "https://keys.example/x", RequestTimeoutMs: 500, RetryPolicy: &api.JWKSRetryPolicy{NumRetries: 2},
		JWKSCluster: &api.JWKSCluster{DiscoveryType: api.DiscoveryTypeStrictDNS, TLSCertificates: &api.JWKSTLSCertificate{TrustedCA: &api.JWKSTLSCertTrustedCA{InlineBytes: []byte("a")}}},
	}}}, "other": {Name: "other"}}
	built, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := plain(t, built.Of[Listener][public]), `"remoteJwks":{"httpUri":{"uri":"https://keys.example/x","cluster":"jwks_cluster_okta","timeout":"0.500s"},"asyncFetch":{"fastListener":true},"retryPolicy":{"numRetries":2}}`; !strings.Contains(got, want) {
		t.Errorf("the listener is %s, want %s in it", got, want)
	}
	got := plain(t, built.Of[Cluster]["jwks_cluster_okta"])
	for _, want := range []string{`{"address":"keys.example","portValue":443}`, `"trustedCa":{"inlineBytes":"YQ=="}`, `"sni":"keys.example"`} {
		if !strings.Contains(got, want) {
			t.Errorf("the cluster is %s, want %s in it", got, want)
		}
	}
}

// TestInboundIsCached checks when a new snapshot rebuilds the public listener.
func TestInboundIsCached(t *testing.T) {
	snap := httpSidecar()
	snap.Service.Proxy.Config["balance_inbound_connections"] = "fair"
	b := new(Builder)
	make := func(snap *proxy.Snapshot) *Resource {
		t.Helper()
		built, err := b.Build(snap)
		if err == nil || strings.Count(err.Error(), "balance_inbound_connections") != 1 {
			t.Errorf("the error is %v, want that about the balance each time", err)
		}
		return built.Of[Listener][public]
	}
	first := make(snap)
	newer := *snap
	newer.Inbound = []*proxy.Inbound{{Service: "web", Leaf: &wire.IssuedCert{CertPEM: "new"}, Intentions: snap.Inbound[0].Intentions}}
	if make(&newer) != first {
		t.Error("another certificate makes another listener")
	}
	newer.Inbound = []*proxy.Inbound{{Service: "web", Leaf: &wire.IssuedCert{}, Intentions: &proxy.Intentions{List: []*wire.Intention{from("a", api.IntentionActionDeny)}}}}
	if got := make(&newer); !strings.Contains(plain(t, got), "/svc/a$") {
		t.Error("another intention makes no other listener")
	}
	newer.Mesh = &api.MeshConfigEntry{HTTP: &api.MeshHTTPConfig{SanitizeXForwardedClientCert: true}}
	if got := make(&newer); strings.Contains(plain(t, got), "x-forwarded-client-cert") {
		t.Error("another entry of the mesh makes no other listener")
	}
}
