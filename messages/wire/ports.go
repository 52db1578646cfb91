package wire

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// ServicePort is one of a service's named ports.
type ServicePort struct {
	Name    string
	Port    int
	Default bool // used if a client names no port
}

// ServicePorts lists a service's named ports.
type ServicePorts []ServicePort

// Default returns the number of the default port, or 0 if there are no ports. The catalog accepts ports without a default; the first
// port then takes its place.
func (ports ServicePorts) Default() (first int) {
	for _, p := range ports {
		if p.Default && p.Port != 0 {
			return p.Port
		}
		first = cmp.Or(first, p.Port)
	}
	return first
}

// Named returns the port with a name.
func (ports ServicePorts) Named(name string) (ServicePort, bool) {
	for _, p := range ports {
		if p.Name == name {
			return p, true
		}
	}
	return ServicePort{}, false
}

// DefaultPort returns the port for clients that name none.
func (s *NodeService) DefaultPort() int { return cmp.Or(s.Port, s.Ports.Default()) }

// FillDefaultPorts copies the default named ports into Port and Proxy.LocalServicePort, unless they are set. Clients and agents that
// do not know named ports then use the default port.
func (s *NodeService) FillDefaultPorts() {
	s.Port = s.DefaultPort()
	s.Proxy.LocalServicePort = cmp.Or(s.Proxy.LocalServicePort, s.Proxy.LocalServicePorts.Default())
}

var (
	errPortName    = errors.New("Ports.Name cannot be empty")
	errPortNumber  = errors.New("Ports.Port must be non-zero")
	errPortDefault = errors.New("exactly one of the Ports must be marked as Default")
)

// Validate checks that the ports have unique names and valid numbers, and that exactly one is the default.
func (ports ServicePorts) Validate() error {
	names, defaults := map[string]bool{}, 0
	for i, p := range ports {
		switch {
		case strings.TrimSpace(p.Name) == "":
			return errPortName
		case p.Port <= 0:
			return errPortNumber
		case p.Port > 65535:
			return fmt.Errorf("Ports[%d].Port cannot be %d. Must be from 0 to 65535", i, p.Port)
		case names[p.Name]:
			return fmt.Errorf("Ports.Name %q has to be unique", p.Name)
		}
		names[p.Name] = true
		if p.Default {
			defaults++
		}
	}
	if len(ports) > 0 && defaults != 1 {
		return errPortDefault
	}
	return nil
}

var meshPortName = lazyregexp.New(`^[A-Za-z0-9_.-]{1,63}$`)

// ValidMeshPortName reports whether a proxy can request a port with this name during the TLS handshake.
func ValidMeshPortName(name string) bool { return meshPortName().MatchString(name) }

// namedPortErrors checks a sidecar's LocalServicePorts and its upstreams' DestinationPort.
func namedPortErrors(p *ConnectProxyConfig) (errs []error) {
	if err := p.LocalServicePorts.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("Proxy.LocalServicePorts: %w", err))
	}
	if len(p.LocalServicePorts) > 0 && p.LocalServiceSocketPath != "" {
		errs = append(errs, errors.New("Proxy.LocalServicePorts cannot be combined with Proxy.LocalServiceSocketPath"))
	}
	for _, u := range p.Upstreams {
		switch {
		case u.DestinationPort == "":
		case !ValidMeshPortName(u.DestinationPort):
			errs = append(errs, fmt.Errorf("upstream destination port %.80q must be a port name of at most 63 letters, digits, dashes, dots and underscores", u.DestinationPort))
		case u.DestinationPeer != "" || u.DestinationType == "prepared_query":
			errs = append(errs, fmt.Errorf("upstream %q cannot have a destination port: cluster peers and prepared queries offer only the default port", u.DestinationName))
		}
	}
	return errs
}
