package envoy

import (
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
)

// Resources are built for the latest Envoy, so that proxies of all versions can share them. An older Envoy gets copies in which newer
// fields are replaced by their predecessors. A feature without a predecessor checks draft.version where it is built; if its result is
// shared, the version must be part of the cache key.

// downgrades lists how to rewrite each message type for the versions before since, which is at most envoyversion.Complete.
var downgrades = map[protoreflect.FullName]struct {
	since   envoyversion.Minor
	rewrite func(protoreflect.Message)
}{
	"envoy.config.core.v3.HeaderValueOption":              {envoyversion.AppendAction, useAppendFlag},
	"envoy.config.route.v3.WeightedCluster":               {envoyversion.ImplicitTotalWeight, setTotalWeight},
	"envoy.extensions.filters.http.ext_authz.v3.ExtAuthz": {envoyversion.AuthzAllowedHeaders, moveAllowedHeaders},
	"envoy.config.rbac.v3.Principal":                      {envoyversion.SourcedMetadata, useMetadata},
	"envoy.config.rbac.v3.Permission":                     {envoyversion.SourcedMetadata, useMetadata},
	"envoy.extensions.wasm.v3.PluginConfig":               {envoyversion.WasmFailurePolicy, useFailOpen},
	"envoy.config.core.v3.Http1ProtocolOptions":           {envoyversion.IgnoredUpgrades, rejectUpgrades},

	"envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext": {envoyversion.NoSessionCache, keepSessionCache},
}

// downgrade replaces the listeners and routes with ones that the proxy's version understands.
func (c *draft) downgrade() {
	if c.version.Has(envoyversion.Complete) {
		return
	}
	type key struct{ hash string }
	for _, kind := range []Kind{Listener, Route} {
		for name, r := range c.resources.Of[kind] {
			old := cached(c, key{r.Version}, func() encoded {
				body := proto.CloneOf(r.Body)
				err := downgradeAny(body, c.version)
				return encoded{resource(body), err}
			})
			c.warn(name, old.err)
			replaced := *r
			replaced.Version, replaced.Body = old.resource.Version, old.resource.Body
			c.resources.Of[kind][name] = &replaced
		}
	}
}

// downgradeAny rewrites a message and its nested messages.
func downgradeAny(body *anypb.Any, version envoyversion.Version) error {
	return protorange.Options{Resolver: envoytype.Resolver}.Range(body.ProtoReflect(), func(path protopath.Values) error {
		if m, ok := path.Index(-1).Value.Interface().(protoreflect.Message); ok {
			if d, listed := downgrades[m.Descriptor().FullName()]; listed && !version.Has(d.since) {
				d.rewrite(m)
			}
		}
		return nil
	}, nil)
}

// The rewrites use reflection, because the old fields are deprecated, and most extensions have no Go types.

func fieldOf(m protoreflect.Message, name protoreflect.Name) protoreflect.FieldDescriptor {
	return m.Descriptor().Fields().ByName(name)
}

// setField sets the field at a path, and creates the messages that lead to it.
func setField(m protoreflect.Message, value protoreflect.Value, path ...protoreflect.Name) {
	for _, name := range path[:len(path)-1] {
		m = m.Mutable(fieldOf(m, name)).Message()
	}
	m.Set(fieldOf(m, path[len(path)-1]), value)
}

func useAppendFlag(m protoreflect.Message) {
	if action := fieldOf(m, "append_action"); m.Get(action).Enum() == corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD.Number() {
		m.Clear(action)
		setField(m, protoreflect.ValueOfBool(false), "append", "value")
	}
}

func setTotalWeight(m protoreflect.Message) {
	if split, ok := m.Interface().(*routev3.WeightedCluster); ok {
		var total uint32
		for _, cluster := range split.GetClusters() {
			total += cluster.GetWeight().GetValue()
		}
		setField(m, protoreflect.ValueOfUint32(total), "total_weight", "value")
	}
}

func moveAllowedHeaders(m protoreflect.Message) {
	if headers := fieldOf(m, "allowed_headers"); m.Has(headers) && m.Has(fieldOf(m, "http_service")) {
		setField(m, m.Get(headers), "http_service", "authorization_request", "allowed_headers")
		m.Clear(headers)
	}
}

func useMetadata(m protoreflect.Message) {
	sourced := m.Get(fieldOf(m, "sourced_metadata")).Message()
	if matcher := fieldOf(sourced, "metadata_matcher"); sourced.Has(matcher) && !sourced.Has(fieldOf(sourced, "metadata_source")) {
		setField(m, sourced.Get(matcher), "metadata") // both fields are in one oneof
	}
}

func useFailOpen(m protoreflect.Message) {
	if policy := fieldOf(m, "failure_policy"); m.Get(policy).Enum() == policy.Enum().Values().ByName("FAIL_OPEN").Number() {
		m.Clear(policy)
		setField(m, protoreflect.ValueOfBool(true), "fail_open")
	}
}

// useDNSType configures the predecessors of the DNS cluster extension.
func useDNSType(cluster *clusterv3.Cluster, logical bool) {
	kind := clusterv3.Cluster_STRICT_DNS
	if logical {
		kind = clusterv3.Cluster_LOGICAL_DNS
	}
	cluster.ClusterDiscoveryType, cluster.DnsLookupFamily = &clusterv3.Cluster_Type{Type: kind}, clusterv3.Cluster_V4_ONLY
	setField(cluster.ProtoReflect(), protoreflect.ValueOfMessage(duration(dnsRefreshRate).ProtoReflect()), "dns_refresh_rate")
}

// rejectUpgrades leaves an old Envoy to respond with 403. Removing the Upgrade header in a filter would be unsafe: by then the codec
// has stopped parsing, and forwards the rest of the connection as the request's body.
func rejectUpgrades(m protoreflect.Message) { m.Clear(fieldOf(m, "ignore_http_11_upgrade")) }

// keepSessionCache leaves an old Envoy to resume TLS 1.2 sessions by their ID. Its RBAC principals also match a resumed session.
func keepSessionCache(m protoreflect.Message) {
	m.Clear(fieldOf(m, "disable_stateful_session_resumption"))
}
