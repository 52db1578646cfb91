package envoy

import (
	"maps"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// A listener or route whose protection cannot be enforced is replaced by one that refuses traffic. Omitting it would not be enough:
// Envoy would keep the previous version, or requests would reach a broader route.

const statusForbidden, statusUnavailable = 403, 503

// The metadata keys that say why traffic is refused, and which settings have no effect. `consul troubleshoot proxy` reads them from the
// config dump.
const refusalKey, ignoredKey = "consul.refusal", "consul.ignored"

func reasonMetadata(key string, why error) *corev3.Metadata {
	return &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{key: {Fields: map[string]*structpb.Value{"reason": structpb.NewStringValue(validText(why))}}}}
}

// refusalMetadata records why a route or a whole listener refuses traffic.
func refusalMetadata(why error) *corev3.Metadata { return reasonMetadata(refusalKey, why) }

// reasonsChain names the filter chain that holds a listener's reasons. No connection has this transport protocol.
const reasonsChain = "consul.reasons"

// recordReason records a reason in a listener that still serves traffic. It uses a separate filter chain, because Envoy drains every
// chain when the listener's own metadata changes.
func recordReason(l *listenerv3.Listener, key string, why error) {
	at := slices.IndexFunc(l.GetFilterChains(), func(chain *listenerv3.FilterChain) bool { return chain.GetName() == reasonsChain })
	if at < 0 {
		at = len(l.GetFilterChains())
		l.FilterChains = append(l.FilterChains, &listenerv3.FilterChain{Name: reasonsChain, FilterChainMatch: &listenerv3.FilterChainMatch{TransportProtocol: reasonsChain}})
	}
	proto.Merge(l.GetFilterChains()[at], &listenerv3.FilterChain{Metadata: reasonMetadata(key, why)})
}

// validText returns the message of an error as valid UTF-8.
func validText(err error) string { return string([]rune(err.Error())) }

func directResponse(match *routev3.RouteMatch, status uint32, body string) *routev3.Route {
	return &routev3.Route{Match: match, Action: &routev3.Route_DirectResponse{DirectResponse: &routev3.DirectResponseAction{Status: status, Body: inline(body)}}}
}

// refusingRoute returns a route that responds with 503.
func refusingRoute(match *routev3.RouteMatch, why error) *routev3.Route {
	r := directResponse(match, statusUnavailable, proxy.RefusedText)
	r.Metadata = refusalMetadata(why)
	return r
}

func refusingRoutes(name string, why error) *routev3.RouteConfiguration {
	return &routev3.RouteConfiguration{Name: name, VirtualHosts: []*routev3.VirtualHost{{Name: name, Domains: []string{"*"}, Routes: []*routev3.Route{refusingRoute(matchOf(nil), why)}}}}
}

// closedListener returns a listener that closes every connection, because its only filter chain is empty.
func closedListener(name string, address *corev3.Address, direction corev3.TrafficDirection, why error) *listenerv3.Listener {
	return &listenerv3.Listener{Name: name, Address: address, TrafficDirection: direction, FilterChains: []*listenerv3.FilterChain{{}}, Metadata: refusalMetadata(why)}
}

// addClosed adds a listener that closes every connection, and reports why.
func (c *draft) addClosed(name string, address *corev3.Address, direction corev3.TrafficDirection, cause error) {
	why := proxy.Refusal("the listener "+name, cause)
	c.problems = append(c.problems, why)
	c.add(Listener, name, closedListener(name, address, direction, why))
}

// chainsOf returns all filter chains of a listener, including the default chain.
func chainsOf(l *listenerv3.Listener) []*listenerv3.FilterChain {
	if l.GetDefaultFilterChain() == nil {
		return l.GetFilterChains()
	}
	return append(slices.Clone(l.GetFilterChains()), l.GetDefaultFilterChain())
}

// refuseAt makes the selected listeners respond to requests with 503 and close other connections.
func (c *draft) refuseAt(selected func(name string, l *listenerv3.Listener) bool, cause error) {
	for _, name := range slices.Sorted(maps.Keys(c.resources.Of[Listener])) {
		l := new(listenerv3.Listener)
		if proto.Unmarshal(c.resources.Of[Listener][name].Body.GetValue(), l) != nil || !selected(name, l) {
			continue
		}
		why := proxy.Refusal("the listener "+name, cause)
		for _, chain := range chainsOf(l) {
			isHTTP := slices.ContainsFunc(chain.GetFilters(), func(f *listenerv3.Filter) bool {
				return f.GetTypedConfig().MessageIs(new(httpv3.HttpConnectionManager))
			})
			if chain.Filters = nil; isHTTP {
				m := c.manager("http", "refused")
				m.RouteSpecifier = &httpv3.HttpConnectionManager_RouteConfig{RouteConfig: refusingRoutes("refused", why)}
				chain.Filters = []*listenerv3.Filter{networkFilter(httpManager, m)}
			}
		}
		l.Metadata, c.problems = refusalMetadata(why), append(c.problems, why)
		c.add(Listener, name, l)
	}
}
