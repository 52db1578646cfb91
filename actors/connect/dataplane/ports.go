package dataplane

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
)

// localAddress returns the address of one of the local service's named ports, or of its default port for "".
func (a *activePlan) localAddress(port string) (string, error) {
	if port == "" {
		return a.local(), nil
	}
	config := &a.Service.Proxy
	p, ok := config.LocalServicePorts.Named(port)
	if !ok {
		return "", fmt.Errorf("%w: the service has no port named %.80q", errNoRoute, port)
	}
	return hostPort(cmp.Or(config.LocalServiceAddress, "127.0.0.1"), p.Port), nil
}

// portTLS returns the TLS config for an inbound connection to a port. It fails if the service has no such port.
func (a *activePlan) portTLS(port string) (*tls.Config, error) {
	if port == "" {
		return a.inboundTLS, nil
	}
	if _, err := a.localAddress(port); err != nil {
		return nil, err
	}
	config := a.inboundTLS.Clone()
	config.NextProtos = append(slices.Clip(config.NextProtos), proxy.PortALPN(port)) // crypto/tls requires a common protocol
	return config, nil
}
