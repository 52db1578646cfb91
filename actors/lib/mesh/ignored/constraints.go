package ignored

import (
	"reflect"
	"slices"
	"strings"

	"github.com/go-viper/mapstructure/v2"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// constraint describes values that are accepted, because earlier releases accepted them, but are not used as written.
type constraint struct {
	in, paths string // as in Row
	violated  func(value, owner reflect.Value) bool
	text      string // continues a sentence that begins with the path
}

func (c constraint) warn(v, owner reflect.Value) (Warning, bool) {
	return Warning{Scope: Everywhere, Text: c.text}, v.IsValid() && c.violated(v, owner)
}

const portPaths = "Ports Service.Ports"

// constraints lists the checks of single values. The first one that a field violates is reported.
var constraints = []constraint{
	{
		proxies + " api-gateway", "MaxRequestHeadersKB Listeners.MaxRequestHeadersKB **.Config.max_request_headers_kb",
		invalidSetting("max_request_headers_kb"), "is not a number from 1 to 8192, so proxies use their default, or 8192 if it is larger",
	},
	{
		proxies, "**.Config.mesh_gateway_connection_age_ms", invalidSetting("mesh_gateway_connection_age_ms"),
		"is not a number from 1000 to 3600000, so proxies use their default",
	},
	{"api-gateway", "Listeners.MaxRequestHeadersKB", isTCP, "has no effect: the listener's protocol is tcp"},
	{
		proxies, "**.Config.trusted_proxies", invalidSetting("trusted_proxies"),
		"has an entry that is ignored: use IP addresses, or networks such as 10.0.0.0/24 that do not include every address",
	},
	{
		"api-gateway http-route tcp-route", "**.MaxConnections **.MaxPendingRequests **.MaxConcurrentRequests",
		isNegative, "has no effect: it is negative",
	},
	{proxies, "MaxInboundConnections **.Config.max_inbound_connections", isNegative, "has no effect: it is negative"},
	{"catalog", "Check.Type Checks.Type", lacksSessionName, "is session, but Definition.SessionName is empty, so no session changes the check's status"},
	{
		"service catalog", portPaths, func(v, _ reflect.Value) bool { return as[wire.ServicePorts](v).Validate() != nil },
		"needs unique names, numbers from 1 to 65535 and exactly one default; without a default, the first port is used",
	},
	{"service catalog", portPaths, contradictsPort, "has a default that differs from Port, so clients that name no port get Port"},
	{"service catalog", portPaths, hasNameUnfitForDNS, "has a name that DNS cannot look up: use at most 63 letters, digits, dashes and underscores, and names that differ in more than case"},
}

// as converts a part of a struct, or of parsed JSON or HCL. What does not fit stays zero.
func as[T any](v reflect.Value) (converted T) {
	if v.IsValid() {
		_ = mapstructure.WeakDecode(v.Interface(), &converted)
	}
	return converted
}

// fieldOf returns a field of a struct or map, or the zero Value.
func fieldOf(owner reflect.Value, name string) reflect.Value {
	switch owner.Kind() {
	case reflect.Struct:
		return indirect(owner.FieldByName(name))
	case reflect.Map:
		for key, value := range owner.Seq2() {
			if keyname.Equal(key.String(), name) {
				return indirect(value)
			}
		}
	}
	return reflect.Value{}
}

// invalidSetting checks a value as proxies do when they read it from a key of Proxy.Config.
func invalidSetting(key string) func(v, _ reflect.Value) bool {
	return func(v, _ reflect.Value) bool {
		g, err := proxy.GatewayOf(map[string]any{key: v.Interface()})
		if err == nil {
			_, err = g.Forwarding()
		}
		return err != nil
	}
}

func isNegative(v, _ reflect.Value) bool { return as[float64](v) < 0 }

func isTCP(v, listener reflect.Value) bool {
	return isSet(v) && strings.EqualFold(as[string](fieldOf(listener, "Protocol")), "tcp")
}

func lacksSessionName(v, check reflect.Value) bool {
	return as[string](v) == wire.CheckTypeSession && !isSet(fieldOf(fieldOf(check, "Definition"), "SessionName"))
}

func contradictsPort(v, service reflect.Value) bool {
	port, named := as[int](fieldOf(service, "Port")), as[wire.ServicePorts](v).Default()
	return port != 0 && named != 0 && port != named
}

var dnsLabel = lazyregexp.New(`^[A-Za-z0-9_-]{1,63}$`)

func hasNameUnfitForDNS(v, _ reflect.Value) bool {
	seen := map[string]bool{}
	return slices.ContainsFunc(as[wire.ServicePorts](v), func(p wire.ServicePort) bool {
		name := strings.ToLower(p.Name)
		repeated := seen[name]
		seen[name] = true
		return repeated || !dnsLabel().MatchString(p.Name)
	})
}
