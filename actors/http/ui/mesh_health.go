package ui

import (
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// meshHealth is a mesh service's health, as instance counts. A nil value means that the health is unknown.
type meshHealth struct {
	*wire.MeshService
	Unwatched   bool // it is behind a terminating gateway, and known by its host names only
	ProxiesDown proxiesDown
}

// healthOfInstances counts instances by status. If strict is set, a warning counts as critical.
func healthOfInstances(name string, all wire.CheckServiceNodes, strict bool) *meshHealth {
	s := &wire.MeshService{Name: name, Instances: len(all)}
	var down proxiesDown
	for _, n := range all {
		if c := worstOf(n.Checks); c != nil && isProxyDown(servicehealth.ProxyChecks(n.Service, wire.HealthChecks{c})) {
			down++
		}
		switch status := tallyOf(n.Checks).Status(); {
		case status == wire.HealthCritical, status == wire.HealthWarning && strict:
			s.Critical++
		case status == wire.HealthWarning:
			s.Warning++
		}
	}
	return &meshHealth{MeshService: s, ProxiesDown: down}
}

// healthOfShare counts instances in maintenance as critical, because callers cannot reach them.
func healthOfShare(s share) *meshHealth {
	return &meshHealth{MeshService: &wire.MeshService{Instances: s.All(), Warning: s.Warning, Critical: s.All() - s.Good()}}
}

// Good returns the number of instances that can be reached.
func (h *meshHealth) Good() int { return h.Instances - h.Critical }

// Status returns the status of the service: it is critical if no instance can be reached, and empty if that is not known.
func (h *meshHealth) Status() string {
	switch {
	case h == nil || h.Unwatched:
		return ""
	case h.Good() == 0:
		return wire.HealthCritical
	case h.Critical+h.Warning > 0:
		return wire.HealthWarning
	default:
		return wire.HealthPassing
	}
}

// Share returns the instances by their state.
func (h *meshHealth) Share() share {
	return share{servicehealth.Counts{Passing: h.Good() - h.Warning, Warning: h.Warning, Critical: h.Critical}}
}

// IsGateway reports whether the service is a gateway of any kind.
func (h *meshHealth) IsGateway() bool { return h.Kind != wire.ServiceKindTypical }

// KindText returns the kind of a gateway in words.
func (h *meshHealth) KindText() string {
	return strings.NewReplacer("api-", "API ", "-", " ").Replace(string(h.Kind))
}

// Missing reports that the service has neither an instance nor a proxy, so no intention can make it reachable.
func (h *meshHealth) Missing() bool { return h.down() && h.Instances == 0 && !h.Proxied }

func (h *meshHealth) down() bool { return h.Status() == wire.HealthCritical }

// harm returns the service's sort key. Lower is worse.
func (h *meshHealth) harm() int {
	if h.Status() == "" {
		return len(servicehealth.Statuses)
	}
	return servicehealth.Badness(h.Status())
}

// class returns the CSS class of the service's box.
func (h *meshHealth) class() string {
	if h.Status() == "" {
		return "far"
	}
	return "is-" + h.Status()
}
