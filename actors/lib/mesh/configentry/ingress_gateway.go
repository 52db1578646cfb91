package configentry

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
	"github.com/actor-consul/consul/messages/wire"
)

func normalizeIngressGateway(e *api.IngressGatewayConfigEntry) {
	for i := range e.Listeners {
		l := &e.Listeners[i]
		l.Protocol = cmp.Or(strings.ToLower(l.Protocol), "tcp")
	}
	if d := e.Defaults; d != nil {
		for _, limit := range []**uint32{&d.MaxConnections, &d.MaxPendingRequests, &d.MaxConcurrentRequests} {
			if *limit == nil {
				*limit = new(uint32)
			}
		}
	}
}

func checkIngressGateway(e *api.IngressGatewayConfigEntry) error {
	if err := checkGatewayTLS(&e.TLS); err != nil {
		return err
	}
	ports := map[int]bool{}
	for _, l := range e.Listeners {
		if ports[l.Port] {
			return fmt.Errorf("port %d declared on two listeners", l.Port)
		}
		ports[l.Port] = true
		if err := checkIngressListener(e, l); err != nil {
			return err
		}
	}
	return nil
}

func checkGatewayTLS(t *api.GatewayTLSConfig) error {
	if t == nil {
		return nil
	}
	return checkTLS(t.TLSMinVersion, t.TLSMaxVersion, t.CipherSuites)
}

// jointTLS returns a listener's TLS versions and cipher suites, with the gateway's as defaults.
func jointTLS(gateway api.GatewayTLSConfig, listener *api.GatewayTLSConfig) *api.GatewayTLSConfig {
	if listener == nil {
		return &gateway
	}
	joint := &api.GatewayTLSConfig{
		TLSMinVersion: cmp.Or(listener.TLSMinVersion, gateway.TLSMinVersion), TLSMaxVersion: cmp.Or(listener.TLSMaxVersion, gateway.TLSMaxVersion), CipherSuites: listener.CipherSuites,
	}
	if len(joint.CipherSuites) == 0 {
		joint.CipherSuites = gateway.CipherSuites
	}
	return joint
}

func checkIngressListener(e *api.IngressGatewayConfigEntry, l api.IngressListener) error {
	switch {
	case !slices.Contains([]string{"tcp", "http", "http2", "grpc"}, l.Protocol):
		return fmt.Errorf("protocol must be 'tcp', 'http', 'http2', or 'grpc'. '%s' is an unsupported protocol", l.Protocol)
	case len(l.Services) == 0:
		return fmt.Errorf("No service declared for listener with port %d", l.Port)
	case l.Protocol == "tcp" && len(l.Services) > 1:
		return fmt.Errorf("Multiple services per listener are only supported for L7 protocols, 'http', 'grpc' and 'http2' (listener on port %d)", l.Port)
	}
	if err := checkGatewayTLS(l.TLS); err != nil {
		return err
	}
	if err := checkGatewayTLS(jointTLS(e.TLS, l.TLS)); err != nil {
		return fmt.Errorf("the listener on port %d, with the settings inherited from the gateway: %w", l.Port, err)
	}
	names, hosts := map[string]bool{}, map[string]bool{}
	for _, s := range l.Services {
		for _, h := range []struct {
			of     string
			change *api.HTTPHeaderModifiers
		}{{"request", s.RequestHeaders}, {"response", s.ResponseHeaders}} {
			if l.Protocol == "tcp" && h.change != nil && len(h.change.Add)+len(h.change.Set)+len(h.change.Remove) > 0 {
				return fmt.Errorf("%s headers only valid for http, http2 and grpc protocols (service %q on listener on port %d)", h.of, s.Name, l.Port)
			}
		}
		if err := checkIngressService(l, s); err != nil {
			return fmt.Errorf("%w (listener on port %d)", err, l.Port)
		}
		if names[s.Name] {
			return fmt.Errorf("Service %s cannot be added multiple times (listener on port %d)", s.Name, l.Port)
		}
		names[s.Name] = true
		if err := checkSDS(e, l, s); err != nil {
			return err
		}
		for _, host := range s.Hosts {
			if hosts[host] {
				return fmt.Errorf("Hosts must be unique within a specific listener (listener on port %d)", l.Port)
			}
			hosts[host] = true
			if err := checkHost(host, e.TLS.Enabled); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkIngressService validates one service of a listener in isolation. The caller adds the port to the error.
func checkIngressService(l api.IngressListener, s api.IngressService) error {
	tcp := l.Protocol == "tcp"
	switch {
	case tcp && s.Name == wire.WildcardName:
		return errors.New("Wildcard service name is only valid for protocol = 'http'")
	case tcp && len(s.Hosts) > 0:
		return errors.New("Associating hosts to a service is not supported for the tcp protocol")
	case s.Name == "":
		return errors.New("Service name cannot be blank")
	case s.Name == wire.WildcardName && len(s.Hosts) > 0:
		return errors.New("Associating hosts to a wildcard service is not supported")
	}
	return first(routecheck.Line("Hosts", strings.Join(s.Hosts, "")), routecheck.Written.Headers(s.RequestHeaders, s.ResponseHeaders))
}

// checkSDS validates a listener's SDS settings. A service inherits missing fields from its listener, and a listener
// from the gateway.
func checkSDS(e *api.IngressGatewayConfigEntry, l api.IngressListener, s api.IngressService) error {
	var gateway, listener, service api.GatewayTLSSDSConfig
	if e.TLS.SDS != nil {
		gateway = *e.TLS.SDS
	}
	if l.TLS != nil && l.TLS.SDS != nil {
		listener = *l.TLS.SDS
	}
	if s.TLS != nil && s.TLS.SDS != nil {
		service = *s.TLS.SDS
	}
	const noCluster, noCertificate = "TLS.SDS.ClusterName is required if CertResource is set", "TLS.SDS.CertResource is required if ClusterName is set"
	switch {
	case gateway.ClusterName == "" && gateway.CertResource != "":
		return errors.New(noCluster)
	case gateway.ClusterName != "" && gateway.CertResource == "" && listener.CertResource == "":
		return fmt.Errorf(noCertificate+" for gateway (listener on port %d)", l.Port)
	case listener.ClusterName != "" && listener.CertResource == "":
		return fmt.Errorf(noCertificate+" for listener (listener on port %d)", l.Port)
	case listener.CertResource != "" && listener.ClusterName == "" && gateway.ClusterName == "":
		return fmt.Errorf(noCluster+" (listener on port %d)", l.Port)
	case service.CertResource != "" && len(s.Hosts) == 0:
		return fmt.Errorf("A service specifying TLS.SDS.CertResource must have at least one item in Hosts (service %q on listener on port %d)", s.Name, l.Port)
	case service.CertResource != "" && cmp.Or(service.ClusterName, listener.ClusterName, gateway.ClusterName) == "":
		return fmt.Errorf(noCluster+" (service %q on listener on port %d)", s.Name, l.Port)
	}
	return nil
}

// checkHost validates one of a service's host names. With TLS, the name goes into the gateway's certificate.
func checkHost(host string, tls bool) error {
	switch _, isName := dns.IsDomainName(host); {
	case host == "*" && tls:
		return errors.New("Host '*' is not allowed when TLS is enabled, all hosts must be valid DNS records to add as a DNSSAN")
	case host == "*":
		return nil
	case !isName:
		return fmt.Errorf("Host %q must be a valid DNS hostname", host)
	case strings.Contains(strings.TrimPrefix(host, "*."), "*"):
		return fmt.Errorf("Host %q is not valid, a wildcard specifier is only allowed as the leftmost label", host)
	}
	return nil
}

func relatedToIngressGateway(e *api.IngressGatewayConfigEntry, yield func(string) bool) {
	for _, listener := range e.Listeners {
		for _, service := range listener.Services {
			if service.Name != wire.WildcardName && !yield(service.Name) {
				return
			}
		}
	}
}

func ingressGatewayConflicts(stored Stored, name string, _, _ *api.IngressGatewayConfigEntry) error {
	return checkGatewayName(stored, name, api.IngressGateway, api.TerminatingGateway)
}

// checkGatewayName returns an error if a gateway of the other kind has the name.
func checkGatewayName(stored Stored, name, kind, other string) error {
	if stored.Entry(other, name) != nil {
		return fmt.Errorf("cannot create a %q config entry with name %q, a %q config entry with that name already exists", kind, name, other)
	}
	return nil
}
