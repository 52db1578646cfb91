package envoy

import (
	"math"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/actor-consul/consul/messages/mesh/proxy"
)

// speakHTTP2 makes a cluster use HTTP/2.
func speakHTTP2(c *clusterv3.Cluster) { setHTTPOptions(c, "http2", 0) }

// setHTTPOptions sets a cluster's HTTP version, and the age at which its connections stop accepting requests, unless that is 0.
func setHTTPOptions(c *clusterv3.Cluster, protocol string, maxAge time.Duration) {
	version := &httpv3.HttpProtocolOptions_ExplicitHttpConfig{}
	switch {
	case proxy.UsesHTTP2(protocol):
		version.ProtocolConfig = &httpv3.HttpProtocolOptions_ExplicitHttpConfig_Http2ProtocolOptions{Http2ProtocolOptions: &corev3.Http2ProtocolOptions{}}
	case proxy.IsHTTP(protocol) && maxAge > 0:
		version.ProtocolConfig = &httpv3.HttpProtocolOptions_ExplicitHttpConfig_HttpProtocolOptions{HttpProtocolOptions: &corev3.Http1ProtocolOptions{}}
	default:
		return
	}
	options := &httpv3.HttpProtocolOptions{UpstreamProtocolOptions: &httpv3.HttpProtocolOptions_ExplicitHttpConfig_{ExplicitHttpConfig: version}}
	if maxAge > 0 {
		options.CommonHttpProtocolOptions = &corev3.HttpProtocolOptions{MaxConnectionDuration: duration(maxAge)}
		if proxy.UsesHTTP2(protocol) {
			removeConnectionLimit(c.GetCircuitBreakers())
		}
	}
	c.TypedExtensionProtocolOptions = map[string]*anypb.Any{"envoy.extensions.upstreams.http.v3.HttpProtocolOptions": typed(options)}
}

// removeConnectionLimit leaves only the limits on requests. Envoy counts an expired HTTP/2 connection until its last stream ends, so a
// few long streams would otherwise block all new requests.
func removeConnectionLimit(b *clusterv3.CircuitBreakers) {
	if len(b.GetThresholds()) == 0 {
		b.Thresholds = []*clusterv3.CircuitBreakers_Thresholds{{}}
	}
	b.Thresholds[0].MaxConnections = number(math.MaxInt32)
}
