package envoytype_test

import (
	"bytes"
	"strings"
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
)

func TestRead(t *testing.T) {
	var c clusterv3.Cluster
	// The protocol options and the transport socket have types that are not compiled in.
	err := envoytype.Read(`{
		"@type": "type.googleapis.com/envoy.config.cluster.v3.Cluster", "name": "a", "connectTimeout": "5s",
		"typed_extension_protocol_options": {"x": {"@type": "type.googleapis.com/envoy.extensions.upstreams.tcp.v3.TcpProtocolOptions", "idle_timeout": "2s"}},
		"transport_socket": {"name": "tap", "typed_config": {
			"@type": "type.googleapis.com/envoy.extensions.transport_sockets.tap.v3.Tap", "common_config": {"admin_config": {"config_id": "me"}},
			"transport_socket": {"name": "raw", "typed_config": {"@type": "type.googleapis.com/envoy.extensions.transport_sockets.raw_buffer.v3.RawBuffer"}}}}}`, &c)
	if err != nil {
		t.Fatal(err)
	}
	if c.GetName() != "a" || c.GetConnectTimeout().GetSeconds() != 5 {
		t.Errorf("the cluster is %v", &c)
	}
	if tap := c.GetTransportSocket().GetTypedConfig().GetValue(); !bytes.Contains(tap, []byte("me")) || !bytes.Contains(tap, []byte("raw_buffer.v3.RawBuffer")) {
		t.Errorf("the transport socket is %q", tap)
	}
}

func TestReadRefuses(t *testing.T) {
	for text, want := range map[string]string{
		`{`:             "unexpected EOF",
		`{"name": "a"}`: `missing "@type" field`,
		`{"@type": "type.googleapis.com/envoy.config.listener.v3.Listener"}`:            `expected "type.googleapis.com/envoy.config.cluster.v3.Cluster"`,
		`{"@type": "type.googleapis.com/envoy.config.cluster.v3.Cluster", "nam": "a"}`:  `unknown field "nam"`,
		`{"@type": "type.googleapis.com/envoy.config.cluster.v3.Nothing", "name": "a"}`: `envoy.config.cluster.v3.Nothing`,
		`{"@type": "x", "name": "a"}`: `"x"`,
		`{"@type": "", "name": "a"}`:  `@type`,
	} {
		if err := envoytype.Read(text, new(clusterv3.Cluster)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Read(%s) = %v, want an error with %s", text, err, want)
		}
	}
}

func TestBuild(t *testing.T) {
	const name = "envoy.extensions.filters.network.connection_limit.v3.ConnectionLimit"
	made, err := envoytype.Build(name, envoytype.Fields{"stat_prefix": "a", "max_connections": 3})
	want := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), "a")
	want = protowire.AppendBytes(protowire.AppendTag(want, 2, protowire.BytesType), []byte{8, 3})
	if err != nil || made.GetTypeUrl() != envoytype.Prefix+name || !bytes.Equal(made.GetValue(), want) {
		t.Errorf("Make = %v, %v; want %q", made, err, want)
	}
	if _, err := envoytype.Build(name, envoytype.Fields{"prefix": "a"}); err == nil || !strings.Contains(err.Error(), `unknown field "prefix"`) {
		t.Errorf("Make = %v, want an error that names the field", err)
	}
}
