package envoy

import (
	"cmp"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/match"
)

// normalize makes a connection manager normalize requests before its filters see them. Every manager that authorizes by path needs this.
// In a custom listener, the mesh config entry overrides only the settings that it enables.
func (c *draft) normalize(m *httpv3.HttpConnectionManager) {
	normalizeWith(m, match.NormalizationOf(c.Mesh))
}

func normalizeWith(m *httpv3.HttpConnectionManager, n match.Normalization) {
	if !n.InsecureDisablePathNormalization {
		m.NormalizePath = boolean(true)
	}
	m.MergeSlashes = m.GetMergeSlashes() || n.MergeSlashes
	if action := httpv3.HttpConnectionManager_PathWithEscapedSlashesAction_value[n.PathWithEscapedSlashesAction]; action != 0 {
		m.PathWithEscapedSlashesAction = httpv3.HttpConnectionManager_PathWithEscapedSlashesAction(action)
	}
	if action := corev3.HttpProtocolOptions_HeadersWithUnderscoresAction_value[n.HeadersWithUnderscoresAction]; action != 0 {
		m.CommonHttpProtocolOptions = cmp.Or(m.GetCommonHttpProtocolOptions(), &corev3.HttpProtocolOptions{})
		m.CommonHttpProtocolOptions.HeadersWithUnderscoresAction = corev3.HttpProtocolOptions_HeadersWithUnderscoresAction(action)
	}
}
