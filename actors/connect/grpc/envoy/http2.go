package envoy

import (
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/actor-consul/consul/messages/mesh/proxy"
)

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
	c.TypedExtensionProtocolOptions = map[string]*anypb.Any{"envoy.extensions.upstreams.http.v3.HttpProtocolOptions": typed(options)}
}

// renewedIfHTTP2 keeps a target's renewals only for HTTP/2, which gets no maximum age. Each long stream would keep an expired connection
// open, until max_connections or the service's limit blocked all requests.
func renewedIfHTTP2(t *proxy.Target, protocol string) *proxy.Target {
	if proxy.UsesHTTP2(protocol) {
		return t
	}
	return t.WithoutRenewals()
}
