package envoy

import (
	"net/netip"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/actor-consul/consul/messages/wire"
)

// externalServer identifies a TLS server outside the mesh.
type externalServer struct {
	sni     string // "": none is sent
	san     string // what its certificate must contain
	sanType tlsv3.SubjectAltNameMatcher_SanType
}

// serverAt returns the identity of the server at a host name or IP address.
func serverAt(host string) externalServer {
	if ip, err := netip.ParseAddr(host); err == nil {
		return externalServer{san: ip.Unmap().WithZone("").String(), sanType: tlsv3.SubjectAltNameMatcher_IP_ADDRESS}
	}
	name := strings.ToLower(strings.TrimSuffix(host, "."))
	return externalServer{name, name, tlsv3.SubjectAltNameMatcher_DNS}
}

// verifiesHosts reports whether each instance of a linked service must present a certificate for its own address. Its cluster must then
// list the instances itself instead of using EDS, so that they change together with their TLS settings.
func verifiesHosts(link *wire.GatewayService) bool { return link.CAFile != "" && link.SNI == "" }

// originateTLS adds TLS to a linked service's cluster, if its config entry asks for it.
func originateTLS(cluster *clusterv3.Cluster, link *wire.GatewayService) {
	switch {
	case verifiesHosts(link):
		verifyHosts(cluster, link)
	case link.CAFile != "":
		cluster.TransportSocket = externalTLS(link, externalServer{link.SNI, link.SNI, tlsv3.SubjectAltNameMatcher_DNS})
	}
}

// verifyHosts gives each of a cluster's hosts a transport socket for its address. The first host uses the default socket.
func verifyHosts(cluster *clusterv3.Cluster, link *wire.GatewayService) {
	cluster.LoadAssignment = proto.CloneOf(cluster.GetLoadAssignment()) // other gateways share the hosts
	labels := map[string]*structpb.Struct{}                             // by SAN; nil for the default socket
	for _, group := range cluster.GetLoadAssignment().GetEndpoints() {
		for _, host := range group.GetLbEndpoints() {
			server := serverAt(host.GetEndpoint().GetAddress().GetSocketAddress().GetAddress())
			label, known := labels[server.san]
			if len(labels) == 0 {
				cluster.TransportSocket = externalTLS(link, server)
			} else if !known {
				label = &structpb.Struct{Fields: map[string]*structpb.Value{"host": structpb.NewStringValue(server.san)}}
				cluster.TransportSocketMatches = append(cluster.TransportSocketMatches,
					&clusterv3.Cluster_TransportSocketMatch{Name: server.san, Match: label, TransportSocket: externalTLS(link, server)})
			}
			if labels[server.san] = label; label != nil {
				host.Metadata = &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{"envoy.transport_socket_match": label}}
			}
		}
	}
}

// externalTLS returns the upstream TLS for one of a linked service's servers.
func externalTLS(link *wire.GatewayService, server externalServer) *corev3.TransportSocket {
	validation := &tlsv3.CertificateValidationContext{
		TrustedCa: file(link.CAFile), MatchTypedSubjectAltNames: []*tlsv3.SubjectAltNameMatcher{{SanType: server.sanType, Matcher: exactly(server.san)}},
	}
	common := &tlsv3.CommonTlsContext{ValidationContextType: &tlsv3.CommonTlsContext_ValidationContext{ValidationContext: validation}}
	if link.CertFile != "" && link.KeyFile != "" {
		common.TlsCertificates = []*tlsv3.TlsCertificate{{CertificateChain: file(link.CertFile), PrivateKey: file(link.KeyFile)}}
	}
	return tlsSocket(&tlsv3.UpstreamTlsContext{CommonTlsContext: common, Sni: server.sni})
}
