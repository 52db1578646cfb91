package wire

import (
	"reflect"

	"github.com/hashicorp/consul/api"
)

// Consul's servers and its Go client disagree about the fields that are left out of JSON when they are empty. The types of this
// file are those of the client with the tags of the servers. Fields that are newer than version 1.16 are left out when they are empty.

// shown returns what is encoded for an entry.
func shown(e ConfigEntry) any {
	switch e := e.(type) {
	case *api.ServiceConfigEntry:
		return shownServiceDefaults(e)
	case *api.ProxyConfigEntry:
		proxies := struct {
			api.ProxyConfigEntry
			Config map[string]any
		}{*e, e.Config}
		proxies.TransparentProxy, proxies.AccessLogs = orZero(e.TransparentProxy), orZero(e.AccessLogs)
		return &proxies
	case *api.MeshConfigEntry:
		return shownMesh(e)
	case *api.JWTProviderConfigEntry:
		return shownJWTProvider(e)
	case *api.APIGatewayConfigEntry:
		return shownAPIGateway(e)
	case *api.HTTPRouteConfigEntry:
		return shownHTTPRoute(e)
	default:
		return e
	}
}

// orZero returns the pointer, or one to a zero value for nil.
func orZero[T any](p *T) *T {
	if p == nil {
		return new(T)
	}
	return p
}

// orNone returns a pointer to the value, or nil if it is empty.
func orNone[T any](v T) *T {
	if reflect.ValueOf(v).IsZero() {
		return nil
	}
	return &v
}

type (
	shownUpstreams struct {
		Overrides []*shownUpstream `json:",omitempty"`
		Defaults  *shownUpstream   `json:",omitempty"`
	}
	shownUpstream struct {
		*api.UpstreamConfig
		Peer   string
		Limits *shownLimits `json:",omitempty"`
	}
	shownLimits struct {
		MaxConnections        *int                    `json:",omitempty"`
		MaxPendingRequests    *int                    `json:",omitempty"`
		MaxConcurrentRequests *int                    `json:",omitempty"`
		PassiveHealthCheck    *api.PassiveHealthCheck `json:",omitempty"`
	}
)

func shownServiceDefaults(e *api.ServiceConfigEntry) any {
	defaults := *e
	defaults.TransparentProxy = orZero(e.TransparentProxy)
	upstream := func(u *api.UpstreamConfig) *shownUpstream {
		if u == nil {
			return nil
		}
		return &shownUpstream{u, u.Peer, (*shownLimits)(u.Limits)}
	}
	var upstreams *shownUpstreams
	if u := e.UpstreamConfig; u != nil {
		upstreams = &shownUpstreams{Defaults: upstream(u.Defaults)}
		for _, o := range u.Overrides {
			upstreams.Overrides = append(upstreams.Overrides, upstream(o))
		}
	}
	return &struct {
		Kind, Name, Protocol string
		*api.ServiceConfigEntry
		UpstreamConfig *shownUpstreams `json:",omitempty"`
	}{e.Kind, e.Name, e.Protocol, &defaults, upstreams}
}

func shownMesh(e *api.MeshConfigEntry) any {
	type peering struct{ PeerThroughMeshGateways bool }
	return &struct {
		Kind string
		*plainMesh
		Peering *peering `json:",omitempty"`
	}{api.MeshConfig, (*plainMesh)(e), (*peering)(e.Peering)}
}

// plainMesh has no methods, so that its fields are encoded.
type plainMesh api.MeshConfigEntry

func shownJWTProvider(e *api.JWTProviderConfigEntry) any {
	type forwarding struct {
		HeaderName              string `json:",omitempty"`
		PadForwardPayloadHeader bool
	}
	return &struct {
		*plainJWTProvider
		Forwarding *forwarding `json:",omitempty"`
	}{(*plainJWTProvider)(e), (*forwarding)(e.Forwarding)}
}

type plainJWTProvider api.JWTProviderConfigEntry

type (
	shownListener struct {
		api.APIGatewayListener
		TLS shownListenerTLS
	}
	shownListenerTLS struct {
		Certificates []api.ResourceReference
		SDS          *api.GatewayTLSSDSConfig `json:",omitempty"`
		MaxVersion   string
		MinVersion   string
		CipherSuites []string
	}
)

func shownAPIGateway(e *api.APIGatewayConfigEntry) any {
	var listeners []shownListener
	for _, l := range e.Listeners {
		listeners = append(listeners, shownListener{l, shownListenerTLS(l.TLS)})
	}
	return &struct {
		*api.APIGatewayConfigEntry
		TLS       *api.GatewayTLSConfig `json:",omitempty"`
		Listeners []shownListener
	}{e, orNone(e.TLS), listeners}
}

type (
	shownRule struct {
		Filters         shownFilters
		ResponseFilters *api.HTTPResponseFilters `json:",omitempty"`
		Matches         []api.HTTPMatch
		Services        []shownRouteService
	}
	shownRouteService struct {
		api.HTTPService
		Filters         shownFilters
		ResponseFilters *api.HTTPResponseFilters `json:",omitempty"`
	}
	shownFilters struct {
		Headers       []api.HTTPHeaderFilter
		URLRewrite    *api.URLRewrite
		RetryFilter   *api.RetryFilter             `json:",omitempty"`
		TimeoutFilter *api.TimeoutFilter           `json:",omitempty"`
		JWT           *api.JWTFilter               `json:",omitempty"`
		ExtProc       []api.ExtProcFilter          `json:",omitempty"`
		ExtAuthz      *api.HTTPRouteExtAuthzFilter `json:",omitempty"`
	}
)

func shownHTTPRoute(e *api.HTTPRouteConfigEntry) any {
	var rules []shownRule
	for _, r := range e.Rules {
		rule := shownRule{Filters: shownFilters(r.Filters), ResponseFilters: orNone(r.ResponseFilters), Matches: r.Matches}
		for _, s := range r.Services {
			rule.Services = append(rule.Services, shownRouteService{s, shownFilters(s.Filters), orNone(s.ResponseFilters)})
		}
		rules = append(rules, rule)
	}
	return &struct {
		*api.HTTPRouteConfigEntry
		Rules []shownRule
	}{e, rules}
}
