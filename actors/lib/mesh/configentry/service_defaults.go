package configentry

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"github.com/actor-consul/consul/actors/lib/mesh/extension"
	"github.com/actor-consul/consul/actors/lib/mesh/routecheck"
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

func normalizeServiceDefaults(e *api.ServiceConfigEntry) {
	e.Protocol = strings.ToLower(e.Protocol)
	for _, u := range upstreamsOf(e) {
		u.Protocol = strings.ToLower(u.Protocol)
		u.ConnectTimeoutMs = max(u.ConnectTimeoutMs, 0)
	}
}

// upstreamsOf returns the upstream overrides, followed by the defaults.
func upstreamsOf(e *api.ServiceConfigEntry) (all []*api.UpstreamConfig) {
	if e.UpstreamConfig == nil {
		return nil
	}
	for _, u := range append(slices.Clone(e.UpstreamConfig.Overrides), e.UpstreamConfig.Defaults) {
		if u != nil {
			all = append(all, u)
		}
	}
	return all
}

// checkServiceDefaults returns all validation errors together.
func checkServiceDefaults(e *api.ServiceConfigEntry) error {
	if e.Name == wire.WildcardName {
		return fmt.Errorf("service-defaults name must be the name of a service, and not a wildcard")
	}
	if err := checkMutualTLSMode(e.MutualTLSMode); err != nil {
		return err
	}
	found := slices.Concat(checkMeta(e.Meta), servicehealth.CheckMinimums(e.Meta), checkRateLimits(orZero(e.RateLimits).InstanceLevel))
	if !isBalance(e.BalanceInboundConnections) {
		found = append(found, "invalid value for balance_inbound_connections: "+e.BalanceInboundConnections)
	}
	if e.UpstreamConfig != nil && e.Destination != nil {
		return wire.ListErrors(append(found, "UpstreamConfig and Destination are mutually exclusive for service defaults"))
	}
	for _, u := range upstreamsOf(e) {
		at, named := "error in upstream defaults: ", u != e.UpstreamConfig.Defaults
		if named {
			at = "error in upstream override for " + upstreamText(u) + ": "
		}
		if err := checkUpstream(u, named); err != nil {
			found = append(found, at+err.Error())
		}
	}
	if e.Destination != nil {
		found = append(found, checkDestination(e.Destination)...)
	}
	return wire.ListErrors(append(found, extension.Check(e.EnvoyExtensions)...))
}

func checkRateLimits(l api.InstanceLevelRateLimits) (found []string) {
	if err := routecheck.Rate(l.RequestsPerSecond, l.RequestsMaxBurst); err != nil {
		found = append(found, "RateLimits.InstanceLevel: "+err.Error())
	}
	for i, r := range l.Routes {
		if err := routecheck.RouteRate(r); err != nil {
			found = append(found, fmt.Sprintf("RateLimits.InstanceLevel.Routes[%d]: %v", i, err))
		}
	}
	return found
}

// upstreamText names an upstream in errors, as Consul does: by namespace, partition, peer and service.
func upstreamText(u *api.UpstreamConfig) string {
	switch {
	case u.Name == "":
		return ":"
	case u.Peer == "":
		return u.Name
	default:
		return u.Peer + ":" + u.Name
	}
}

func checkMutualTLSMode(mode api.MutualTLSMode) error {
	if slices.Contains([]api.MutualTLSMode{api.MutualTLSModeDefault, api.MutualTLSModeStrict, api.MutualTLSModePermissive}, mode) {
		return nil
	}
	return fmt.Errorf(`Invalid MutualTLSMode %q. Must be one of "", "strict", or "permissive".`, string(mode))
}

// isBalance reports whether a value is a valid connection balancing mode.
func isBalance(value string) bool { return value == "" || value == "exact_balance" }

// checkUpstream validates one upstream's overrides, or the defaults.
func checkUpstream(u *api.UpstreamConfig, named bool) error {
	switch {
	case named && u.Name == "":
		return errNoName
	case named && u.Name == wire.WildcardName:
		return fmt.Errorf("Wildcard name is not supported")
	case !named && u.Name != "":
		return fmt.Errorf("Name must be empty")
	case !named && u.Namespace != "":
		return fmt.Errorf("Namespace must be empty")
	case !named && u.Partition != "":
		return fmt.Errorf("Partition must be empty")
	}
	found := append(checkPassive(u.PassiveHealthCheck), checkLimits(u.Limits)...)
	if !isBalance(u.BalanceOutboundConnections) {
		found = append(found, "invalid value for balance_outbound_connections: "+u.BalanceOutboundConnections)
	}
	return wire.ListErrors(found)
}

func checkPassive(c *api.PassiveHealthCheck) []string {
	if c == nil {
		return nil
	}
	percent := func(p *uint32) bool { return p == nil || *p <= 100 }
	const at = "passive health check "
	switch {
	case c.Interval < 0:
		return []string{at + "interval cannot be negative"}
	case !percent(c.EnforcingConsecutive5xx):
		return []string{at + "enforcing_consecutive_5xx must be a percentage between 0 and 100"}
	case !percent(c.MaxEjectionPercent):
		return []string{at + "max_ejection_percent must be a percentage between 0 and 100"}
	case c.BaseEjectionTime != nil && *c.BaseEjectionTime < 0:
		return []string{at + "base_ejection_time cannot be negative"}
	}
	return nil
}

func checkLimits(l *api.UpstreamLimits) []string {
	if l == nil {
		return nil
	}
	for _, limit := range []struct {
		name  string
		value *int
	}{{"connections", l.MaxConnections}, {"pending requests", l.MaxPendingRequests}, {"concurrent requests", l.MaxConcurrentRequests}} {
		if limit.value != nil && *limit.value < 0 {
			return []string{"max " + limit.name + " cannot be negative"}
		}
	}
	return nil
}

// checkDestination validates a destination: a service outside the mesh that is reached through a terminating gateway.
func checkDestination(d *api.DestinationConfig) (found []string) {
	if len(d.Addresses) == 0 {
		found = append(found, "Destination must contain at least one valid address")
	}
	for i, address := range d.Addresses {
		switch _, isName := dns.IsDomainName(address); {
		case slices.Contains(d.Addresses[:i], address):
			found = append(found, fmt.Sprintf("Duplicate address '%s' is not allowed", address))
		case !isIP(address) && (!isName || strings.Contains(address, "*")), routecheck.Line("Address", address) != nil:
			found = append(found, fmt.Sprintf("Destination address '%s' is invalid Could not validate address %s as an IP or Hostname", address, address))
		}
	}
	if d.Port < 1 || d.Port > 65535 {
		found = append(found, fmt.Sprintf("Invalid Port number %d", d.Port))
	}
	return found
}

func isIP(text string) bool {
	_, err := netip.ParseAddr(text)
	return err == nil
}

type (
	renderedUpstreams struct {
		Overrides []*renderedUpstream `json:",omitempty"`
		Defaults  *renderedUpstream   `json:",omitempty"`
	}
	renderedUpstream struct {
		*api.UpstreamConfig
		Peer   string
		Limits *renderedLimits `json:",omitempty"`
	}
	renderedLimits struct {
		MaxConnections        *int                    `json:",omitempty"`
		MaxPendingRequests    *int                    `json:",omitempty"`
		MaxConcurrentRequests *int                    `json:",omitempty"`
		PassiveHealthCheck    *api.PassiveHealthCheck `json:",omitempty"`
	}
)

func renderServiceDefaults(e *api.ServiceConfigEntry) any {
	defaults := *e
	defaults.TransparentProxy = orZero(e.TransparentProxy)
	upstream := func(u *api.UpstreamConfig) *renderedUpstream {
		if u == nil {
			return nil
		}
		return &renderedUpstream{u, u.Peer, (*renderedLimits)(u.Limits)}
	}
	var upstreams *renderedUpstreams
	if u := e.UpstreamConfig; u != nil {
		upstreams = &renderedUpstreams{Defaults: upstream(u.Defaults)}
		for _, o := range u.Overrides {
			upstreams.Overrides = append(upstreams.Overrides, upstream(o))
		}
	}
	return &struct {
		Kind, Name, Protocol string
		*api.ServiceConfigEntry
		UpstreamConfig *renderedUpstreams `json:",omitempty"`
	}{e.Kind, e.Name, e.Protocol, &defaults, upstreams}
}

func serviceDefaultsConflicts(stored Stored, _ string, next, was *api.ServiceConfigEntry) error {
	return checkPermissiveTLS(stored, orZero(next).MutualTLSMode, orZero(was).MutualTLSMode)
}
