package envoy

import (
	"cmp"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"github.com/hashicorp/consul/api"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/wire"
)

// Leaf certificates and CA roots are SDS secrets, which clusters and listeners refer to by name. Rotating them therefore changes
// no cluster or listener, and closes no connection.

// Secret names. They are the same for all proxies, so that proxies can share the clusters that refer to them.
const (
	rootsSecret = "roots" // the mesh's CA roots
	leafSecret  = "leaf"  // the leaf certificate of the proxy's service, or of the gateway
)

// secrets adds the mesh's CA roots and the named leaf certificates.
func (c *draft) secrets(leaves map[string]*wire.IssuedCert) {
	c.addRootsSecret(rootsSecret, &tlsv3.CertificateValidationContext{TrustedCa: inline(c.ownRoots())})
	for name, leaf := range leaves {
		c.addCached(Secret, name, leaf, func() proto.Message { return certificate(name, leaf.CertPEM, leaf.PrivateKeyPEM.Reveal()) })
	}
}

// addRootsSecret adds a secret with a validation context.
func (c *draft) addRootsSecret(name string, accepted *tlsv3.CertificateValidationContext) {
	c.add(Secret, name, &tlsv3.Secret{Name: name, Type: &tlsv3.Secret_ValidationContext{ValidationContext: accepted}})
}

// ownRoots returns the mesh's CA roots as PEM.
func (c *draft) ownRoots() string {
	var pems []string
	for _, r := range c.Roots.Roots {
		pems = append(pems, r.RootCert)
	}
	return bundle(pems)
}

// bundle concatenates PEM certificates.
func bundle(pems []string) string {
	var all strings.Builder
	for _, pem := range pems {
		all.WriteString(withNewline(pem))
	}
	return all.String()
}

// certificate returns the secret with a certificate and its key, both in PEM.
func certificate(name, chain, key string) *tlsv3.Secret {
	return &tlsv3.Secret{Name: name, Type: &tlsv3.Secret_TlsCertificate{TlsCertificate: &tlsv3.TlsCertificate{
		CertificateChain: inline(withNewline(chain)), PrivateKey: inline(withNewline(key)),
	}}}
}

func withNewline(pem string) string { return strings.TrimRight(pem, "\n") + "\n" }

func inline(text string) *corev3.DataSource {
	return &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: text}}
}

// meshTLS returns the TLS context common to both directions, with the leaf and roots named as SDS secrets. The peer must present
// one of the identities; an empty list accepts any.
func (c *draft) meshTLS(leaf, roots string, identities ...string) *tlsv3.CommonTlsContext {
	var names []*tlsv3.SubjectAltNameMatcher
	for _, id := range c.Roots.InAllDomains(identities...) {
		names = append(names, &tlsv3.SubjectAltNameMatcher{SanType: tlsv3.SubjectAltNameMatcher_URI, Matcher: exactly(id)})
	}
	return &tlsv3.CommonTlsContext{
		TlsCertificateSdsSecretConfigs: []*tlsv3.SdsSecretConfig{{Name: leaf, SdsConfig: ads()}},
		ValidationContextType: &tlsv3.CommonTlsContext_CombinedValidationContext{CombinedValidationContext: &tlsv3.CommonTlsContext_CombinedCertificateValidationContext{
			DefaultValidationContext:         &tlsv3.CertificateValidationContext{MatchTypedSubjectAltNames: names},
			ValidationContextSdsSecretConfig: &tlsv3.SdsSecretConfig{Name: roots, SdsConfig: ads()},
		}},
	}
}

func exactly(text string) *matcherv3.StringMatcher {
	return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: text}}
}

// fromMesh returns the downstream TLS for a listener that only mesh services may call.
func (c *draft) fromMesh(leaf, protocol string) *corev3.TransportSocket {
	return c.incomingTLS(protocol, c.meshTLS(leaf, rootsSecret))
}

// incomingTLS returns the downstream TLS for mesh clients. It never resumes a session, because Envoy would skip validating the client's
// certificate: it would accept one that has expired since, and the principal in withURI would match none.
func (c *draft) incomingTLS(protocol string, common *tlsv3.CommonTlsContext) *corev3.TransportSocket {
	common.AlpnProtocols = proxy.ALPN[protocol]
	if c.Mesh != nil && c.Mesh.TLS != nil {
		common.TlsParams = withCurves(tlsParameters(c.Mesh.TLS.Incoming), c.Curves.Incoming)
	}
	return tlsSocket(&tlsv3.DownstreamTlsContext{
		CommonTlsContext: common, RequireClientCertificate: wrapperspb.Bool(true), DisableStatefulSessionResumption: true,
		SessionTicketKeysType: &tlsv3.DownstreamTlsContext_DisableStatelessSessionResumption{DisableStatelessSessionResumption: true},
	})
}

// toMesh returns the upstream TLS for instances with one of the identities.
func (c *draft) toMesh(sni string, identities ...string) *corev3.TransportSocket {
	return c.outgoingTLS(sni, c.meshTLS(leafSecret, rootsSecret, identities...))
}

const maxSNIBytes = 255

func (c *draft) outgoingTLS(sni string, common *tlsv3.CommonTlsContext) *corev3.TransportSocket {
	if c.Mesh != nil && c.Mesh.TLS != nil {
		common.TlsParams = withCurves(tlsParameters(c.Mesh.TLS.Outgoing), c.Curves.Outgoing)
	}
	if len(sni) > maxSNIBytes || strings.ContainsRune(sni, 0) { // Envoy would NACK it, and only gateways need it
		sni = ""
	}
	return tlsSocket(&tlsv3.UpstreamTlsContext{CommonTlsContext: common, Sni: sni})
}

func tlsSocket(context proto.Message) *corev3.TransportSocket {
	return &corev3.TransportSocket{Name: "tls", ConfigType: &corev3.TransportSocket_TypedConfig{TypedConfig: typed(context)}}
}

var tlsVersions = map[string]tlsv3.TlsParameters_TlsProtocol{
	"TLSv1_0": tlsv3.TlsParameters_TLSv1_0, "TLSv1_1": tlsv3.TlsParameters_TLSv1_1, "TLSv1_2": tlsv3.TlsParameters_TLSv1_2, "TLSv1_3": tlsv3.TlsParameters_TLSv1_3,
}

// tlsParameters returns a config entry's TLS versions and ciphers, or nil if it has none.
func tlsParameters(config *api.MeshDirectionalTLSConfig) *tlsv3.TlsParameters {
	if config == nil || config.TLSMinVersion == "" && config.TLSMaxVersion == "" && len(config.CipherSuites) == 0 {
		return nil
	}
	return &tlsv3.TlsParameters{
		TlsMinimumProtocolVersion: tlsVersions[config.TLSMinVersion], TlsMaximumProtocolVersion: tlsVersions[config.TLSMaxVersion], CipherSuites: cipherNames(config.CipherSuites),
	}
}

// withCurves adds key exchange groups to TLS parameters, which may be nil. As a client, Envoy offers TLS 1.3 only if it is told to,
// and the post-quantum group needs that version.
func withCurves(p *tlsv3.TlsParameters, names []string) *tlsv3.TlsParameters {
	if len(names) == 0 {
		return p
	}
	p = cmp.Or(p, &tlsv3.TlsParameters{})
	p.EcdhCurves, p.TlsMaximumProtocolVersion = names, cmp.Or(p.GetTlsMaximumProtocolVersion(), tlsv3.TlsParameters_TLSv1_3)
	return p
}

// cipherNames translates cipher suite names to Envoy's.
func cipherNames(suites []string) (names []string) {
	for _, s := range suites {
		if name, ok := ciphers[s]; ok {
			names = append(names, name)
		}
	}
	return names
}

var ciphers = map[string]string{
	"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256":       "ECDHE-ECDSA-AES128-GCM-SHA256",
	"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256": "ECDHE-ECDSA-CHACHA20-POLY1305",
	"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256":         "ECDHE-RSA-AES128-GCM-SHA256",
	"TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256":   "ECDHE-RSA-CHACHA20-POLY1305",
	"TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA":          "ECDHE-ECDSA-AES128-SHA",
	"TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA":            "ECDHE-RSA-AES128-SHA",
	"TLS_RSA_WITH_AES_128_GCM_SHA256":               "AES128-GCM-SHA256",
	"TLS_RSA_WITH_AES_128_CBC_SHA":                  "AES128-SHA",
	"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384":       "ECDHE-ECDSA-AES256-GCM-SHA384",
	"TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384":         "ECDHE-RSA-AES256-GCM-SHA384",
	"TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA":          "ECDHE-ECDSA-AES256-SHA",
	"TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA":            "ECDHE-RSA-AES256-SHA",
	"TLS_RSA_WITH_AES_256_GCM_SHA384":               "AES256-GCM-SHA384",
	"TLS_RSA_WITH_AES_256_CBC_SHA":                  "AES256-SHA",
}
