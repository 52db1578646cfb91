package envoy

import (
	"strconv"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"

	"github.com/actor-consul/consul/messages/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// api makes the configuration of an API gateway. A listener without a route is left out.
func (g *gateway) api() {
	if g.API.Entry == nil {
		return
	}
	g.secrets(map[string]*wire.IssuedCert{leafSecret: g.API.Leaf})
	for _, u := range g.Upstreams {
		g.chainClusters(u, g.settingsOf(u))
	}
	for _, l := range g.API.Listeners {
		if l.Default != nil && l.Default.JWT != nil || l.Override != nil && l.Override.JWT != nil {
			g.warn("the listener "+l.Name, proxy.ErrNotEnforced)
			continue
		}
		parameters, err := parametersOf(l.TLS.MinVersion, l.TLS.MaxVersion, l.TLS.CipherSuites)
		if err != nil {
			g.warn("the listener "+l.Name, err)
			continue
		}
		if l.Protocol == "tcp" {
			g.apiConnections(l, parameters)
		} else {
			g.apiRequests(l, parameters)
		}
	}
}

// apiConnections adds a listener that passes on connections to the service of its only route.
func (g *gateway) apiConnections(l *proxy.APIListener, parameters *tlsv3.TlsParameters) {
	if len(l.TCPRoutes) != 1 || len(l.TCPRoutes[0].Services) == 0 {
		return // if there are several routes, the status of the gateway says that they are in conflict
	}
	to := g.UpstreamTo(l.TCPRoutes[0].Services[0].Name)
	if to == nil {
		return
	}
	chains := g.certified(l, parameters, func(certificate string) *listenerv3.Filter {
		prefix := "ingress_upstream_" + certificate
		if certificate == "" {
			prefix = "upstream." + labelOf(to)
		}
		return g.toCluster(startCluster(to), prefix)
	})
	g.connections(l.Port, to, len(l.TLS.Certificates) > 0, chains)
}

// apiRequests adds a listener that passes on requests, and its routes.
func (g *gateway) apiRequests(l *proxy.APIListener, parameters *tlsv3.TlsParameters) {
	route := strconv.Itoa(l.Port)
	chains := g.certified(l, parameters, func(certificate string) *listenerv3.Filter {
		if certificate == "" {
			certificate = route
		}
		return networkFilter(httpManager, g.routed(l.Protocol, "ingress_upstream_"+certificate, route))
	})
	hosts, err := g.APIHosts(l)
	if err != nil {
		g.problems = append(g.problems, err)
	}
	g.add(Route, route, g.virtualHosts(route, hosts))
	g.requests(l.Protocol, l.Port, len(l.TLS.Certificates) > 0, chains, []string{route})
}

// defaultCertificate stands for the certificate of the gateway in the mesh.
const defaultCertificate = "default"

// certified returns the filter chains of a listener: one for each certificate. If there are several, clients choose one by the server
// name, and those that ask for another name get the certificate of the gateway in the mesh. filter makes the filter for a certificate;
// without TLS, its name is empty.
func (g *gateway) certified(l *proxy.APIListener, parameters *tlsv3.TlsParameters, filter func(certificate string) *listenerv3.Filter) (chains []*listenerv3.FilterChain) {
	if len(l.TLS.Certificates) == 0 {
		return []*listenerv3.FilterChain{{Filters: []*listenerv3.Filter{filter("")}}}
	}
	add := func(name string, common *tlsv3.CommonTlsContext, match *listenerv3.FilterChainMatch) {
		common.TlsParams = parameters
		chains = append(chains, &listenerv3.FilterChain{FilterChainMatch: match, Filters: []*listenerv3.Filter{filter(name)}, TransportSocket: clientTLS(common, l.Protocol)})
	}
	hosts, err := proxy.CertificateNames(l.Certificates)
	g.warn("the certificates of the listener "+l.Name, err)
	several := len(l.Certificates) > 1
	for i, c := range l.Certificates {
		if several && len(hosts[i]) == 0 {
			continue
		}
		secret := "certificate:" + c.Name
		g.keep(Secret, secret, c, func() proto.Message { return certificate(secret, c.Certificate, c.PrivateKey) })
		var match *listenerv3.FilterChainMatch
		if several {
			match = forNames(hosts[i]...)
		}
		add(c.Name, &tlsv3.CommonTlsContext{TlsCertificateSdsSecretConfigs: []*tlsv3.SdsSecretConfig{{Name: secret, SdsConfig: ads()}}}, match)
	}
	if len(l.Certificates) != 1 {
		add(defaultCertificate, g.meshTLS(leafSecret, rootsSecret), nil)
	}
	return chains
}
