package config

import (
	"math"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
)

// hidden replaces secrets. As in Consul, it does not say whether there is one.
const hidden = secret.Hidden

// DebugConfig returns the configuration as /v1/agent/self shows it: with Consul's names and forms, and without secrets. It has each key
// of the table, so a new key needs nothing here. A key without effect has the value that describes what the agent does.
func (r *Runtime) DebugConfig() map[string]any {
	r = r.public()
	all := map[string]any{}
	for i := range table {
		k := &table[i]
		if name := nameInDebugConfig(k.Path); name != "" {
			put(all, name, shownForm(name, r.valueInForce(k)))
		}
	}
	for name, value := range r.derived() {
		put(all, name, shownForm(name, value))
	}
	return all
}

// put sets a field of an object, or of an object in it.
func put(object map[string]any, name string, value any) {
	section, rest, nested := strings.Cut(name, ".")
	if !nested {
		object[name] = value
		return
	}
	inner, _ := object[section].(map[string]any)
	if inner == nil {
		inner = map[string]any{}
		object[section] = inner
	}
	put(inner, rest, value)
}

// done has what the agent does where a key has no effect, if that is not the default of the key.
var done = map[string]any{
	"ae_interval":                     time.Minute,
	"check_deregister_interval_min":   time.Minute,
	"check_reap_interval":             30 * time.Second,
	"cloud":                           map[string]any{},
	"disable_anonymous_signature":     true,
	"disable_update_check":            true,
	"performance.leave_drain_time":    time.Duration(0),
	"raft_logstore.backend":           "wal",
	"raft_logstore.disable_log_cache": true,
	"segments":                        []any{},
	"telemetry.circonus_api_app":      "",
	"use_streaming_backend":           false,
}

// valueInForce returns the value that the agent works with.
func (r *Runtime) valueInForce(k *Key) any {
	if k.Is(Supported) {
		for _, f := range runtimeFields {
			if f.path == k.Path {
				return reflect.ValueOf(r).Elem().FieldByIndex(f.index).Interface()
			}
		}
		if value := r.settings[k.Path].value; value != nil {
			return value
		}
	} else if value, ok := done[k.Path]; ok {
		return value
	}
	if s, ok := defaultsOf([]Key{*k})[k.Path]; ok {
		return s.value
	}
	return reflect.Zero(typeOf(k.Kind)).Interface()
}

// derived returns what follows from several keys, and what only Consul calls by such a name.
func (r *Runtime) derived() map[string]any {
	all := map[string]any{
		"ACLResolverSettings.ACLsEnabled":             r.ACL.Enabled,
		"ACLResolverSettings.Datacenter":              r.Datacenter,
		"ACLResolverSettings.EnterpriseMeta":          map[string]any{},
		"ACLResolverSettings.NodeName":                r.NodeName,
		"ACLTokens.DataDir":                           r.DataDir,
		"ACLTokens.EnterpriseConfig":                  map[string]any{},
		"AutoReloadConfigCoalesceInterval":            time.Second,
		"ClientAddrs":                                 strings.Fields(r.ClientAddr),
		"DNSAddrs":                                    append(withScheme("tcp", r.DNSListeners), withScheme("udp", r.DNSListeners)...),
		"DevMode":                                     r.Dev,
		"EnterpriseRuntimeConfig":                     map[string]any{},
		"GRPCAddrs":                                   withScheme("tcp", r.GRPCListeners),
		"GRPCTLSAddrs":                                withScheme("tcp", r.GRPCTLSListeners),
		"HTTPAddrs":                                   withScheme("tcp", r.HTTPListeners),
		"HTTPSAddrs":                                  withScheme("tcp", r.HTTPSListeners),
		"Locality":                                    r.Locality,
		"RPCAdvertiseAddr":                            "tcp://" + r.ServerAdvertise,
		"RPCBindAddr":                                 "tcp://" + r.ServerBind,
		"RaftLogStoreConfig.WAL.SegmentSize":          r.RaftSegmentSizeMB << 20,
		"RequestLimitsMode":                           slices.Index([]string{"disabled", "permissive", "enforcing"}, r.Limits.Requests.Mode),
		"SegmentLimit":                                0,
		"SegmentNameLimit":                            0,
		"SerfAdvertiseAddrLAN":                        tcpAddr(r.LAN.Advertise),
		"SerfAdvertiseAddrWAN":                        tcpAddr(r.WAN.Advertise),
		"SerfBindAddrLAN":                             tcpAddr(r.LAN.Bind),
		"SerfBindAddrWAN":                             tcpAddr(r.WAN.Bind),
		"TLS.AutoTLS":                                 r.TLSInForce().AutoEncrypt.Request,
		"TLS.Domain":                                  r.Domain,
		"TLS.HTTPS.UseAutoCert":                       false,
		"TLS.InternalRPC.UseAutoCert":                 false,
		"TLS.EnableAgentTLSForChecks":                 r.AllChecks.AgentTLS,
		"TLS.NodeName":                                r.NodeName,
		"TLS.ServerMode":                              r.Server,
		"TLS.ServerName":                              r.AllChecks.TLSServerName,
		"Telemetry.AllowedPrefixes":                   prefixes("+", r.Telemetry.PrefixFilter),
		"Telemetry.BlockedPrefixes":                   prefixes("-", r.Telemetry.PrefixFilter),
		"Telemetry.Disable":                           false,
		"Telemetry.PrometheusOpts.CounterDefinitions": []any{},
		"Telemetry.PrometheusOpts.GaugeDefinitions":   []any{},
		"Telemetry.PrometheusOpts.Name":               r.Telemetry.MetricsPrefix,
		"Telemetry.PrometheusOpts.SummaryDefinitions": []any{},
		"UIConfig.HCPEnabled":                         false,
		"UIConfig.MetricsProxy.AddHeaders":            hiddenHeaders(r.MetricsProxy.Headers),
	}
	if r.Locality == (Locality{}) {
		all["Locality"] = nil
	}
	return all
}

// hiddenHeaders returns headers without their values, which may be secret.
func hiddenHeaders(headers map[string]string) []any {
	all := []any{}
	for _, name := range sortedKeys(headers) {
		all = append(all, map[string]any{"Name": name, "Value": hidden})
	}
	return all
}

func prefixes(sign string, rules []string) []string {
	var all []string
	for _, rule := range rules {
		if prefix, ok := strings.CutPrefix(rule, sign); ok {
			all = append(all, prefix)
		}
	}
	return all
}

func tcpAddr(addr netip.AddrPort) string {
	if !addr.IsValid() {
		return ""
	}
	return "tcp://" + addr.String()
}

func withScheme(scheme string, listeners []messages.Listener) (all []string) {
	for _, l := range listeners {
		if l.Network == "unix" {
			all = append(all, "unix://"+l.Address)
			continue
		}
		all = append(all, scheme+"://"+l.Address)
	}
	return all
}

// hiddenByName reports whether Consul hides a string with this name, as it does for the path in KeyFile. This only keeps the
// output the same as Consul's: secrets have already been removed by their types, in Runtime.public.
func hiddenByName(name string) bool {
	name = strings.ToLower(name)
	return !strings.HasSuffix(name, "tokenfile") && !strings.HasSuffix(name, "tokenlocality") &&
		slices.ContainsFunc([]string{"key", "token", "secret", "password", "authorization", "credential", "cookie"}, func(word string) bool { return strings.Contains(name, word) })
}

// shownForm returns a value as Consul shows it in JSON. name is that of the value, or of the list that has it.
func shownForm(name string, value any) any {
	switch v := value.(type) {
	case nil:
		return nil
	case time.Duration:
		return v.String()
	case secret.Text:
		return shownForm(name, v.Reveal()) // of the public copy
	case secret.URL:
		return v.String()
	case string:
		switch last := name[strings.LastIndexByte(name, '.')+1:]; {
		case hiddenByName(last):
			return hidden
		case last == "CipherSuites":
			return shownForm("", strings.FieldsFunc(v, func(c rune) bool { return c == ',' || c == ' ' }))
		}
		return v
	case float64:
		if v < 0 || math.IsInf(v, 1) { // no limit
			return math.MaxFloat64
		}
		return v
	}
	switch v := reflect.ValueOf(value); v.Kind() {
	case reflect.Slice:
		all := make([]any, v.Len())
		for i := range all {
			all[i] = shownForm(name, v.Index(i).Interface())
		}
		return all
	case reflect.Map:
		all := make(map[string]any, v.Len())
		for _, key := range v.MapKeys() {
			all[key.String()] = shownForm(key.String(), v.MapIndex(key).Interface())
		}
		return all
	case reflect.Struct:
		all := make(map[string]any, v.NumField())
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() {
				all[f.Name] = shownForm(f.Name, v.Field(i).Interface())
			}
		}
		return all
	}
	return value
}
