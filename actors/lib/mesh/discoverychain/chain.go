// Package discoverychain compiles discovery chains.
//
// A service's discovery chain says where its traffic goes: through its router, then splitters, then resolvers, to the instances
// of one or more services. It is compiled from config entries.
//
//	actors/lib/state ──Check────▶ discoverychain: is this config entry valid?
//	                 ──Compile──▶ discoverychain: the response to DiscoveryChain.Get
//
// The package is pure and knows no tables: the caller supplies a function that looks up config entries.
package discoverychain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// Entries looks up a config entry, in the form that wire.PlainEntry returns. It returns nil if the entry does not exist.
type Entries func(kind, name string) wire.ConfigEntry

// Find returns an entry, or the zero value if it does not exist.
func Find[E wire.ConfigEntry](entries Entries, kind, name string) E {
	e, _ := entries(kind, name).(E)
	return e
}

// Resolver returns the service-resolver entry of a service, or nil.
func (e Entries) Resolver(service string) *api.ServiceResolverConfigEntry {
	return Find[*api.ServiceResolverConfigEntry](e, api.ServiceResolver, service)
}

// Splitter returns the service-splitter entry of a service, or nil.
func (e Entries) Splitter(service string) *api.ServiceSplitterConfigEntry {
	return Find[*api.ServiceSplitterConfigEntry](e, api.ServiceSplitter, service)
}

// Router returns the service-router entry of a service, or nil.
func (e Entries) Router(service string) *api.ServiceRouterConfigEntry {
	return Find[*api.ServiceRouterConfigEntry](e, api.ServiceRouter, service)
}

// Defaults returns the service-defaults entry of a service, or nil.
func (e Entries) Defaults(service string) *api.ServiceConfigEntry {
	return Find[*api.ServiceConfigEntry](e, api.ServiceDefaults, service)
}

// ProxyDefaults returns the proxy-defaults entry, or nil.
func (e Entries) ProxyDefaults() *api.ProxyConfigEntry {
	return Find[*api.ProxyConfigEntry](e, api.ProxyDefaults, api.ProxyConfigGlobal)
}

// Protocol returns the protocol of a service.
func (e Entries) Protocol(service string) string {
	protocol := ""
	if d := e.Defaults(service); d != nil {
		protocol = d.Protocol
	} else if all := e.ProxyDefaults(); all != nil {
		protocol = configText(all.Config, "protocol")
	}
	return strings.ToLower(cmp.Or(protocol, "tcp"))
}

// configText returns a proxy config value as a string. Keys are case-insensitive.
func configText(config map[string]any, key string) string {
	value, ok := config[key]
	for k, v := range config {
		if !ok && strings.EqualFold(k, key) {
			value = v
		}
	}
	switch v := value.(type) {
	case nil:
		return ""
	case string:
		return v
	case []byte:
		return string(v)
	case bool, int64, uint64, float64:
		return fmt.Sprint(v)
	default:
		return ""
	}
}

// IsHTTP reports whether requests of a protocol can be routed and split.
func IsHTTP(protocol string) bool {
	return slices.Contains([]string{"http", "http2", "grpc"}, protocol)
}
