package envoy

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/actors/lib/mesh/envoyversion"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// withForwarding returns HTTP filter chains that set the forwarded headers. Connections from trusted proxies get a copy of each chain
// that keeps theirs. Envoy's use_remote_address is not enough: it keeps the addresses that a client claims, and it counts trusted hops
// regardless of who connects.
func withForwarding(chains []*listenerv3.FilterChain, f *proxy.Forwarding, version envoyversion.Version) (all []*listenerv3.FilterChain, _ error) {
	if f == nil {
		return chains, nil
	}
	unsupported := version.Require(envoyversion.EarlyHeaderMutation, "forwarded_headers and trusted_proxies")
	switch {
	case unsupported != nil && f.AppendOnly:
		return editedCopies(chains, func(m *httpv3.HttpConnectionManager) {
			m.UseRemoteAddress, m.XffNumTrustedHops = boolean(true), 1 // without a trusted hop, Envoy would overwrite X-Forwarded-Proto
		})
	case unsupported != nil:
		return nil, unsupported // it would keep the headers that clients forge
	case f.AppendOnly:
		return appendingClient(chains, proxy.RemovedHeaders(true))
	}
	others, err := appendingClient(chains, proxy.RemovedHeaders(false))
	if err != nil || len(f.Trusted) == 0 {
		return others, err
	}
	proxies, err := appendingClient(chains, proxy.RemovedHeaders(true))
	if err != nil {
		return nil, err
	}
	var trusted []*corev3.CidrRange
	for _, network := range f.Trusted {
		trusted = append(trusted, &corev3.CidrRange{AddressPrefix: network.Addr().String(), PrefixLen: number(network.Bits())})
	}
	for i, chain := range proxies {
		proto.Merge(chain, &listenerv3.FilterChain{FilterChainMatch: &listenerv3.FilterChainMatch{SourcePrefixRanges: trusted}})
		all = append(all, others[i], chain)
	}
	return all, nil
}

// appendingClient returns filter chains that remove some headers and then append the client's address to X-Forwarded-For, before
// anything reads them. Envoy sets X-Forwarded-Proto if it is missing.
func appendingClient(chains []*listenerv3.FilterChain, remove []string) ([]*listenerv3.FilterChain, error) {
	var mutations []fields
	for _, name := range remove {
		mutations = append(mutations, fields{"remove": name})
	}
	mutations = append(mutations, fields{"append": fields{"header": fields{"key": "X-Forwarded-For", "value": "%DOWNSTREAM_DIRECT_REMOTE_ADDRESS_WITHOUT_PORT%"}}})
	config, err := typedConfig("http.early_header_mutation.header_mutation.v3.HeaderMutation", fields{"mutations": mutations})
	if err != nil {
		return nil, err
	}
	return editedCopies(chains, func(m *httpv3.HttpConnectionManager) {
		m.EarlyHeaderMutationExtensions = append(m.EarlyHeaderMutationExtensions, &corev3.TypedExtensionConfig{Name: "consul.forwarded_headers", TypedConfig: config})
	})
}

// editedCopies returns copies of filter chains, with a change to their HTTP connection managers.
func editedCopies(chains []*listenerv3.FilterChain, change func(*httpv3.HttpConnectionManager)) (copies []*listenerv3.FilterChain, _ error) {
	for _, chain := range chains {
		chain = proto.CloneOf(chain)
		if _, err := editRequests(chain, func(m *httpv3.HttpConnectionManager) error { change(m); return nil }); err != nil {
			return nil, err
		}
		copies = append(copies, chain)
	}
	return copies, nil
}
