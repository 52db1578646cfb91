package config

import "github.com/actor-consul/consul/actors/lib/mesh/ignored"

// ignoredFields warns of the fields of services and bootstrap config entries that have no effect.
func (r *resolver) ignoredFields() {
	for i := range r.Services {
		for _, w := range ignored.Find(ignored.Service, &r.Services[i]) {
			r.warnPlain("service %q: %s", r.Services[i].Name, w)
		}
	}
	for _, e := range r.BootstrapEntries {
		for _, w := range ignored.Find(e.GetKind(), e) {
			r.warn("config_entries.bootstrap", "%s %q: %s", e.GetKind(), e.GetName(), w)
		}
	}
}
