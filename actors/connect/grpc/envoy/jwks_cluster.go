package envoy

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strconv"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/envoytype"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/secret"
)

var errNoSystemRoots = errors.New("the agent's host has no system CA certificates to verify the server with: install them and restart the agent")

// jwksClusters adds the clusters from which Envoy fetches the providers' JWKS. Without its cluster, a provider's JWTs are all invalid.
func (c *draft) jwksClusters(names []string) {
	type inputs struct {
		provider string
		remote   *api.RemoteJWKS
	}
	for _, name := range names {
		p := c.Tokens.Providers[name]
		if p == nil || p.JSONWebKeySet == nil || p.JSONWebKeySet.Remote == nil {
			continue
		}
		cluster := cached(c, inputs{name, p.JSONWebKeySet.Remote}, func() encoded {
			r, err := c.jwksCluster(name, p.JSONWebKeySet.Remote)
			return encoded{r, err}
		})
		if cluster.err != nil { // the configuration stays complete, so that Envoy drops an earlier cluster
			c.problems = append(c.problems, proxy.Refusal("the "+api.JWTProvider+" "+name, cluster.err))
			continue
		}
		c.resources.Of[Cluster][jwksClusterName(name)] = cluster.resource
	}
}

func (c *draft) jwksCluster(provider string, r *api.RemoteJWKS) (*Resource, error) {
	u, err := url.ParseRequestURI(r.URI)
	if err != nil {
		return nil, secret.URLError(err)
	}
	port := map[string]int{"http": 80, "https": 443}[u.Scheme]
	if u.Port() != "" {
		if port, err = strconv.Atoi(u.Port()); err != nil {
			return nil, err
		}
	}
	name := jwksClusterName(provider)
	cluster := fields{
		"name": name, "type": string(api.DiscoveryTypeStrictDNS), "wait_for_warm_on_init": false, // a hung DNS server delays nothing else
		"load_assignment": fields{"cluster_name": name, "endpoints": []fields{{"lb_endpoints": []fields{{
			"endpoint": fields{"address": fields{"socket_address": fields{"address": u.Hostname(), "port_value": port}}},
		}}}}},
	}
	how := cmp.Or(r.JWKSCluster, &api.JWKSCluster{})
	if how.DiscoveryType != "" {
		cluster["type"] = string(how.DiscoveryType)
	}
	if how.ConnectTimeout > 0 {
		cluster["connect_timeout"] = seconds(how.ConnectTimeout)
	}
	if u.Scheme == "https" {
		context, err := c.verifyingTLS(u.Hostname(), cmp.Or(how.TLSCertificates, &api.JWKSTLSCertificate{}))
		if err != nil {
			return nil, fmt.Errorf("%w, or set JWKSCluster.TLSCertificates.TrustedCA", err)
		}
		cluster["transport_socket"] = fields{"name": "tls", "typed_config": context}
	}
	body, err := envoytype.Build("envoy.config.cluster.v3.Cluster", cluster)
	if err != nil {
		return nil, err
	}
	return resource(body), nil
}

const tlsContext = "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext"

// verifyingTLS returns the TLS context that verifies an HTTPS server. Envoy verifies nothing without trusted_ca, even with a certificate
// provider.
func (c *draft) verifyingTLS(host string, certificates *api.JWKSTLSCertificate) (fields, error) {
	var trusted fields
	switch ca := cmp.Or(certificates.TrustedCA, &api.JWKSTLSCertTrustedCA{}); {
	case len(ca.InlineBytes) > 0:
		trusted = fields{"inline_bytes": ca.InlineBytes}
	case ca.InlineString != "":
		trusted = fields{"inline_string": ca.InlineString}
	case ca.EnvironmentVariable != "":
		trusted = fields{"environment_variable": ca.EnvironmentVariable}
	case ca.Filename != "":
		trusted = fields{"filename": ca.Filename}
	case c.systemRoots != nil && c.systemRoots() != "":
		trusted = fields{"inline_string": c.systemRoots()}
	default:
		return nil, errNoSystemRoots
	}
	server := serverAt(host)
	validation := fields{"trusted_ca": trusted, "match_typed_subject_alt_names": []fields{{"san_type": server.sanType, "matcher": fields{"exact": server.san}}}}
	if p := certificates.CaCertificateProviderInstance; p != nil {
		validation["ca_certificate_provider_instance"] = fields{"instance_name": p.InstanceName, "certificate_name": p.CertificateName}
	}
	return fields{"@type": tlsContext, "sni": server.sni, "common_tls_context": fields{"validation_context": validation}}, nil
}
