package extension_test

import (
	"encoding/json"
	"strings"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
)

func TestCheck(t *testing.T) {
	const remote = `{"Protocol": "http", "ListenerType": "inbound", "PluginConfig": {"VmConfig": {"Code": {"Remote": {"HttpURI": {"Service": {"Name": "files"}, "URI": "http://files/a", "Timeout": "%"}, "SHA256": "x"}}}}}`
	patch := func(path, value string) string {
		return `{"Patches": [{"ResourceFilter": {"ResourceType": "cluster", "TrafficDirection": "outbound"}, "Op": "add", "Path": "` + path + `", "Value": ` + value + `}]}`
	}
	for _, c := range []struct{ name, args, want string }{
		{"builtin/lua", `{"Listener": "inbound", "Script": "x"}`, ""},
		{"builtin/lua", `{"Listener": "in", "Script": "x"}`, `unexpected Listener "in"`},
		{"builtin/lua", `{"Listener": ["inbound", "outbound"], "Script": "x"}`, `error decoding extension arguments`},
		{"builtin/none", `{}`, `name "builtin/none" is not a built-in extension`},
		{"builtin/ext-proc", `{}`, ""}, // from a later Consul release; has no effect
		{"builtin/aws/lambda", `{"ARN": "arn:aws:lambda:eu-west-1:1:function:f", "InvocationMode": "Asynchronous"}`, ""},
		{"builtin/aws/lambda", `{"ARN": "some-arn"}`, ""},
		{"builtin/lua", `{"ProxyType": "api-gateway", "Listener": "outbound", "Script": "x"}`, ""},
		{"builtin/otel-access-logging", `{"Config": {}}`, "Target must be set"},
		{"builtin/otel-access-logging", `{"Config": {"GrpcService": {"Target": {"URI": "localhost:4317"}}, "Body": "100%"}}`, "Body: "},
		{"builtin/otel-access-logging", `{"Config": {"GrpcService": {"Target": {"URI": "localhost:4317"}}, "Attributes": {"a": "%PATH(NOQUERY)%"}}}`, "variable PATH"},
		{"builtin/otel-access-logging", `{"Config": {"GrpcService": {"Target": {"URI": "localhost:4317"}}, "BufferFlushInterval": "0s"}}`, "must be positive"},
		{"builtin/wasm", strings.Replace(remote, "%", "2s", 1), ""},
		{"builtin/wasm", strings.Replace(remote, "%", "soon", 1), `failed to parse HttpURI.Timeout "soon" as a duration`},
		{"builtin/wasm", `{"Protocol": "http", "ListenerType": "inbound"}`, "exactly one of Local or Remote"},
		{"builtin/ext-authz", `{"Config": {"GrpcService": {"Target": {"URI": "127.0.0.1:9000"}}}}`, ""},
		{"builtin/ext-authz", `{"Config": {"http_service": {"target": {"uri": "http://localhost:9000", "timeout": "1s"}}}}`, ""},
		{"builtin/ext-authz", `{"Config": {"GrpcService": {"Target": {"URI": "10.0.0.1:9000"}}}}`, `invalid host for Target.URI "10.0.0.1:9000"`},
		{"builtin/ext-authz", `{"Config": {"GrpcService": {}}}`, "GrpcService.Target must be set"},
		{"builtin/ext-authz", `{"Config": {}}`, "exactly one of GrpcService or HttpService must be set"},
		{"builtin/property-override", patch("/connect_timeout/seconds", "7"), ""},
		{"builtin/property-override", patch("/connect_timeout", `{"seconds": 7}`), ""},
		{"builtin/property-override", patch("/common_lb_config", `{"healthy_panic_threshold": {"value": 3}}`), ""},
		{"builtin/property-override", patch("/lb_policy", `"RANDOM"`), ""},
		{"builtin/property-override", patch("/lb_policy", `"BEST"`), "could not be applied to target field type 'enum'"},
		{"builtin/property-override", patch("/nam", `"a"`), "no match for field 'nam'!\navailable envoy.config.cluster.v3.Cluster fields:\ntransport_socket_matches\n"},
		{"builtin/property-override", patch("/name", `null`), "non-nil Value is required"},
		{"builtin/property-override", patch("/", `1`), "non-empty, non-root Path is required"},
		{"builtin/property-override", patch("/filters/0", `1`), "repeated field member access is not supported"},
		{"builtin/property-override", patch("/transport_socket/typed_config/x", `1`), "(google.protobuf.Any) are not supported"},
		{"builtin/property-override", `{"Patches": [{"ResourceFilter": {"ResourceType": "cluster", "TrafficDirection": "inbound", "Services": [{"Name": "a"}]}, "Op": "remove", "Path": "/name"}]}`, "ResourceFilter.TrafficDirection is not"},
	} {
		var args map[string]any
		if err := json.Unmarshal([]byte(c.args), &args); err != nil {
			t.Fatal(c.args, err)
		}
		found := extension.Check([]api.EnvoyExtension{{Name: c.name, Arguments: args}})
		if got := strings.Join(found, "\n"); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s with %s: %q, want %q in it", c.name, c.args, got, c.want)
		}
	}
	found := extension.Check([]api.EnvoyExtension{{Name: "builtin/ext-proc", EnvoyVersion: "new"}, {}})
	if got, want := strings.Join(found, "\n"), "invalid EnvoyExtensions[0].EnvoyVersion: malformed constraint: new\ninvalid EnvoyExtensions[1]: Name is required"; got != want {
		t.Errorf("Check = %q, want %q", got, want)
	}
}

func TestFits(t *testing.T) {
	for conditions, want := range map[string]bool{
		"": true, ">= 1.25": true, ">= 1.25, < 1.36": false, "1.36.2": true, "= 1.36": false, "!= 1.36.2": false, "~> 1.2": true, "~> 1.36.1": true, "~> 1.35.9": false, "> 1.36.2": false, "<= 1.36.2": true,
	} {
		if got, err := extension.Fits("1.36.2", conditions); got != want || err != nil {
			t.Errorf("Fits(1.36.2, %q) = %v, %v; want %v", conditions, got, err, want)
		}
	}
	if fits, err := extension.Fits("", ">= 2"); !fits || err != nil {
		t.Errorf("an unknown version: %v, %v; want that it fits", fits, err)
	}
	if _, err := extension.Fits("1.2", "=> 2"); err == nil {
		t.Error("Fits accepts an operator that does not exist")
	}
}

func TestApply(t *testing.T) {
	c := &clusterv3.Cluster{Name: "a", CommonLbConfig: &clusterv3.Cluster_CommonLbConfig{}}
	for _, p := range []extension.Patch{
		{Op: "add", Path: "/outlier_detection/success_rate_minimum_hosts", Value: 1234.0}, {Op: "add", Path: "connect_timeout/seconds", Value: 7}, {Op: "remove", Path: "/common_lb_config"},
		{Op: "add", Path: "/alt_stat_name", Value: ""},
	} {
		if err := p.Apply(c, false); err != nil {
			t.Errorf("%s: %v", p.Path, err)
		}
	}
	if c.GetOutlierDetection().GetSuccessRateMinimumHosts().GetValue() != 1234 || c.GetConnectTimeout().GetSeconds() != 7 || c.CommonLbConfig != nil || c.GetName() != "a" {
		t.Errorf("the cluster is %v", c)
	}
}
