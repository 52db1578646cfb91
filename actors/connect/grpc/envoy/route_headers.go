package envoy

import (
	"maps"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/headervalue"
	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
)

// headerChanges returns the headers to add and to remove. It omits Host, which Envoy would NACK; see rewriteHost.
func headerChanges(m *api.HTTPHeaderModifiers) (add []*corev3.HeaderValueOption, remove []string) {
	if m == nil {
		return nil, nil
	}
	for _, change := range []struct {
		headers map[string]string
		action  corev3.HeaderValueOption_HeaderAppendAction
	}{{m.Add, corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD}, {m.Set, corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD}} {
		for _, name := range slices.DeleteFunc(slices.Sorted(maps.Keys(change.headers)), routecheck.IsHost) {
			add = append(add, &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: name, Value: headervalue.ForEnvoy(change.headers[name])}, AppendAction: change.action})
		}
	}
	return add, slices.DeleteFunc(slices.Clone(m.Remove), routecheck.IsHost)
}

// hostIn returns the Host that request header changes set, or "".
func hostIn(m *api.HTTPHeaderModifiers) string {
	if m == nil {
		return ""
	}
	for _, headers := range []map[string]string{m.Set, m.Add} {
		for _, name := range slices.Sorted(maps.Keys(headers)) {
			if routecheck.IsHost(name) {
				return headers[name]
			}
		}
	}
	return ""
}

// rewriteHost makes a route set the Host that the header changes name, if any. It overrides the Host of the route's splits, as it does
// with other headers. action may be nil.
func rewriteHost(action *routev3.RouteAction, m *api.HTTPHeaderModifiers) {
	host := hostIn(m)
	if action == nil || host == "" {
		return
	}
	action.HostRewriteSpecifier = &routev3.RouteAction_HostRewriteLiteral{HostRewriteLiteral: host}
	for _, split := range action.GetWeightedClusters().GetClusters() {
		split.HostRewriteSpecifier = nil
	}
}
