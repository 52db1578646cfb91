// Package overrides finds the settings that put code or raw configuration into Envoy: Lua, Wasm and property-override extensions, and
// escape hatches such as envoy_listener_json. Whoever writes one can read the proxy's files, keys and traffic, and remove its intentions.
// A registration's access log file also counts, because it makes the proxy write chosen text to any file.
package overrides

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/wire"
)

// Override is one such setting.
type Override struct {
	Name  string // the extension's name, or the key as written
	place string // the upstream that it applies to; empty: the whole proxy
	value string // as JSON; empty if it cannot be encoded
}

// List holds the overrides of one registration or config entry.
type List []Override

// Added returns an override that approved does not contain with the same place and value.
func (l List) Added(approved List) (Override, bool) {
	for _, o := range l {
		if o.value == "" || !slices.Contains(approved, o) {
			return o, true
		}
	}
	return Override{}, false
}

// Denied adds the reason for requiring mesh:write to a permission error.
func (o Override) Denied(err error) error {
	return fmt.Errorf("%w: %q needs it, because connect.envoy_overrides_require_mesh_write is on", err, o.Name)
}

// InProxy returns the overrides in a proxy's registration.
func InProxy(p *wire.ConnectProxyConfig) List {
	var l List
	for _, e := range p.EnvoyExtensions {
		l.addExtension(api.EnvoyExtension(e))
	}
	if path := p.AccessLogs.Path; path != "" {
		l = append(l, Override{Name: "AccessLogs.Path", value: strconv.Quote(path)})
	}
	l.addConfig("", p.Config)
	for _, u := range p.Upstreams {
		l.addConfig(upstream(u.DestinationName, u.DestinationPeer), u.Config)
	}
	return l
}

// InEntry returns the overrides in a service-defaults entry. proxy-defaults, the only other kind that has any, always needs mesh:write.
func InEntry(entry wire.ConfigEntry) List {
	e, ok := wire.PlainEntry(entry).(*api.ServiceConfigEntry)
	if !ok {
		return nil
	}
	var l List
	for _, extension := range e.EnvoyExtensions {
		l.addExtension(extension)
	}
	if e.UpstreamConfig == nil {
		return l
	}
	for _, u := range append([]*api.UpstreamConfig{e.UpstreamConfig.Defaults}, e.UpstreamConfig.Overrides...) {
		if u != nil {
			l.addConfig(upstream(u.Name, u.Peer), map[string]any{"EnvoyListenerJSON": u.EnvoyListenerJSON, "EnvoyClusterJSON": u.EnvoyClusterJSON})
		}
	}
	return l
}

func upstream(name, peer string) string { return fmt.Sprintf("%q %q", name, peer) }

func (l *List) addExtension(e api.EnvoyExtension) {
	if slices.Contains([]string{api.BuiltinLuaExtension, api.BuiltinWasmExtension, api.BuiltinPropertyOverrideExtension}, e.Name) {
		value, _ := json.Marshal(e.Arguments) // an empty value is never approved
		*l = append(*l, Override{Name: e.Name, value: string(value)})
	}
}

func (l *List) addConfig(place string, config map[string]any) {
	for _, key := range slices.Sorted(maps.Keys(config)) {
		if IsEscapeHatch(key) && config[key] != nil && config[key] != "" {
			value, _ := json.Marshal(config[key]) // an empty value is never approved
			*l = append(*l, Override{Name: key, place: place, value: string(value)})
		}
	}
}

// IsEscapeHatch reports whether a key of Proxy.Config or Upstream.Config holds raw Envoy configuration.
func IsEscapeHatch(key string) bool {
	key = keyname.Fold(key)
	return strings.HasPrefix(key, "envoy") && (strings.HasSuffix(key, "json") || strings.HasSuffix(key, "jsontpl"))
}
