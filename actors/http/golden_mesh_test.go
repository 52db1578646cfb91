package http

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

var meshSteps = []exchange{
	{name: "put_defaults", request: "PUT /v1/config", body: `{"Kind":"service-defaults","Name":"web","Protocol":"http"}`, want: `true`},
	{name: "put_proxy_defaults", request: "PUT /v1/config", body: `{"Kind":"proxy-defaults","Name":"global"}`, want: `true`},
	{name: "put_mesh", request: "PUT /v1/config", body: `{"Kind":"mesh","TransparentProxy":{}}`, want: `true`},
	{name: "defaults", request: "GET /v1/config/service-defaults/web", headers: noLevel,
		want: `{"Kind":"service-defaults","Name":"web","Protocol":"http","TransparentProxy":{},"MeshGateway":{},"Expose":{}}`},
	{name: "proxy_defaults", request: "GET /v1/config/proxy-defaults", headers: noLevel,
		want: `[{"Kind":"proxy-defaults","Name":"global","Config":null,"TransparentProxy":{},"MeshGateway":{},"Expose":{},"AccessLogs":{}}]`},
	{name: "mesh", request: "GET /v1/config/mesh/mesh", want: `{"Kind":"mesh","TransparentProxy":{"MeshDestinationsOnly":false}}`, headers: noLevel},
	{name: "put_intention", request: "PUT /v1/connect/intentions/exact?source=db&destination=web", body: `{"Action":"deny"}`, want: `true`},
	{name: "intention", request: "GET /v1/connect/intentions/exact?source=db&destination=web", want: dbToWeb},
	{name: "intention_unknown", request: "GET /v1/connect/intentions/exact?source=a&destination=b", status: 404, want: "Intention not found"},
	{name: "intentions", request: "GET /v1/connect/intentions", want: `[` + dbToWeb + `]`, headers: noLevel},
	{name: "intentions_of_web", request: "GET /v1/connect/intentions/match?by=destination&name=web", want: `{"web":[` + dbToWeb + `]}`, headers: leader},
	{name: "check", request: "GET /v1/connect/intentions/check?source=db&destination=web", want: `{"Allowed":false}`},
	{name: "authorize", request: "POST /v1/agent/connect/authorize", headers: "x-cache=MISS",
		body: `{"Target":"web","ClientCertURI":"spiffe://x.consul/ns/default/dc/dc1/svc/db","ClientCertSerial":"s"}`,
		want: `{"Authorized":false,"Reason":"Matched L4 intention: default/db => default/web (Precedence: 9, Action: DENY)"}`},
	{name: "instance", request: "PUT /v1/catalog/register", want: `true`, body: `{"Node":"n","Address":"10.0.0.1","Service":{"Service":"web"},"Check":{"Name":"c","Status":"warning"}}`},
	{name: "export", request: "PUT /v1/config", want: `true`, body: `{"Kind":"exported-services","Name":"default","Services":[{"Name":"db","Consumers":[{"Peer":"friend"}]}]}`},
	{name: "exported", request: "GET /v1/exported-services", want: `[{"Service":"db","Consumers":{"Peers":["friend"]}}]`, headers: noLevel},
	{name: "export_all", request: "PUT /v1/config", want: `true`, body: `{"Kind":"exported-services","Name":"default","Services":[{"Name":"*","Consumers":[{"Peer":"b"}]},{"Name":"web","Consumers":[{"Peer":"a"},{"Peer":"b"}]}]}`},
	{name: "exported_all", request: "GET /v1/exported-services", want: `[{"Service":"web","Consumers":{"Peers":["a","b"]}}]`, headers: noLevel},
	{name: "imported", request: "GET /v1/imported-services", want: `[]`, headers: noLevel},
	{name: "overview", request: "GET /v1/internal/ui/catalog-overview", want: `{"Nodes":[{"Total":1,"Passing":0,"Warning":1,"Critical":0}],
		"Services":[{"Name":"web","Total":1,"Passing":1,"Warning":0,"Critical":0}],"Checks":[{"Name":"c","Total":1,"Passing":0,"Warning":1,"Critical":0}]}`},
	{name: "behind_no_gateway", request: "GET /v1/internal/ui/gateway-services-nodes/web", want: `[]`, headers: noLevel},
	{name: "put_gateway", request: "PUT /v1/config", want: `true`,
		body: `{"Kind":"ingress-gateway","Name":"gate","Listeners":[{"Port":1,"Services":[{"Name":"web"}]},{"Port":2,"Services":[{"Name":"web"}]},{"Port":3,"Services":[{"Name":"none"}]}]}`},
	{name: "behind_a_gateway", request: "GET /v1/internal/ui/gateway-services-nodes/gate", headers: noLevel, want: `[
		{"Name":"none","Datacenter":"","Nodes":null,"InstanceCount":0,"ChecksWarning":0,"GatewayConfig":{"Addresses":["none.ingress.dc1.consul:3"]},` + summaryRest + `},
		{"Name":"web","Datacenter":"dc1","Nodes":["n"],"InstanceCount":1,"ChecksWarning":1,"GatewayConfig":{"Addresses":["web.ingress.dc1.consul:1","web.ingress.dc1.consul:2"]},` + summaryRest + `}]`},
	{name: "behind_nothing", request: "GET /v1/internal/ui/gateway-services-nodes/", status: 400, want: "Missing gateway name"},
	{name: "intentions_behind_a_gateway", request: "GET /v1/internal/ui/gateway-intentions/gate", headers: noLevel, want: `[` + dbToWeb + `]`},
	{name: "put_proxy", request: "PUT /v1/catalog/register", want: `true`, body: `{"Node":"n","Address":"10.0.0.1","SkipNodeUpdate":true,
		"Service":{"Kind":"connect-proxy","Service":"db-proxy","Port":1,"Proxy":{"DestinationServiceName":"db","Upstreams":[{"DestinationName":"web","LocalBindPort":2}]}}}`},
	{name: "put_db", request: "PUT /v1/catalog/register", want: `true`, body: `{"Node":"n","Address":"10.0.0.1","SkipNodeUpdate":true,"Service":{"Service":"db"}}`},
	{name: "topology", request: "GET /v1/internal/ui/service-topology/web?kind=", headers: noLevel, want: `{"Protocol":"http","TransparentProxy":false,"Upstreams":[],"FilteredByACLs":false,
		"Downstreams":[{"Name":"db","Datacenter":"dc1","Nodes":["n"],"InstanceCount":1,"ChecksWarning":1,"GatewayConfig":{},` + summaryRest + `,"Source":"proxy-registration",
			"Intention":{"Allowed":false,"HasPermissions":false,"ExternalSource":"","HasExact":true,"DefaultAllow":true}}]}`},
	{name: "mesh", request: "GET /v1/internal/ui/mesh", headers: noLevel, want: `{"Outside":0,"DefaultAllow":true,"Services":[
		{"Name":"db","Instances":1,"Warning":1,"Proxied":true,"Calls":[{"To":"web","Port":2,"Decision":"deny","Precedence":9}]},
		{"Name":"gate","Kind":"ingress-gateway","Instances":0,"Calls":[{"To":"none","Port":3,"Source":"gateway","Decision":"allow"},{"To":"web","Port":1,"Source":"gateway","Decision":"allow"}]},
		{"Name":"none","Instances":0},{"Name":"web","Instances":1,"Warning":1}]}`},
	{name: "topology_without_kind", request: "GET /v1/internal/ui/service-topology/web", status: 400, want: "Missing service kind"},
	{name: "topology_of_another_kind", request: "GET /v1/internal/ui/service-topology/web?kind=teapot", status: 400, want: `Unsupported service kind "teapot"`},
	{name: "exported_to_a_peer", request: "GET /v1/internal/ui/exported-services?peer=a", headers: noLevel,
		want: `[{"Name":"web","Datacenter":"dc1","Nodes":null,"InstanceCount":0,"ChecksWarning":0,"GatewayConfig":{},` + summaryRest + `,"ConnectedWithProxy":false,"ConnectedWithGateway":false}]`},
	{name: "exported_to_no_peer", request: "GET /v1/internal/ui/exported-services", status: 500, want: "must provide PeerName", headers: "x-consul-knownleader=false"},
	{name: "federation_state_unknown", request: "GET /v1/internal/federation-state/dc9", status: 404},
	{name: "federation_states", request: "GET /v1/internal/federation-states", want: `[]`, headers: noLevel},
	{name: "peering_unknown", request: "GET /v1/peering/x", status: 404, want: `Peering not found for "x"`},
	{name: "peering_delete_unknown", request: "DELETE /v1/peering/x"},
	{name: "peering_token", request: "POST /v1/peering/token", body: `{"PeerName":"x"}`, status: 500, want: "peering must be enabled to use this endpoint: set peering.enabled on the servers"},
	{name: "virtual_ip_of_nothing", request: "PUT /v1/internal/service-virtual-ip", body: `{"Service":"nope","ManualVIPs":["1.2.3.4"]}`, want: `{"Found":false,"UnassignedFrom":null}`},
	{name: "virtual_ip_v6", request: "PUT /v1/internal/service-virtual-ip", body: `{"Service":"web","ManualVIPs":["::1"]}`, status: 500, want: `"::1" is not a valid IPv4 address`},
	{name: "virtual_ips", request: "PUT /v1/internal/service-virtual-ip", body: `{"Service":"web","ManualVIPs":["1","2","3","4","5","6","7","8","9"]}`, status: 500,
		want: "cannot associate more than 8 manual virtual IPs with the same service"},
}

const summaryRest = `"Tags":null,"ExternalSources":null,"ChecksPassing":0,"ChecksCritical":0,"TransparentProxy":false,"ConnectNative":false`

const dbToWeb = `{"SourceNS":"default","SourceName":"db","DestinationNS":"default","DestinationName":"web","SourceType":"consul","Action":"deny","Precedence":9}`

// TestGoldenMesh compares answers about config entries and intentions with those of Consul.
func TestGoldenMesh(t *testing.T) {
	a := newTestAgent(t).api(t)
	for _, s := range meshSteps {
		t.Run(s.name, func(t *testing.T) { s.check(t, a) })
	}
}

// TestEntryHash checks that the hash of a config entry changes with its content only.
func TestEntryHash(t *testing.T) {
	a := newTestAgent(t).api(t)
	hashes := map[uint64]bool{}
	for _, protocol := range []string{"http", "http", "tcp"} {
		call(a, "PUT", "/v1/config", `{"Kind":"service-defaults","Name":"web","Protocol":"`+protocol+`"}`)
		var shown struct{ Hash, ModifyIndex uint64 }
		if err := json.Unmarshal(call(a, "GET", "/v1/config/service-defaults/web", "").Body.Bytes(), &shown); err != nil || shown.Hash == 0 {
			t.Fatalf("%+v, %v", shown, err)
		}
		hashes[shown.Hash] = true
	}
	if len(hashes) != 2 {
		t.Errorf("hashes %v, want 2", hashes)
	}
}

// TestErrorsHaveMeta checks which refused reads have the headers of a read, as in Consul.
func TestErrorsHaveMeta(t *testing.T) {
	s := newTestAgent(t)
	s.cfg.Invoker = dispatch.New(dispatch.Config{
		Features:   operations.WithoutActors(),
		Datacenter: "dc1", View: s.fsm.View, Status: &s.status, Raft: s.cfg.Raft,
		Rights: func(acl.Caller) acl.Rights { return &acl.Unresolved{Err: wire.ErrACLNotFound} },
	})
	a := s.api(t)
	for target, want := range map[string]string{
		"/v1/operator/usage":                                  "false",
		"/v1/query/q/execute":                                 "false",
		"/v1/query/q/explain":                                 "false",
		"/v1/internal/ui/nodes":                               "false",
		"/v1/config/mesh/mesh":                                "",
		"/v1/connect/intentions/exact?source=a&destination=b": "",
		"/v1/connect/intentions/check?source=a&destination=b": "",
	} {
		got := call(a, "GET", target, "")
		if leader := got.Header().Get("X-Consul-KnownLeader"); got.Code != 403 || got.Body.String() != "ACL not found" || leader != want {
			t.Errorf("%s: %d %s, leader %q, want %q", target, got.Code, got.Body, leader, want)
		}
	}
}

// TestDiscoveryChain compares the chains of a service with those that Consul compiles.
func TestDiscoveryChain(t *testing.T) {
	s := newTestAgent(t)
	s.addCA(t)
	a := s.api(t)
	plain := func(dc, protocol, isDefault, timeout, addresses string) string {
		id, sni := "web.default.default."+dc, "web.default."+dc+".internal."+clusterID+".consul"
		return `{"Chain":{"ServiceName":"web","Namespace":"default","Partition":"default","Datacenter":"` + dc + `",` + isDefault + `"Protocol":"` + protocol + `",
			"StartNode":"resolver:` + id + `","Nodes":{"resolver:` + id + `":{"Type":"resolver","Name":"` + id + `","Resolver":{` + isDefault + `"ConnectTimeout":"` + timeout + `","Target":"` + id + `"}}},
			"Targets":{"` + id + `":{"ID":"` + id + `","Service":"web","Namespace":"default","Partition":"default","Datacenter":"` + dc + `","MeshGateway":{},"Subset":{},"TransparentProxy":{},
			"ConnectTimeout":"` + timeout + `","SNI":"` + sni + `","Name":"` + sni + `"}},` + addresses + `}}`
	}
	const none = `"AutoVirtualIPs":null,"ManualVirtualIPs":null`
	for _, step := range []exchange{
		{name: "default", request: "GET /v1/discovery-chain/web", want: plain("dc1", "tcp", `"Default":true,`, "5s", none), headers: leader},
		{name: "in_another_datacenter", request: "GET /v1/discovery-chain/web?compile-dc=dc2", want: plain("dc2", "tcp", `"Default":true,`, "5s", none), headers: leader},
		{name: "put_protocol", request: "PUT /v1/config", body: `{"Kind":"service-defaults","Name":"web","Protocol":"http"}`, want: `true`},
		{name: "protocol", request: "POST /v1/discovery-chain/web", body: `{}`, want: plain("dc1", "http", `"Default":true,`, "5s", none), headers: leader},
		{name: "put_resolver", request: "PUT /v1/config", body: `{"Kind":"service-resolver","Name":"web","ConnectTimeout":"33s"}`, want: `true`},
		{name: "resolver", request: "GET /v1/discovery-chain/web", want: plain("dc1", "http", "", "33s", none), headers: leader},
		{name: "put_other_protocol", request: "PUT /v1/config", body: `{"Kind":"service-defaults","Name":"db","Protocol":"http"}`, want: `true`},
		{name: "put_redirect", request: "PUT /v1/config", body: `{"Kind":"service-resolver","Name":"web","Redirect":{"Service":"db"}}`, want: `true`},
		{name: "redirect", request: "GET /v1/discovery-chain/web", headers: leader, want: `{"Chain":{"ServiceName":"web","Namespace":"default","Partition":"default","Datacenter":"dc1","Protocol":"http","StartNode":"resolver:db.default.default.dc1",
			"Nodes":{"resolver:db.default.default.dc1":{"Type":"resolver","Name":"db.default.default.dc1","Resolver":{"Default":true,"ConnectTimeout":"5s","Target":"db.default.default.dc1"}}},
			"Targets":{"db.default.default.dc1":{"ID":"db.default.default.dc1","Service":"db","Namespace":"default","Partition":"default","Datacenter":"dc1","MeshGateway":{},"Subset":{},"TransparentProxy":{},
			"ConnectTimeout":"5s","SNI":"db.default.dc1.internal.` + clusterID + `.consul","Name":"db.default.dc1.internal.` + clusterID + `.consul"}},` + none + `}}`},
		{name: "gateway_mode", request: "POST /v1/discovery-chain/api", body: `{"OverrideMeshGateway":{"Mode":"sideways"}}`, status: 400, want: "Invalid OverrideMeshGateway.Mode parameter"},
		{name: "timeout", request: "POST /v1/discovery-chain/api", body: `{"OverrideConnectTimeout":"soon"}`, status: 400,
			want: "Request decoding failed: 1 error(s) decoding:\n\n* error decoding 'OverrideConnectTimeout': time: invalid duration \"soon\""},
		{name: "nothing", request: "GET /v1/discovery-chain/", status: 400, want: "Missing chain name"},
	} {
		t.Run(step.name, func(t *testing.T) { step.check(t, a) })
	}
	for _, body := range []string{
		`{"OverrideProtocol":"http2","OverrideConnectTimeout":"33s","OverrideMeshGateway":{"Mode":"remote"}}`,
		`{"override_protocol":"http2","override_connect_timeout":33000000000,"override_mesh_gateway":{"mode":"remote"},"colour":"red"}`,
	} {
		if got := call(a, "POST", "/v1/discovery-chain/api", body).Body.String(); !strings.Contains(got, `"CustomizationHash":"238d225d"`) {
			t.Errorf("%s: %s", body, got)
		}
	}
}

// TestRefusedEntry: the text of a refusal is Consul's. A header has what else the change would break.
func TestRefusedEntry(t *testing.T) {
	s := newTestAgent(t)
	a := s.api(t)
	format, err := wire.Encode(wire.SystemMetadataRequestType, &wire.SystemMetadataRequest{ // the rules begin with it
		Op: wire.SystemMetadataUpsert, Entry: &wire.SystemMetadataEntry{Key: wire.MetadataIntentionFormat, Value: wire.IntentionsInConfigEntries},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.index++
	s.fsm.Apply(&raft.Log{Index: s.index, Data: format})
	call(a, "PUT", "/v1/config", `{"Kind":"proxy-defaults","Name":"global","Config":{"protocol":"http"}}`)
	for _, name := range []string{"a", "b"} {
		call(a, "PUT", "/v1/config", `{"Kind":"service-splitter","Name":"`+name+`","Splits":[{"Weight":100}]}`)
	}
	refused := call(a, "DELETE", "/v1/config/proxy-defaults/global", "")
	want := `discovery chain "a" uses a protocol "tcp" that does not permit advanced routing or splitting behavior`
	if got := refused.Body.String(); refused.Code != 500 || got != want {
		t.Errorf("status %d, %q; want 500, %q", refused.Code, got, want)
	}
	if got := refused.Header().Get("X-Consul-Would-Break"); got != "a, b" {
		t.Errorf("the header names %q", got)
	}
}
