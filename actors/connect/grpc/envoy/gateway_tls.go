package envoy

import (
	"errors"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"github.com/hashicorp/consul/api"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// clientTLS returns the downstream TLS for clients outside the mesh, which need no certificate.
func clientTLS(common *tlsv3.CommonTlsContext, protocol string) *corev3.TransportSocket {
	common.AlpnProtocols = proxy.ALPN[protocol]
	return tlsSocket(&tlsv3.DownstreamTlsContext{CommonTlsContext: common, RequireClientCertificate: boolean(false)})
}

// ingressTLS returns a listener's downstream TLS, or nil if it has none.
func (g *gateway) ingressTLS(l *api.IngressListener) (*corev3.TransportSocket, error) {
	tls := g.Ingress.TLSOf(l)
	parameters, err := parametersOf(tls.TLSMinVersion, tls.TLSMaxVersion, tls.CipherSuites)
	if err != nil {
		return nil, err
	}
	var common *tlsv3.CommonTlsContext
	switch {
	case tls.SDS.CertResource != "":
		common = certificateFrom(tls.SDS)
	case tls.Enabled:
		common = g.meshTLS(leafSecret, rootsSecret)
	default:
		return nil, nil
	}
	common.TlsParams = parameters
	return clientTLS(common, l.Protocol), nil
}

// ownTLS returns the downstream TLS of a service that has its own certificate, or nil.
func (g *gateway) ownTLS(l *api.IngressListener, s *api.IngressService) *corev3.TransportSocket {
	sds := g.Ingress.OwnCertificate(l, s)
	if sds == nil {
		return nil
	}
	tls, common := g.Ingress.TLSOf(l), certificateFrom(sds)
	if tls.TLSMinVersion != "" || tls.TLSMaxVersion != "" || len(tls.CipherSuites) > 0 {
		common.TlsParams, _ = parametersOf(tls.TLSMinVersion, tls.TLSMaxVersion, tls.CipherSuites) // ingressTLS has checked them
	}
	return clientTLS(common, l.Protocol)
}

var errCiphers = errors.New("Envoy rejects cipher suites if the minimum version is TLS 1.3: remove CipherSuites, or allow TLSv1_2")

// parametersOf returns a gateway's TLS versions and ciphers.
func parametersOf(minVersion, maxVersion string, ciphers []string) (*tlsv3.TlsParameters, error) {
	if minVersion == "TLSv1_3" && len(ciphers) > 0 {
		return nil, errCiphers
	}
	return tlsParameters(&api.MeshDirectionalTLSConfig{TLSMinVersion: minVersion, TLSMaxVersion: maxVersion, CipherSuites: ciphers}), nil
}

// sdsTimeout is how long Envoy waits for an external SDS server.
const sdsTimeout = 5 * time.Second

// certificateFrom returns a TLS context whose certificate comes from an external SDS server. The user defines that cluster in the
// bootstrap configuration.
func certificateFrom(sds *api.GatewayTLSSDSConfig) *tlsv3.CommonTlsContext {
	service := &corev3.GrpcService{
		TargetSpecifier: &corev3.GrpcService_EnvoyGrpc_{EnvoyGrpc: &corev3.GrpcService_EnvoyGrpc{ClusterName: sds.ClusterName}}, Timeout: durationpb.New(sdsTimeout),
	}
	source := &corev3.ConfigSource{ResourceApiVersion: corev3.ApiVersion_V3, ConfigSourceSpecifier: &corev3.ConfigSource_ApiConfigSource{ApiConfigSource: &corev3.ApiConfigSource{
		ApiType: corev3.ApiConfigSource_GRPC, TransportApiVersion: corev3.ApiVersion_V3, GrpcServices: []*corev3.GrpcService{service},
	}}}
	return &tlsv3.CommonTlsContext{TlsCertificateSdsSecretConfigs: []*tlsv3.SdsSecretConfig{{Name: sds.CertResource, SdsConfig: source}}}
}
