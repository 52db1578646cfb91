package config

import (
	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/rules/definition"
)

// ignoredFields warns of the fields of services and bootstrap config entries that have no effect.
func (r *resolver) ignoredFields() {
	for i := range r.Services {
		for _, w := range ignored.Find(ignored.Service, &r.Services[i]) {
			r.warnPlain("service %q: %s", r.Services[i].Name, w)
		}
		r.upstreamConflicts(&r.Services[i])
	}
	for _, e := range r.BootstrapEntries {
		for _, w := range ignored.Find(e.GetKind(), e) {
			r.warn("config_entries.bootstrap", "%s %q: %s", e.GetKind(), e.GetName(), w)
		}
	}
}

// upstreamConflicts warns of the upstreams that have the address of their own proxy or service. Other code reports an invalid service.
func (r *resolver) upstreamConflicts(s *Service) {
	d, err := s.Definition()
	if err != nil {
		return
	}
	for msg, _ := definition.Service(d); msg != nil; msg = msg.Sidecar {
		for _, w := range proxy.UpstreamWarnings(msg.Service) {
			r.warnPlain("service %q: %s", s.Name, w)
		}
	}
}
