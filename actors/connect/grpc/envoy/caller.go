package envoy

import (
	"strconv"
	"sync"

	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/actor-consul/consul/messages/identity"
)

// clientCert is the header in which proxies identify the caller.
const clientCert = "x-forwarded-client-cert"

// callerPattern extracts the parts of the caller's SPIFFE ID from that header. A client chooses the start of the header, so the pattern
// is anchored to the last element, which Envoy has added, or to the one before a mesh gateway's. Intentions do not use it: see principal.
var callerPattern = "^.*;URI=" + identity.ServiceGroups + dnsFields +
	"(?:,By=[^,]*;URI=" + identity.KindGateway.Pattern(anyPart, anyForwardedPart, "") + dnsFields + ")?$"

const dnsFields = "(?:;DNS=[^;,]*)*"

// callerToMetadata returns the filter that copies the parts of the caller's SPIFFE ID into metadata, for access logs and custom filters.
var callerToMetadata = sync.OnceValue(func() *httpv3.HttpFilter {
	var all []fields
	for i, part := range identity.GroupNames {
		all = append(all, fields{"header": clientCert, "on_header_present": fields{
			"metadata_namespace": "consul", "key": part,
			"regex_value_rewrite": fields{"pattern": fields{"regex": callerPattern}, "substitution": `\` + strconv.Itoa(i+1)},
		}})
	}
	config, err := typedConfig("filters.http.header_to_metadata.v3.Config", fields{"request_rules": all})
	if err != nil {
		panic("envoy: " + err.Error()) // the input is constant
	}
	return &httpv3.HttpFilter{Name: "envoy.filters.http.header_to_metadata", ConfigType: &httpv3.HttpFilter_TypedConfig{TypedConfig: config}}
})
