// Package omitted defines the set of instances that DNS omits while the catalog cannot change. The router publishes it, and the DNS
// listener reads it. See "Without a leader" in docs/design/dns.md.
package omitted

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// Machine is a node at one address. A report applies only if the catalog has the node at that address.
type Machine struct {
	NodeID string // folded
	Addr   netip.Addr
}

// MachineOf returns a node's machine. Its address is zero if the node has a host name, which an agent's node never has.
func MachineOf(n *wire.Node) Machine {
	addr, _ := netip.ParseAddr(n.Address)
	return Machine{identity.Fold(n.ID), addr.Unmap()}
}

// Report says why a machine's instances may be less healthy than in the catalog.
type Report struct {
	Gone messages.MemberStatus // failed or left if the machine's agent does not respond, and otherwise empty
	Tags []string              // the values of the tag health that apply
}

// Set holds the reports. A published set is immutable.
type Set map[Machine]Report

// Equal reports whether both sets have the same reports.
func (s Set) Equal(other Set) bool {
	return maps.EqualFunc(s, other, func(a, b Report) bool { return a.Gone == b.Gone && slices.Equal(a.Tags, b.Tags) })
}

// Rule says which reports make a lookup omit an instance.
type Rule struct {
	OnlyPassing    bool
	IgnoresFailure bool // the prepared query ignores the check serfHealth
	IgnoresTags    bool // it ignores other checks, and a tag does not say which check has failed
}

func (r Rule) omits(report Report, serviceID string) bool {
	if report.Gone == messages.MemberLeft || report.Gone == messages.MemberFailed && !r.IgnoresFailure {
		return true
	}
	worst := wire.HealthWarning
	if r.OnlyPassing {
		worst = wire.HealthPassing
	}
	return !r.IgnoresTags && slices.ContainsFunc(report.Tags, func(tag string) bool {
		return healthtag.Worse(healthtag.Status(tag, ""), worst) ||
			serviceID != wire.ConsulServiceID && healthtag.Worse(healthtag.Status(tag, serviceID), worst) // the leader registers that service
	})
}

// Omits reports whether a lookup with a rule omits an instance of this datacenter.
func (s Set) Omits(inst *wire.CheckServiceNode, rule Rule) bool {
	report, ok := s[MachineOf(inst.Node)]
	return ok && inst.Node.PeerName == "" && rule.omits(report, inst.Service.ID)
}

// Count returns how many instances the set removes from lookups of whole services. A lookup never omits all its instances.
func (s Set) Count(view *state.View, onlyPassing bool) (total int) {
	services := map[string]bool{}
	for machine := range s {
		if _, found := view.NodeServices(nil, machine.NodeID); found != nil {
			for _, service := range found.Services {
				services[identity.Fold(service.Service)] = true
			}
		}
	}
	filter := wire.HealthFilterNotCritical
	if onlyPassing {
		filter = wire.HealthFilterPassing
	}
	for name := range services {
		_, instances := view.CheckServiceNodes(nil, name)
		omitted, kept := 0, false
		for i := range instances {
			switch {
			case !filter.Allows(instances[i].Checks):
			case s.Omits(&instances[i], Rule{OnlyPassing: onlyPassing}):
				omitted++
			default:
				kept = true
			}
		}
		if kept {
			total += omitted
		}
	}
	return total
}
