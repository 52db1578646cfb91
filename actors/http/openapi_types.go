package http

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	consul "github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-metrics"

	"github.com/actor-consul/consul/actors/http/openapi"
	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// schemaOverrides describes the types whose JSON differs from their Go fields, and names the schemas.
func schemaOverrides() openapi.Overrides {
	all := encodingOverrides()
	for t, name := range schemaNames() {
		o := all[t]
		o.Name = name
		all[t] = o
	}
	addConfigEntries(all)
	return all
}

// schemaNames names the types whose Go name is ambiguous or unclear outside the code. Generated clients use these names.
func schemaNames() map[reflect.Type]string {
	return map[reflect.Type]string{
		reflect.TypeFor[wire.DirEntry]():          "KVPair",
		reflect.TypeFor[wire.Coordinate]():        "NodeCoordinate",
		reflect.TypeFor[wire.IndexedCARoots]():    "CARootList",
		reflect.TypeFor[wire.IssuedCertWithKey](): "LeafCertificate",
		reflect.TypeFor[autopilotJSON]():          "AutopilotConfiguration",
		reflect.TypeFor[federationStateJSON]():    "FederationState",
		reflect.TypeFor[wire.TxnReadResponse]():   "TxnResponse",
		reflect.TypeFor[idResponse]():             "IDResponse",
		reflect.TypeFor[cpuInfo]():                "CPUInfo",
		reflect.TypeFor[self]():                   "AgentSelf",
		reflect.TypeFor[shownService]():           "LocalService",
		reflect.TypeFor[shownTemplate]():          "ACLPolicyTemplate",
		reflect.TypeFor[metrics.MetricsSummary](): "Metrics",

		reflect.TypeFor[trafficrpc.Traffic](): "TrafficSummary",
		reflect.TypeFor[telemetry.Total]():    "TrafficTotal",
		reflect.TypeFor[telemetry.Pair]():     "TrafficPair",
		reflect.TypeFor[telemetry.Service]():  "TrafficService",
		reflect.TypeFor[telemetry.Subset]():   "TrafficSubset",
		reflect.TypeFor[telemetry.Point]():    "TrafficPoint",
		reflect.TypeFor[telemetry.Coverage](): "TrafficCoverage",

		// Without a name, generators create a type for each field, and some of those names collide.
		reflect.TypeFor[map[string]any]():      "AnyMap",
		reflect.TypeFor[map[string]string]():   "StringMap",
		reflect.TypeFor[map[string][]string](): "StringListMap",

		// The Go client and package wire both have types with these names.
		reflect.TypeFor[consul.HealthCheck]():            "AgentHealthCheck",
		reflect.TypeFor[consul.HealthCheckDefinition]():  "AgentHealthCheckDefinition",
		reflect.TypeFor[consul.Locality]():               "AgentLocality",
		reflect.TypeFor[consul.ServiceAddress]():         "AgentServiceAddress",
		reflect.TypeFor[consul.ServicePort]():            "AgentServicePort",
		reflect.TypeFor[consul.Upstream]():               "AgentUpstream",
		reflect.TypeFor[consul.AccessLogsConfig]():       "EntryAccessLogsConfig",
		reflect.TypeFor[consul.EnvoyExtension]():         "EntryEnvoyExtension",
		reflect.TypeFor[consul.ExposeConfig]():           "EntryExposeConfig",
		reflect.TypeFor[consul.ExposePath]():             "EntryExposePath",
		reflect.TypeFor[consul.MeshGatewayConfig]():      "EntryMeshGatewayConfig",
		reflect.TypeFor[consul.TransparentProxyConfig](): "EntryTransparentProxyConfig",
	}
}

func encodingOverrides() openapi.Overrides {
	// These durations are strings in responses (text), or at least may be strings in requests (either).
	text := &openapi.Schema{Type: "string", Description: "A duration such as `10s`."}
	either := &openapi.Schema{
		Description: "A duration. Responses use nanoseconds; requests may also use a string such as `10s`.",
		OneOf:       []*openapi.Schema{{Type: "integer", Format: "int64"}, {Type: "string"}},
	}
	fields := func(s *openapi.Schema, names ...string) openapi.Override {
		o := openapi.Override{Fields: map[string]*openapi.Schema{}}
		for _, name := range names {
			o.Fields[name] = s
		}
		return o
	}
	checkDurations := []string{"Interval", "Timeout", "DeregisterCriticalServiceAfter"}
	storedCheck, checkType := fields(text, checkDurations...), fields(either, append(checkDurations, "TTL")...)
	storedCheck.Fields["TTL"] = either
	checkType.Fields["Args"] = &openapi.Schema{Type: "array", Items: &openapi.Schema{Type: "string"}, Description: "The command of a script check."}
	newCheck := openapi.Override{Fields: maps.Clone(checkType.Fields), Omit: []string{"Token"}}
	newCheck.Fields["ID"] = &openapi.Schema{Type: "string", Description: "The check ID. The default is the name."}
	withoutToken := openapi.Override{Omit: []string{"Token"}} // the token comes from the request, not from its body
	joinTokenRequest := openapi.Override{Name: "JoinTokenRequest", Fields: map[string]*openapi.Schema{
		"TTL":       {Type: "string", Description: "A duration such as `24h`. The default is one hour, or one year with `FailedTTL`."},
		"FailedTTL": {Type: "string", Description: "A duration such as `1m`. It makes the token's nodes ephemeral: they are removed when they leave, or have been failed for this long."},
	}}
	return openapi.Overrides{
		reflect.TypeFor[credentialrpc.Status]():          {Name: "CredentialsStatus"},
		reflect.TypeFor[credentialrpc.NodeStatus]():      {Name: "NodeCredentials"},
		reflect.TypeFor[credentialrpc.Keys]():            {Name: "RotatedKeys"},
		reflect.TypeFor[credentialrpc.Rotation]():        {Name: "CredentialsRotation"},
		reflect.TypeFor[credentialrpc.RotateBody]():      {Name: "RotateCredentialsRequest"},
		reflect.TypeFor[credentialrpc.CreateTokenBody](): joinTokenRequest,
		reflect.TypeFor[credentialrpc.RemoveResponse]():  {Name: "RemovedNode"},

		reflect.TypeFor[json.RawMessage]():              {Like: reflect.TypeFor[map[string]any]()},
		reflect.TypeFor[duration]():                     {Schema: text},
		reflect.TypeFor[autopilotJSON]():                fields(text, "LastContactThreshold", "ServerStabilizationTime"),
		reflect.TypeFor[chainOverrides]():               {Fields: chainOverrideFields(text)},
		reflect.TypeFor[expandedToken]():                {Optional: true}, // without ?expanded, it is only a token
		reflect.TypeFor[wire.TxnReadResponse]():         {Optional: true}, // a write has no fields of a read
		reflect.TypeFor[wire.KVOp]():                    {Schema: openapi.StringOf(slices.Concat(kvReads, kvWrites)...)},
		reflect.TypeFor[wire.CheckType]():               checkType,
		reflect.TypeFor[wire.CheckDefinition]():         newCheck,
		reflect.TypeFor[wire.HealthCheckDefinition]():   storedCheck,
		reflect.TypeFor[wire.RegisterRequest]():         withoutToken,
		reflect.TypeFor[wire.DeregisterRequest]():       withoutToken,
		reflect.TypeFor[wire.CoordinateUpdateRequest](): withoutToken,
		reflect.TypeFor[wire.Session]():                 fields(either, "LockDelay"),
		reflect.TypeFor[wire.ACLToken]():                fields(either, "ExpirationTTL"),
		reflect.TypeFor[wire.ACLAuthMethod]():           fields(text, "MaxTokenTTL"),
		reflect.TypeFor[wire.ACLAuthMethodStub]():       fields(text, "MaxTokenTTL"),
		reflect.TypeFor[wire.DiscoveryResolver]():       fields(text, "ConnectTimeout"),
		reflect.TypeFor[wire.DiscoveryTarget]():         fields(text, "ConnectTimeout"),

		reflect.TypeFor[consul.HealthCheckDefinition]():      fields(text, checkDurations...),
		reflect.TypeFor[consul.ServiceRouteDestination]():    fields(text, "RequestTimeout", "IdleTimeout"),
		reflect.TypeFor[consul.ServiceResolverConfigEntry](): fields(text, "ConnectTimeout", "RequestTimeout"),
		reflect.TypeFor[consul.PassiveHealthCheck]():         fields(either, "Interval", "BaseEjectionTime"),
		reflect.TypeFor[consul.CookieConfig]():               fields(either, "TTL"),
		reflect.TypeFor[consul.RemoteJWKS]():                 fields(either, "CacheDuration"),
		reflect.TypeFor[consul.JWKSCluster]():                fields(either, "ConnectTimeout"),
		reflect.TypeFor[consul.RetryPolicyBackOff]():         fields(either, "BaseInterval", "MaxInterval"),
		reflect.TypeFor[consul.TimeoutFilter]():              fields(either, "RequestTimeout", "IdleTimeout"),
	}
}

func chainOverrideFields(timeout *openapi.Schema) map[string]*openapi.Schema {
	return map[string]*openapi.Schema{
		"OverrideProtocol":       {Type: "string"},
		"OverrideConnectTimeout": timeout,
		"OverrideMeshGateway":    {Type: "object", Properties: map[string]*openapi.Schema{"Mode": openapi.StringOf(gatewayModes...)}},
	}
}

// addConfigEntries describes a config entry as a union of the kinds that the API serves.
func addConfigEntries(all openapi.Overrides) {
	union := openapi.Override{Name: "ConfigEntry", Discriminator: "Kind", Variants: map[string]reflect.Type{}}
	for _, kind := range configentry.ReadableKinds {
		blank, _ := wire.NewConfigEntry(kind, "") // it knows every kind in the table
		t := reflect.TypeOf(blank).Elem()
		o := all[t]
		o.Name, o.Fields = entrySchemaName(kind), maps.Collect(maps.All(o.Fields))
		o.Fields["Hash"] = &openapi.Schema{Type: "integer", Format: "uint64", Description: "A hash of the content. Writes ignore it."}
		if _, o.Open = blank.(*wire.OpaqueConfigEntry); o.Open {
			o.Omit, o.Fields["Name"] = []string{"Fields"}, &openapi.Schema{Type: "string"}
		}
		all[t], union.Variants[kind] = o, t
	}
	all[reflect.TypeFor[wire.ConfigEntry]()] = union
}

// entrySchemaName returns HTTPRouteEntry for http-route.
func entrySchemaName(kind string) string {
	var name strings.Builder
	for word := range strings.SplitSeq(kind, "-") {
		capitals := 1
		if slices.Contains([]string{"api", "http", "jwt", "tcp"}, word) {
			capitals = len(word)
		}
		name.WriteString(strings.ToUpper(word[:capitals]) + word[capitals:])
	}
	return name.String() + "Entry"
}
