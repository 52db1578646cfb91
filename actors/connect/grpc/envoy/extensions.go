package envoy

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

var errOtherProtocol = errors.New("the extension does not support the service's protocol: set Protocol in service-defaults, or remove Required")

// own applies one of the proxy's own extensions. all lists all of them.
func (x *extended) own(all []*proxy.Extension, protocol string) error {
	switch e := x.extension.Args.(type) {
	case *extension.Lua:
		filter := &extraFilter{name: "envoy.filters.http.lua", kind: "filters.http.lua.v3.Lua", content: fields{"default_source_code": fields{"inline_string": e.Script}}}
		return x.addFilter(x.extension.Required && x.extension.Inbound, errOtherProtocol, filter.insertRequests)
	case *extension.ExtAuthz:
		return x.authorize(e, proxy.IsHTTP(protocol))
	case *extension.Wasm:
		// A mesh with both protocols can require one plugin for each.
		paired := slices.ContainsFunc(all, func(other *proxy.Extension) bool {
			wasm, ok := other.Args.(*extension.Wasm)
			return ok && other.Required && other.Inbound && wasm.Protocol != e.Protocol
		})
		return x.addWasm(e, protocol, x.extension.Required && x.extension.Inbound && !paired)
	case *extension.OTelAccessLog:
		return x.logToCollector(e)
	case *extension.PropertyOverride:
		return x.override(e)
	}
	return fmt.Errorf("an extension with arguments of type %T has no effect here", x.extension.Args)
}

// clusterOf returns the cluster of an upstream.
func (x *extended) clusterOf(service string) (string, error) {
	for _, u := range x.Upstreams {
		if u.Chain != nil && u.Chain.ServiceName == service {
			if cluster := x.pinnedStart(u); cluster != "" {
				return cluster, nil
			}
			clusters := x.pinnedClusters(u)
			for _, id := range slices.Sorted(maps.Keys(clusters)) {
				return clusters[id], nil
			}
		}
	}
	return "", proxy.NoUpstream(service)
}

// localAuthz is the cluster name of an authorization service on the proxy's host.
const localAuthz = "local_ext_authz"

// authorize adds the ext_authz filter, which checks each request or connection with an external service.
func (x *extended) authorize(e *extension.ExtAuthz, http bool) error {
	c, required := &e.Config, x.extension.Required
	if x.extension.Inbound && !http && c.GrpcService == nil {
		return proxy.ErrAuthzNeedsHTTP
	}
	timeout := extension.Duration(c.Target().Timeout, 0)
	cluster, err := x.targetOf(localAuthz, c.Target(), c.GrpcService != nil)
	if err != nil {
		return err
	}
	content := fields{"stat_prefix": c.StatPrefix, "transport_api_version": "V3", "failure_mode_allow": c.FailureModeAllow, "include_peer_certificate": c.IncludePeerCertificate}
	if c.StatPrefix == "" {
		content["stat_prefix"] = "response"
	}
	if c.GrpcService != nil {
		content["grpc_service"] = grpcService(c.GrpcService, cluster)
	}
	connections := &extraFilter{name: "envoy.filters.network.ext_authz", kind: "filters.network.ext_authz.v3.ExtAuthz", content: content, where: e.InsertOptions}
	requests := &extraFilter{name: "envoy.filters.http.ext_authz", kind: "filters.http.ext_authz.v3.ExtAuthz", content: maps.Clone(content), where: e.InsertOptions}
	authorizeRequests(requests.content, c, cluster, timeout)
	if strings.HasPrefix(e.InsertOptions.FilterName, "envoy.filters.http.") { // a proxy may have listeners of both kinds
		connections.where = extension.Insert{}
	} else if strings.HasPrefix(e.InsertOptions.FilterName, "envoy.filters.network.") {
		requests.where = extension.Insert{}
	}
	return x.addFilter(required, proxy.ErrAuthzNeedsHTTP, func(chain *listenerv3.FilterChain) (bool, error) {
		if inserted, err := requests.insertRequests(chain); inserted || err != nil || c.GrpcService == nil {
			return inserted, err
		}
		return connections.insertConnections(chain)
	})
}

// grpcService returns the configuration of an extension's gRPC service.
func grpcService(g *extension.AuthzGRPC, cluster string) fields {
	metadata := []fields{}
	for _, h := range g.InitialMetadata {
		metadata = append(metadata, fields{"key": h.Key, "value": h.Value})
	}
	return withTimeout(extension.Duration(g.Target.Timeout, 0), fields{"envoy_grpc": fields{"cluster_name": cluster, "authority": g.Authority}, "initial_metadata": metadata})
}

// withTimeout adds a timeout, if there is one.
func withTimeout(timeout time.Duration, service fields) fields {
	if timeout > 0 {
		service["timeout"] = seconds(timeout)
	}
	return service
}

// authorizeRequests adds the settings that only the HTTP filter has.
func authorizeRequests(content fields, c *extension.AuthzConfig, cluster string, timeout time.Duration) {
	content["metadata_context_namespaces"] = append(slices.Clone(c.MetadataContextNamespaces), "consul")
	content["bootstrap_metadata_labels_key"], content["clear_route_cache"] = c.BootstrapMetadataLabelsKey, c.ClearRouteCache
	if c.StatusOnError != nil {
		content["status_on_error"] = fields{"code": *c.StatusOnError}
	}
	if b := c.WithRequestBody; b != nil {
		content["with_request_body"] = fields{"max_request_bytes": b.MaxRequestBytes, "allow_partial_message": b.AllowPartialMessage, "pack_as_bytes": b.PackAsBytes}
	}
	h := c.HttpService
	if h == nil {
		return
	}
	request := fields{}
	list := func(to fields, field string, matches []extension.Match) {
		if len(matches) > 0 {
			to[field] = matchers(matches)
		}
	}
	list(content, "allowed_headers", h.AuthorizationRequest.AllowedHeaders)
	headers := []fields{}
	for _, v := range h.AuthorizationRequest.HeadersToAdd {
		headers = append(headers, fields{"key": v.Key, "value": v.Value})
	}
	request["headers_to_add"] = headers
	response, r := fields{}, &h.AuthorizationResponse
	list(response, "allowed_upstream_headers", r.AllowedUpstreamHeaders)
	list(response, "allowed_upstream_headers_to_append", r.AllowedUpstreamHeadersToAppend)
	list(response, "allowed_client_headers", r.AllowedClientHeaders)
	list(response, "allowed_client_headers_on_success", r.AllowedClientHeadersOnSuccess)
	list(response, "dynamic_metadata_from_headers", r.DynamicMetadataFromHeaders)
	if timeout <= 0 {
		timeout = defaultAuthzTimeout // Envoy requires one here
	}
	content["http_service"] = fields{
		"server_uri":  fields{"uri": cluster, "cluster": cluster, "timeout": seconds(timeout)},
		"path_prefix": h.PathPrefix, "authorization_request": request, "authorization_response": response,
	}
}

// defaultAuthzTimeout is how long Envoy waits for a decision by default.
const defaultAuthzTimeout = 200 * time.Millisecond

func matchers(all []extension.Match) fields {
	patterns := []fields{}
	for _, m := range all {
		pattern := fields{}
		for field, text := range map[string]string{"contains": m.Contains, "exact": m.Exact, "prefix": m.Prefix, "suffix": m.Suffix} {
			if text != "" {
				pattern[field], pattern["ignore_case"] = text, m.IgnoreCase
			}
		}
		if m.SafeRegex != "" {
			pattern = matches(m.SafeRegex)
		}
		patterns = append(patterns, pattern)
	}
	return fields{"patterns": patterns}
}

// targetOf returns the cluster of an extension's target. For an address on the proxy's host, it adds a cluster whose name starts with
// prefix. Each extension gets its own.
func (x *extended) targetOf(prefix string, target *extension.Target, grpc bool) (string, error) {
	if target.Service.Name != "" {
		return x.clusterOf(target.Service.Name)
	}
	host, port, _ := target.Address()
	name, timeout := prefix, extension.Duration(target.Timeout, 0)
	for n := 2; x.of[Cluster][name] != nil; n++ {
		name = prefix + "_" + strconv.Itoa(n)
	}
	cluster := &clusterv3.Cluster{
		Name: name, ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: clusterv3.Cluster_STATIC}, LoadAssignment: oneEndpoint(name, host, port),
	}
	if host == "localhost" {
		cluster.ClusterDiscoveryType = &clusterv3.Cluster_Type{Type: clusterv3.Cluster_STRICT_DNS}
	}
	if timeout > 0 {
		cluster.ConnectTimeout = milliseconds(int(timeout.Milliseconds()))
	}
	if grpc {
		speakHTTP2(cluster)
	}
	r, err := Encode(cluster)
	x.of[Cluster][name] = r
	return name, err
}

// oneEndpoint returns the endpoints of a cluster with a single address.
func oneEndpoint(cluster, host string, port int) *endpointv3.ClusterLoadAssignment {
	return &endpointv3.ClusterLoadAssignment{ClusterName: cluster, Endpoints: []*endpointv3.LocalityLbEndpoints{{
		LbEndpoints: []*endpointv3.LbEndpoint{{HostIdentifier: &endpointv3.LbEndpoint_Endpoint{Endpoint: &endpointv3.Endpoint{Address: tcpAddress(host, port)}}}},
	}}}
}
