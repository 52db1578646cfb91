package local

import "github.com/actor-consul/consul/messages/wire"

// resolve takes over what config entries add to a service; nil: they cannot be read. It reports whether the catalog may need a write.
func (s *state) resolve(id string, config *wire.ServiceConfigResponse) (differs bool) {
	before, first := s.forCatalog(s.services[id]), s.unresolved[id]
	delete(s.unresolved, id)
	s.setCentral(id, config)
	s.followExposure(id)
	return first || !serviceInSync(s.forCatalog(s.services[id]), before)
}

// forCatalog returns a service with what config entries add to it. If the servers would refuse that, it returns the registration.
func (s *state) forCatalog(svc *service) *wire.NodeService {
	config := s.next.Central.Get(svc.def.ID)
	if config == nil {
		return svc.def
	}
	completed := *svc.def
	wire.CompleteProxy(&completed.Proxy, config)
	// Settings such as limits are structs here and maps in the catalog. Only the form of the log can be compared with it.
	entry, err := wire.Encode(wire.RegisterRequestType, &completed.Proxy)
	completed.Proxy = wire.ConnectProxyConfig{}
	if err != nil || wire.Decode(entry[1:], len(entry), &completed.Proxy) != nil || wire.ValidateService(&completed) != nil {
		return svc.def
	}
	return &completed
}

// inCatalog reports whether a service needs no write. theirs may be nil. While config entries are not known, the catalog keeps the
// settings of a proxy: a restart of the agent must not remove them and then add them again.
func (s *state) inCatalog(svc *service, theirs *wire.NodeService) bool {
	if theirs == nil {
		return false
	}
	ours := *s.forCatalog(svc)
	if s.unresolved[ours.ID] {
		ours.Proxy = theirs.Proxy
	}
	return serviceInSync(&ours, theirs)
}
