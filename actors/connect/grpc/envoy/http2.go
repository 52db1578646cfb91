package envoy

import (
	"cmp"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

const httpOptionsKey = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions"

// speakHTTP2 makes a cluster use HTTP/2.
func speakHTTP2(c *clusterv3.Cluster) { setHTTPOptions(c, "http2", 0) }

// setHTTPOptions sets a cluster's HTTP version, and the age at which its HTTP/1 connections stop accepting requests, unless that is 0.
func setHTTPOptions(c *clusterv3.Cluster, protocol string, maxAge time.Duration) {
	version := &httpv3.HttpProtocolOptions_ExplicitHttpConfig{}
	options := &httpv3.HttpProtocolOptions{UpstreamProtocolOptions: &httpv3.HttpProtocolOptions_ExplicitHttpConfig_{ExplicitHttpConfig: version}}
	switch {
	case proxy.UsesHTTP2(protocol):
		version.ProtocolConfig = &httpv3.HttpProtocolOptions_ExplicitHttpConfig_Http2ProtocolOptions{Http2ProtocolOptions: &corev3.Http2ProtocolOptions{}}
	case proxy.IsHTTP(protocol) && maxAge > 0:
		version.ProtocolConfig = &httpv3.HttpProtocolOptions_ExplicitHttpConfig_HttpProtocolOptions{HttpProtocolOptions: &corev3.Http1ProtocolOptions{}}
		options.CommonHttpProtocolOptions = &corev3.HttpProtocolOptions{MaxConnectionDuration: duration(maxAge)}
	default:
		return
	}
	c.TypedExtensionProtocolOptions = map[string]*anypb.Any{httpOptionsKey: typed(options)}
}

// keepOverriddenHTTPOptions moves an HTTP/1 cluster's maximum age to the deprecated fields, if an override has set any of them. Envoy would
// silently ignore those fields beside typed options.
//
//nolint:staticcheck // the user has chosen the deprecated fields
func keepOverriddenHTTPOptions(c *clusterv3.Cluster, maxAge time.Duration) (changed bool) {
	overridden := c.GetCommonHttpProtocolOptions() != nil || c.GetHttpProtocolOptions() != nil || c.GetHttp2ProtocolOptions() != nil ||
		c.GetUpstreamHttpProtocolOptions() != nil || c.GetProtocolSelection() != clusterv3.Cluster_USE_CONFIGURED_PROTOCOL
	ours := new(clusterv3.Cluster)
	setHTTPOptions(ours, "http", maxAge)
	if !overridden || !proto.Equal(c.GetTypedExtensionProtocolOptions()[httpOptionsKey], ours.GetTypedExtensionProtocolOptions()[httpOptionsKey]) {
		return false
	}
	delete(c.GetTypedExtensionProtocolOptions(), httpOptionsKey)
	if c.GetHttp2ProtocolOptions() == nil { // see renewedIfHTTP2
		common := cmp.Or(c.GetCommonHttpProtocolOptions(), new(corev3.HttpProtocolOptions))
		common.MaxConnectionDuration = cmp.Or(common.GetMaxConnectionDuration(), duration(maxAge))
		c.CommonHttpProtocolOptions = common
	}
	return true
}

// renewedIfHTTP2 keeps a target's renewals only for HTTP/2, which gets no maximum age. Each long stream would keep an expired connection
// open, until max_connections or the service's limit blocked all requests.
func renewedIfHTTP2(t *proxy.Target, protocol string) *proxy.Target {
	if proxy.UsesHTTP2(protocol) {
		return t
	}
	return t.WithoutRenewals()
}
