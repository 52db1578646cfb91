package envoy

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// plain returns a resource as JSON without spaces.
func plain(t *testing.T, r *Resource) string {
	t.Helper()
	if r == nil {
		return ""
	}
	m, err := r.Body.UnmarshalNew()
	if err != nil {
		t.Fatal(err)
	}
	text, err := envoytype.Text(m)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(text, " ", "")
}

func httpSidecar(upstreams ...*proxy.Upstream) *proxy.Snapshot {
	snap := sidecarOf(upstreams...)
	snap.Service.Proxy.Config = map[string]any{"protocol": "http"}
	for _, u := range upstreams {
		u.Chain.Protocol = "http"
	}
	return snap
}

const public, toDB, dbCluster = "public_listener:0.0.0.0:20000", "db:127.0.0.1:9191", "db.default.dc1.internal.td"

func TestExtensions(t *testing.T) {
	type args = map[string]any
	for name, c := range map[string]struct {
		extension wire.EnvoyExtension
		tcp       bool
		kind      Kind
		resource  string
		want      string // a part of the resource; "": there is none
	}{
		"lua for requests of the service": {
			extension: wire.EnvoyExtension{Name: api.BuiltinLuaExtension, Arguments: args{"Listener": "inbound", "Script": "x"}}, kind: Listener, resource: public,
			want: `"defaultSourceCode":{"inlineString":"x"}}},{"name":"envoy.filters.http.router"`,
		},
		"lua for requests to upstreams": {
			extension: wire.EnvoyExtension{Name: api.BuiltinLuaExtension, Arguments: args{"Listener": "outbound", "Script": "x"}}, kind: Listener, resource: toDB,
			want: `"defaultSourceCode":{"inlineString":"x"}}},{"name":"envoy.filters.http.router"`,
		},
		"ext-authz for connections, with a service on the machine": {
			extension: wire.EnvoyExtension{Name: api.BuiltinExtAuthzExtension, Arguments: args{"Config": args{"GrpcService": args{"Target": args{"URI": "127.0.0.1:9000", "Timeout": "2s"}}}}}, tcp: true,
			kind: Listener, resource: public,
			want: `"statPrefix":"response","grpcService":{"envoyGrpc":{"clusterName":"local_ext_authz"},"timeout":"2s"},"transportApiVersion":"V3"}},{"name":"envoy.filters.network.tcp_proxy"`,
		},
		"the cluster of that service": {
			extension: wire.EnvoyExtension{Name: api.BuiltinExtAuthzExtension, Arguments: args{"Config": args{"GrpcService": args{"Target": args{"URI": "127.0.0.1:9000", "Timeout": "2s"}}}}},
			kind:      Cluster, resource: localAuthz, want: `"connectTimeout":"2s","loadAssignment":{"clusterName":"local_ext_authz","endpoints":[{"lbEndpoints":[{"endpoint":{"address":{"socketAddress":{"address":"127.0.0.1","portValue":9000}}}}]}]}`,
		},
		"ext-authz with headers": {
			extension: wire.EnvoyExtension{Name: api.BuiltinExtAuthzExtension, Arguments: args{
				"InsertOptions": args{"Location": "First"}, "Config": args{"HttpService": args{
					"Target": args{"Service": args{"Name": "db"}}, "AuthorizationRequest": args{"AllowedHeaders": []any{args{"Prefix": "x-"}, args{"SafeRegex": "y+"}}},
				}},
			}},
			kind: Listener, resource: public,
			want: `"allowedHeaders":{"patterns":[{"prefix":"x-"},{"safeRegex":{"regex":"y+"}}]}}},{"name":"envoy.filters.http.rbac"`,
		},
		"wasm from an upstream": {
			extension: wire.EnvoyExtension{Name: api.BuiltinWasmExtension, Required: true, Arguments: args{"Protocol": "http", "ListenerType": "inbound", "PluginConfig": args{"Configuration": "c", "VmConfig": args{
				"Code": args{"Remote": args{"HttpURI": args{"Service": args{"Name": "db"}, "URI": "http://db/a"}, "SHA256": "s", "RetryPolicy": args{"RetryBackOff": args{"BaseInterval": "1s"}}}},
			}}}},
			kind: Listener, resource: public,
			want: `"vmConfig":{"runtime":"envoy.wasm.runtime.v8","code":{"remote":{"httpUri":{"uri":"http://db/a","cluster":"db.default.dc1.internal.td","timeout":"1s"},"sha256":"s","retryPolicy":{"retryBackOff":{"baseInterval":"1s","maxInterval":"10s"}}}}},"configuration":{"@type":"type.googleapis.com/google.protobuf.StringValue","value":"c"}}}},{"name":"envoy.filters.http.router"`,
		},
		"property-override of the clusters of one upstream": {
			extension: wire.EnvoyExtension{Name: api.BuiltinPropertyOverrideExtension, Arguments: args{"Patches": []any{args{
				"ResourceFilter": args{"ResourceType": "cluster", "TrafficDirection": "outbound", "Services": []any{args{"Name": "db"}}}, "Op": "add", "Path": "/lb_policy", "Value": "RANDOM",
			}}}},
			kind: Cluster, resource: dbCluster, want: `"lbPolicy":"RANDOM"`,
		},
		"a version that does not fit": {
			extension: wire.EnvoyExtension{Name: api.BuiltinExtAuthzExtension, EnvoyVersion: "< 1.30", Arguments: args{"Config": args{"GrpcService": args{"Target": args{"URI": "127.0.0.1:9000"}}}}},
			kind:      Cluster, resource: localAuthz,
		},
	} {
		snap := httpSidecar(upstreamTo("db", 9191))
		if c.tcp {
			snap = sidecarOf(upstreamTo("db", 9191))
		}
		snap.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{c.extension}
		built, err := (&Builder{EnvoyVersion: "1.36.2"}).Build(snap)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if got := plain(t, built.Of[c.kind][c.resource]); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s:\n got %s\nwant %s in it", name, got, c.want)
		}
	}
}

func TestExtensionThatFails(t *testing.T) {
	snap := httpSidecar(upstreamTo("db", 9191))
	without, err := new(Builder).Build(snap)
	if err != nil {
		t.Fatal(err)
	}
	// The first patch can be applied, and the filter of the second one cannot.
	extension := wire.EnvoyExtension{Name: api.BuiltinExtAuthzExtension, Arguments: map[string]any{
		"InsertOptions": map[string]any{"Location": "BeforeFirstMatch", "FilterName": "none"},
		"Config":        map[string]any{"FailureModeAllow": true, "GrpcService": map[string]any{"Target": map[string]any{"URI": "127.0.0.1:9000"}}},
	}}
	for _, required := range []bool{false, true} {
		extension.Required = required
		snap.Service.Proxy.EnvoyExtensions = []wire.EnvoyExtension{extension}
		built, err := new(Builder).Build(snap)
		if err == nil || strings.Contains(err.Error(), proxy.RefusalMark) != required || !strings.Contains(err.Error(), `failed to find insert location "BeforeFirstMatch" for "none"`) {
			t.Errorf("required: %v, the error is %v", required, err)
		}
		if built.Of[Cluster][localAuthz] != nil || built.Of[Listener][toDB].Version != without.Of[Listener][toDB].Version {
			t.Errorf("required: %v, the extension was applied in part", required)
		}
		if got := plain(t, built.Of[Listener][public]); strings.Contains(got, `"cluster":"local_app"`) == required || strings.Contains(got, `"status":503`) != required {
			t.Errorf("required: %v, the public listener is %s", required, got)
		}
	}
}

func withSystemRoots() *Builder { return &Builder{SystemRoots: func() string { return "roots" }} }

func TestLambda(t *testing.T) {
	u := upstreamTo("db", 9191)
	u.Chain.EnvoyExtensions = []api.EnvoyExtension{{Name: api.BuiltinAWSLambdaExtension, Arguments: map[string]any{"ARN": "arn:aws:lambda:eu-west-1:1:function:f"}}}
	built, err := new(Builder).Build(httpSidecar(u))
	if err == nil || strings.Contains(plain(t, built.Of[Cluster][dbCluster]), "amazonaws") {
		t.Errorf("the sidecar calls the function without system CAs: %v", err)
	}
	if built, err = withSystemRoots().Build(httpSidecar(u)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"trustedCa":{"inlineString":"roots"}`, `"matcher":{"exact":"lambda.eu-west-1.amazonaws.com"}`} {
		if got := plain(t, built.Of[Cluster][dbCluster]); !strings.Contains(got, want) {
			t.Errorf("the cluster is %s, want %s in it", got, want)
		}
	}
	if got, want := plain(t, built.Of[Cluster][dbCluster]), `{"address":"lambda.eu-west-1.amazonaws.com","portValue":443}`; !strings.Contains(got, want) {
		t.Errorf("the cluster is %s, want %s in it", got, want)
	}
	if got, want := plain(t, built.Of[Listener][toDB]), `"arn":"arn:aws:lambda:eu-west-1:1:function:f"}},{"name":"envoy.filters.http.router"`; !strings.Contains(got, want) || !strings.Contains(got, `"stripAnyHostPort":true`) {
		t.Errorf("the listener is %s, want %s in it", got, want)
	}
	if built.Of[Endpoint][dbCluster] != nil {
		t.Error("a function has instances")
	}
}

// TestLambdaBehindGateway checks that the gateway invokes the function, and the service's callers do not.
func TestLambdaBehindGateway(t *testing.T) {
	extensions := []api.EnvoyExtension{{Name: api.BuiltinAWSLambdaExtension, Required: true, Arguments: map[string]any{"ARN": "arn:aws:lambda:eu-west-1:1:function:f"}}}
	u := upstreamTo("db", 9191)
	u.Chain.EnvoyExtensions = extensions
	for _, target := range u.Targets {
		target.Instances.Nodes[0].Service.Kind = wire.ServiceKindTerminatingGateway
	}
	built, err := withSystemRoots().Build(httpSidecar(u))
	if err != nil || strings.Contains(plain(t, built.Of[Cluster][dbCluster]), "amazonaws") {
		t.Errorf("the sidecar calls the function: %v", err)
	}

	snap := gatewayOf(wire.ServiceKindTerminatingGateway, nil)
	in := outsider("db", &wire.GatewayService{}, "http", instanceOf("db", "dc1", "10.0.0.2", 80, "passing"))
	in.Behind.Settings.EnvoyExtensions = extensions
	snap.Inbound = []*proxy.Inbound{in, outsider("other", &wire.GatewayService{}, "http", instanceOf("other", "dc1", "10.0.0.3", 80, "passing"))}
	if built, err = withSystemRoots().Build(snap); err != nil {
		t.Fatal(err)
	}
	for kind, all := range built.Of {
		for name, r := range all {
			text := plain(t, r)
			isOurs := strings.HasPrefix(name, "db.")
			switch Kind(kind) {
			case Cluster:
				if strings.Contains(text, "lambda.eu-west-1.amazonaws.com") != isOurs {
					t.Errorf("the cluster %s is %s", name, text)
				}
			case Route:
				if strings.Contains(text, "autoHostRewrite") == isOurs {
					t.Errorf("the route %s is %s", name, text)
				}
			case Listener:
				if strings.Count(text, `"arn"`) != 1 {
					t.Errorf("the listener is %s", text)
				}
			}
		}
	}
}
