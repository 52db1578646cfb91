package ui

import (
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// isProxyDown reports whether an instance with these checks is critical because of its proxy.
func isProxyDown(checks wire.HealthChecks) bool {
	c := worstOf(checks)
	return c != nil && c.Type == servicehealth.ProxyCheckType && c.Status == wire.HealthCritical
}

// proxiesDown is the number of a service's instances that are critical because of their proxies.
type proxiesDown int

// String returns the number as a reason for the service's status.
func (n proxiesDown) String() string {
	return servicehealth.ProxyDown + " on " + count(int(n), "instance")
}

// instancesOf reads a service's instances, with the failing checks of their proxies.
func (r *pageRequest) instancesOf(service string) (all []*wire.CheckServiceNode, err error) {
	if err := r.read(&all, "/v1/health/service/", service); err != nil {
		return nil, err
	}
	var proxies []*wire.CheckServiceNode
	_ = r.read(&proxies, "/v1/health/connect/", service) // the instances are still useful without their proxies
	servicehealth.AddProxyChecks(all, proxies)
	return all, nil
}

// maxServiceReads is the number of services up to which reading their instances is preferred to reading the summaries of all services.
const maxServiceReads = 8

// proxiesDownIn counts the dead proxies of each service on the map, which itself reports only that instances are critical.
func (r *pageRequest) proxiesDownIn(m *wire.MeshMap) map[string]proxiesDown {
	down := map[string]proxiesDown{}
	critical := slices.DeleteFunc(slices.Clone(m.Services), func(s *wire.MeshService) bool { return !s.Proxied || s.Critical == 0 })
	var suspects servicehealth.Summaries // the critical proxies, and the services behind them
	if len(critical) > maxServiceReads && r.glance(&suspects, summariesPath, "filter", `Service.Kind == "connect-proxy" and Checks.Status == "critical"`) == nil {
		behind := map[string]bool{}
		for _, s := range suspects {
			behind[identity.Fold(s.Name)] = true
		}
		critical = slices.DeleteFunc(critical, func(s *wire.MeshService) bool { return !behind[identity.Fold(s.Name)] })
	}
	if len(critical) <= maxServiceReads {
		from := len(r.reads)
		for _, s := range critical {
			instances, _ := r.instancesOf(s.Name) // the map is still useful without the count
			down[identity.Fold(s.Name)] = serviceHead{Instances: instances}.ProxiesDown()
		}
		for i := range r.reads[from:] {
			r.reads[from+i].index = 0 // as after glance
		}
		return down
	}
	var summaries servicehealth.Summaries
	err := r.glance(&summaries, summariesPath, "health", "")
	if err != nil {
		return nil
	}
	for _, s := range summaries {
		for _, checks := range s.InstanceChecks() {
			if isProxyDown(checks) {
				down[identity.Fold(s.Name)]++
			}
		}
	}
	return down
}
