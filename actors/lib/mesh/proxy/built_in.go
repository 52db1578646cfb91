package proxy

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/messages/wire"
)

// BuiltIn describes how the built-in proxy handles settings that are written for Envoy. The proxy enforces it, and the agent reports
// its problems.
type BuiltIn struct {
	Inbound, Outbound Checks           // a gateway uses only Inbound.Connections, for all of its listeners
	Upstreams         map[string]error // by ID: why an upstream's listener refuses traffic
	OTelLogs          []*OTelLog
	Problems          []error
}

// Checks apply to all traffic in one direction.
type Checks struct {
	Authz []*Authz
	// Requests and Connections explain why HTTP requests, and connections that are proxied as TCP, are refused. nil: they are not.
	Requests, Connections error
}

// InspectsRequests reports whether a client could evade a check by sending data that is not HTTP to an HTTP listener.
func (c *Checks) InspectsRequests() bool { return c.Requests != nil || len(c.Authz) > 0 }

// Authz is an external authorization service.
type Authz struct {
	*extension.AuthzConfig
	FailOpen bool                      // traffic is allowed while the service fails
	Upstream string                    // the ID of the upstream that leads to the service; "": its URI does
	Patterns map[string]*regexp.Regexp // the compiled SafeRegex matchers
}

var (
	errNeedsEnvoy = errors.New("the built-in proxy does not support this setting: run `consul connect envoy` for this service, or remove the setting")
	// ErrAuthzNeedsHTTP explains why an HTTP authorization service cannot be used on a TCP listener.
	ErrAuthzNeedsHTTP = errors.New("an HttpService cannot authorize TCP connections: set Config.GrpcService, or use an HTTP protocol")
)

// NoUpstream returns the error for an extension that refers to a service which the proxy cannot reach.
func NoUpstream(service string) error {
	return fmt.Errorf("no upstream found for remote service %q: add it to the upstreams of the proxy", service)
}

// BuiltIn returns what the built-in proxy enforces, refuses and ignores.
func (snap *Snapshot) BuiltIn() *BuiltIn {
	refusals, skipped := snap.SkippedExtensions()
	b := &BuiltIn{Upstreams: map[string]error{}, Problems: slices.Concat(refusals, skipped, snap.envoyOnlyHeaders(), snap.RouteProblems())}
	b.Problems = slices.Concat(b.Problems, snap.RateLimits().Problems, snap.Interception().Problems)
	for _, e := range snap.Extensions("") {
		b.addExtension(snap, e)
	}
	if snap.Service.Kind != wire.ServiceKindConnectProxy {
		return b
	}
	own, err := SidecarOf(snap.Service.Proxy.Config)
	if err != nil {
		b.Problems = append(b.Problems, fmt.Errorf("invalid Proxy.Config: %w", err))
	}
	if own.PublicListener != "" {
		b.refuse(&b.Inbound, "the inbound listener", fmt.Errorf("envoy_public_listener_json: %w", errNeedsEnvoy))
	}
	if own.LocalCluster != "" {
		b.Problems = append(b.Problems, fmt.Errorf("envoy_local_cluster_json has no effect: %w", errNeedsEnvoy))
	}
	for _, u := range snap.Upstreams {
		if u.Port != nil && u.Port.Problem != "" {
			b.Problems = append(b.Problems, fmt.Errorf("upstream %s: %s", u.ID, u.Port.Problem))
		}
		settings, _ := ToUpstreamOf(u.Settings.Config)
		if settings.Listener != "" && !u.Implicit && (u.Chain == nil || u.Chain.Default) { // otherwise Envoy ignores it as well
			b.Upstreams[u.ID] = Refusal("the listener of upstream "+u.ID, fmt.Errorf("envoy_listener_json: %w", errNeedsEnvoy))
			b.Problems = append(b.Problems, b.Upstreams[u.ID])
		}
		if settings.Cluster != "" {
			b.Problems = append(b.Problems, fmt.Errorf("envoy_cluster_json of upstream %s has no effect: %w", u.ID, errNeedsEnvoy))
		}
	}
	return b
}

func (b *BuiltIn) refuse(c *Checks, what string, cause error) {
	err := Refusal(what, cause)
	c.Requests, c.Connections, b.Problems = cmp.Or(c.Requests, err), cmp.Or(c.Connections, err), append(b.Problems, err)
}

func (b *BuiltIn) addExtension(snap *Snapshot, e *Extension) {
	if args, ok := e.Args.(*extension.OTelAccessLog); ok {
		b.addOTelLog(snap, e, args)
		return
	}
	cause, mandatory := cmp.Or(e.Err, errNeedsEnvoy), e.Mandatory()
	if args, ok := e.Args.(*extension.ExtAuthz); ok {
		authz, err := snap.authzOf(args)
		if err == nil {
			b.addAuthz(snap, e, authz)
			return
		}
		cause, mandatory = err, mandatory || errors.Is(err, errNeedsEnvoy) // Envoy would enforce the denials of an optional service
	}
	cause = e.Failure(cause)
	switch {
	case !mandatory:
		b.Problems = append(b.Problems, cause)
		return
	case snap.Service.Kind != wire.ServiceKindConnectProxy:
		b.refuse(&b.Inbound, "every listener", cause)
		return
	case e.Inbound:
		b.refuse(&b.Inbound, "the inbound listener", cause)
	}
	if e.Outbound {
		b.refuseOutbound(e, cause)
	}
}

// refuseOutbound refuses the outbound traffic that the extension would filter in Envoy.
func (b *BuiltIn) refuseOutbound(e *Extension, cause error) {
	_, lua := e.Args.(*extension.Lua)
	switch wasm, _ := e.Args.(*extension.Wasm); {
	case lua || wasm != nil && wasm.Protocol == "http":
		b.Outbound.Requests = Refusal("every outbound HTTP listener", cause)
		b.Problems = append(b.Problems, b.Outbound.Requests)
	case wasm != nil:
		b.Outbound.Connections = Refusal("every outbound TCP listener", cause)
		b.Problems = append(b.Problems, b.Outbound.Connections)
	default:
		b.refuse(&b.Outbound, "every outbound listener", cause)
	}
}

func (b *BuiltIn) addAuthz(snap *Snapshot, e *Extension, authz *Authz) {
	config := &snap.Service.Proxy
	own, _ := SidecarOf(config.Config)
	transparent := config.Mode == string(api.ProxyModeTransparent)
	checks, what, hasTCP := &b.Inbound, "the inbound TCP listener", !IsHTTP(own.Protocol) || transparent && config.MutualTLSMode == "permissive"
	if e.Outbound {
		checks, what = &b.Outbound, "every outbound TCP listener"
		hasTCP = transparent || slices.ContainsFunc(snap.Upstreams, func(u *Upstream) bool { return u.Chain == nil || !IsHTTP(u.Chain.Protocol) })
	}
	if checks.Authz = append(checks.Authz, authz); authz.HttpService == nil {
		return
	}
	err := e.Failure(ErrAuthzNeedsHTTP)
	if e.Required || e.failsClosed && e.Inbound && !IsHTTP(own.Protocol) {
		err = Refusal(what, err)
		checks.Connections = err
	}
	if hasTCP {
		b.Problems = append(b.Problems, err)
	}
}

// upstreamFor returns the ID of the upstream that leads to an extension's target, or "" if the target is a URI.
func (snap *Snapshot) upstreamFor(target *extension.Target) (string, error) {
	name := target.Service.Name
	if name == "" {
		return "", nil
	}
	at := slices.IndexFunc(snap.Upstreams, func(u *Upstream) bool { return u.Chain != nil && u.Chain.ServiceName == name })
	if at < 0 {
		return "", NoUpstream(name)
	}
	return snap.Upstreams[at].ID, nil
}

func (snap *Snapshot) authzOf(args *extension.ExtAuthz) (*Authz, error) {
	a := &Authz{AuthzConfig: &args.Config, FailOpen: args.Config.FailureModeAllow, Patterns: map[string]*regexp.Regexp{}}
	var err error
	if a.Upstream, err = snap.upstreamFor(a.Target()); err != nil {
		return nil, err
	}
	if argument := envoyOnly(args); argument != "" {
		return nil, fmt.Errorf("%s: %w", argument, errNeedsEnvoy)
	}
	if h := a.HttpService; h != nil {
		r := &h.AuthorizationResponse
		for _, m := range slices.Concat(h.AuthorizationRequest.AllowedHeaders, r.AllowedUpstreamHeaders, r.AllowedUpstreamHeadersToAppend, r.AllowedClientHeaders, r.AllowedClientHeadersOnSuccess) {
			pattern, err := regexp.Compile("^(?:" + m.SafeRegex + ")$")
			if err != nil {
				return nil, fmt.Errorf("SafeRegex %q: %w", m.SafeRegex, errNeedsEnvoy)
			}
			a.Patterns[m.SafeRegex] = pattern
		}
	}
	return a, nil
}

// envoyOnly returns the name of an ext-authz argument that depends on Envoy's filter chain, metadata or variables, or "".
func envoyOnly(args *extension.ExtAuthz) string {
	c, at := &args.Config, args.InsertOptions
	last := strings.HasPrefix(at.Location, "Before") && (at.FilterName == "envoy.filters.http.router" || at.FilterName == "envoy.filters.network.tcp_proxy")
	variable := func(h extension.Header) bool { return strings.Contains(h.Value, "%") }
	switch {
	case at.Location != "" && !last:
		return "InsertOptions"
	case c.BootstrapMetadataLabelsKey != "":
		return "BootstrapMetadataLabelsKey"
	case slices.ContainsFunc(c.MetadataContextNamespaces, func(name string) bool { return name != "consul" }):
		return "MetadataContextNamespaces"
	case c.GrpcService != nil && slices.ContainsFunc(c.GrpcService.InitialMetadata, variable):
		return "a variable in InitialMetadata"
	case c.HttpService != nil && slices.ContainsFunc(c.HttpService.AuthorizationRequest.HeadersToAdd, variable):
		return "a variable in HeadersToAdd"
	case c.HttpService != nil && len(c.HttpService.AuthorizationResponse.DynamicMetadataFromHeaders) > 0:
		return "DynamicMetadataFromHeaders"
	}
	return ""
}
