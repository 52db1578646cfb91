package envoy

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

func TestListenersWithPermissionsNormalize(t *testing.T) {
	const custom = `{"@type": "type.googleapis.com/envoy.config.listener.v3.Listener", "name": "mine", "filterChains": [{"filters": [{"name": "m", "typedConfig": {
		"@type": "type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager", "normalizePath": false}}]}]}`
	sidecar, own, terminating := sidecarOf(), sidecarOf(), gatewayOf(wire.ServiceKindTerminatingGateway, nil)
	sidecar.Service.Proxy.Config = map[string]any{"protocol": "http"}
	own.Service.Proxy.Config = map[string]any{"protocol": "http", "envoy_public_listener_json": custom}
	terminating.Inbound = []*proxy.Inbound{outsider("db", &wire.GatewayService{}, "http")}
	for settings, want := range map[api.RequestNormalizationMeshConfig][]string{
		{}:                                       {`"normalizePath":true`},
		{InsecureDisablePathNormalization: true}: nil,
		{MergeSlashes: true, PathWithEscapedSlashesAction: "UNESCAPE_AND_FORWARD", HeadersWithUnderscoresAction: "DROP_HEADER"}: {
			`"normalizePath":true`, `"mergeSlashes":true`, `"pathWithEscapedSlashesAction":"UNESCAPE_AND_FORWARD"`, `"headersWithUnderscoresAction":"DROP_HEADER"`,
		},
	} {
		for name, snap := range map[string]*proxy.Snapshot{"sidecar": sidecar, "custom listener": own, "terminating gateway": terminating} {
			snap.Mesh = &api.MeshConfigEntry{HTTP: &api.MeshHTTPConfig{Incoming: &api.MeshDirectionalHTTPConfig{RequestNormalization: &settings}}}
			built, err := new(Builder).Build(snap)
			if err != nil {
				t.Fatal(err)
			}
			var text string
			for _, l := range built.Of[Listener] {
				text += plain(t, l)
			}
			for _, part := range want {
				if !strings.Contains(text, part) {
					t.Errorf("%s with %+v lacks %s: %s", name, settings, part, text)
				}
			}
			if want == nil && strings.Contains(text, `"normalizePath":true`) {
				t.Errorf("%s normalizes although that is disabled", name)
			}
		}
	}
}
