package configentry

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
	"github.com/actor-consul/consul/messages/lazyregexp"
)

func normalizeAPIGateway(e *api.APIGatewayConfigEntry) {
	for i := range e.Listeners {
		l := &e.Listeners[i]
		l.Protocol = strings.ToLower(l.Protocol)
		for j := range l.TLS.Certificates {
			l.TLS.Certificates[j].Kind = cmp.Or(l.TLS.Certificates[j].Kind, api.InlineCertificate)
		}
	}
}

// listenerName matches dot-separated DNS labels.
var listenerName = lazyregexp.New(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`)

func checkAPIGateway(e *api.APIGatewayConfigEntry) error {
	if len(e.Listeners) == 0 {
		return errors.New("api gateway must have at least one listener")
	}
	names, ports := map[string]bool{}, map[int]api.APIGatewayListener{}
	for _, l := range e.Listeners {
		if !listenerName().MatchString(l.Name) {
			return fmt.Errorf("listener name %q is invalid, must be at least 1 character and contain only letters, numbers, or dashes", l.Name)
		}
		if names[l.Name] {
			return fmt.Errorf("found multiple listeners with the name %q", l.Name)
		}
		names[l.Name] = true
	}
	for _, l := range e.Listeners {
		// Listeners on one port share a socket, and may differ only in their certificates.
		if other, shared := ports[l.Port]; shared && (other.Hostname != l.Hostname || other.Protocol != l.Protocol) {
			return fmt.Errorf("listeners %q and %q cannot be merged", other.Name, l.Name)
		}
		ports[l.Port] = l
	}
	for _, l := range e.Listeners {
		if err := checkAPIGatewayListener(l); err != nil {
			return err
		}
	}
	return nil
}

func checkAPIGatewayListener(l api.APIGatewayListener) error {
	switch {
	case !slices.Contains([]string{"tcp", "http", "http2", "grpc"}, l.Protocol):
		return fmt.Errorf("unsupported listener protocol %q, must be one of 'tcp', 'http', 'http2', or 'grpc'", l.Protocol)
	case l.Protocol == "tcp" && l.Hostname != "":
		return errors.New("hostname specification is not supported when using TCP")
	case l.Port < 1 || l.Port > 65535:
		return fmt.Errorf("listener port %d not in the range 1-65535", l.Port)
	case strings.Contains(strings.TrimPrefix(l.Hostname, "*."), "*"):
		return fmt.Errorf("host %q is not valid, a wildcard specifier is only allowed as the left-most label", l.Hostname)
	}
	for _, c := range l.TLS.Certificates {
		switch {
		case !slices.Contains([]string{api.InlineCertificate, api.FileSystemCertificate}, c.Kind):
			return fmt.Errorf("unsupported certificate kind: %q, must be 'inline-certificate'", c.Kind)
		case c.Name == "":
			return errors.New("certificate reference must have a name")
		}
	}
	return first(routecheck.Line("Hostname", l.Hostname), checkTLS(l.TLS.MinVersion, l.TLS.MaxVersion, l.TLS.CipherSuites))
}

type (
	renderedListener struct {
		api.APIGatewayListener
		TLS renderedListenerTLS
	}
	renderedListenerTLS struct {
		Certificates []api.ResourceReference
		SDS          *api.GatewayTLSSDSConfig `json:",omitempty"`
		MaxVersion   string
		MinVersion   string
		CipherSuites []string
	}
)

func renderAPIGateway(e *api.APIGatewayConfigEntry) any {
	var listeners []renderedListener
	for _, l := range e.Listeners {
		listeners = append(listeners, renderedListener{l, renderedListenerTLS(l.TLS)})
	}
	return &struct {
		*api.APIGatewayConfigEntry
		TLS       *api.GatewayTLSConfig `json:",omitempty"`
		Listeners []renderedListener
	}{e, orNone(e.TLS), listeners}
}

func apiGatewayStatus(e *api.APIGatewayConfigEntry) *api.ConfigEntryStatus { return &e.Status }
