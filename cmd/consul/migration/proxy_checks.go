package migration

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// reportProxyChecks reports the entries for which proxies verify more than Consul's do. It adds their kinds to affected.
func reportProxyChecks(c *cluster, byKind map[string][]json.RawMessage, affected map[string]bool) {
	var defaults map[string]any // proxy-defaults comes first
	for _, kind := range []string{api.ProxyDefaults, api.ServiceDefaults, api.JWTProvider, api.TerminatingGateway, api.IngressGateway, api.APIGateway} {
		before := len(c.findings)
		for _, text := range byKind[kind] {
			e, _ := api.MakeConfigEntry(kind, "") // the client knows these kinds
			if json.Unmarshal(text, e) != nil {
				c.add(Unchecked, kind+" "+e.GetName(), "the entry cannot be read", "check its authorization and TLS settings by hand")
				continue
			}
			switch subject := kind + " " + e.GetName(); e := e.(type) {
			case *api.ProxyConfigEntry:
				defaults = e.Config
				reportFailureMode(c, subject, e.EnvoyExtensions)
			case *api.ServiceConfigEntry:
				reportFailureMode(c, subject, e.EnvoyExtensions)
			case *api.JWTProviderConfigEntry:
				reportKeyServer(c, subject, e.JSONWebKeySet)
			case *api.TerminatingGatewayConfigEntry:
				reportLinkedTLS(c, subject, e.Services)
			case *api.IngressGatewayConfigEntry:
				if slices.ContainsFunc(e.Listeners, func(l api.IngressListener) bool { return proxy.IsHTTP(l.Protocol) }) {
					reportForwardedFor(c, subject, defaults)
				}
			case *api.APIGatewayConfigEntry:
				if slices.ContainsFunc(e.Listeners, func(l api.APIGatewayListener) bool { return proxy.IsHTTP(l.Protocol) }) {
					reportForwardedFor(c, subject, defaults)
				}
			}
		}
		affected[kind] = affected[kind] || len(c.findings) > before
	}
}

func reportFailureMode(c *cluster, entry string, extensions []api.EnvoyExtension) {
	for _, x := range extensions {
		args, _ := extension.Read(x.Name, x.Arguments) // proxies skip an optional extension with invalid arguments
		if authz, ok := args.(*extension.ExtAuthz); ok && !x.Required && !authz.Config.FailureModeAllow {
			c.warn(entry+": optional extension "+x.Name, "traffic is denied instead of allowed if the check cannot be made: its service fails "+
				"or is not an upstream of the proxy, the service is behind a terminating gateway, or an HttpService checks a TCP service",
				"if the check is only advisory, set Config.FailureModeAllow = true in its Arguments")
		}
	}
}

func reportKeyServer(c *cluster, entry string, keys *api.JSONWebKeySet) {
	if keys == nil || keys.Remote == nil || !strings.HasPrefix(strings.ToLower(keys.Remote.URI), "https:") {
		return
	}
	const effect = "Envoy rejects the provider's JWTs unless the server's certificate is valid for the host in the URI"
	if how := keys.Remote.JWKSCluster; how != nil && how.TLSCertificates != nil && how.TLSCertificates.TrustedCA != nil {
		c.warn(entry+": HTTPS key server", effect, "use a host name that the certificate has")
		return
	}
	c.warn(entry+": HTTPS key server without TrustedCA", effect+", and is signed by one of the agent's system CAs",
		"for a private CA, set JWKSCluster.TLSCertificates.TrustedCA")
}

func reportLinkedTLS(c *cluster, entry string, services []api.LinkedService) {
	var noSNI, noCA []string
	for _, s := range services {
		switch {
		case s.CAFile != "" && s.SNI == "":
			noSNI = append(noSNI, s.Name)
		case s.CAFile == "" && s.SNI != "":
			noCA = append(noCA, s.Name)
		}
	}
	if len(noSNI) > 0 {
		c.warn(entry+": CAFile without SNI for "+some(noSNI), "each instance's certificate must be valid for its registered host name or IP address",
			"if the certificates have another name, set SNI to it")
	}
	if len(noCA) > 0 {
		c.add(Blocks, entry+": SNI without CAFile for "+some(noCA), "the gateway closes their connections instead of forwarding them without TLS",
			"add CAFile to connect over TLS, or remove SNI to connect as before")
	}
}

func reportForwardedFor(c *cluster, entry string, defaults map[string]any) {
	settings, _ := proxy.GatewayOf(defaults) // reportIgnored lists invalid settings
	if f, _ := settings.Forwarding(); f != nil && f.AppendOnly {
		c.add(Differs, entry+": X-Forwarded-For", "the gateway appends the client's address, unless its Proxy.Config sets forwarded_headers or trusted_proxies",
			`behind a load balancer, make services skip one more address, or set forwarded_headers = "keep"`)
	}
}
