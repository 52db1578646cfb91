package local

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/portclaim"
	"github.com/actor-consul/consul/messages/wire"
)

// portRange is a range of ports, both ends included. It is empty if the first port is
// 0.
type portRange struct{ first, last int }

func (r portRange) has(port int) bool { return port >= r.first && port <= r.last }

var errNoSidecarPorts = errors.New("no port provided for sidecar_service and auto-assignment disabled in config")

// registerSidecar returns the records of a sidecar proxy and its checks. A proxy
// without a port gets one, and a proxy without checks gets the default ones.
func (s *state) registerSidecar(r *messages.RegisterService) ([]record, error) {
	full, def := *r, *r.Service
	full.Service = &def
	if def.Port < 1 {
		port, err := s.sidecarPort(&def)
		if err != nil {
			return nil, err
		}
		setPort(&def, port)
	}
	if len(full.Checks) == 0 {
		full.Checks = definition.SidecarChecks(&def)
	}
	return s.serviceRecords(&full)
}

// setPort gives a proxy its port, also in the addresses that the agent has tagged by itself.
func setPort(s *wire.NodeService, port int) {
	s.Port = port
	s.TaggedAddresses = maps.Clone(s.TaggedAddresses)
	for tag, a := range s.TaggedAddresses {
		if a.Port == 0 && a.Address == s.Address {
			a.Port = port
			s.TaggedAddresses[tag] = a
		}
	}
}

// sidecarPort returns the port for a sidecar proxy: its current port if it is
// registered, or its port from before a restart, or else the first free one.
func (s *state) sidecarPort(def *wire.NodeService) (int, error) {
	id, ports := def.ID, s.rules.ports
	if ports.first < 1 || ports.last < ports.first {
		return 0, errNoSidecarPorts
	}
	if svc := s.services[id]; svc != nil && ports.has(svc.def.Port) {
		return svc.def.Port, nil
	}
	taken := map[int]bool{}
	for _, use := range proxy.Uses(s.node, def, nil) { // the proxy's own claims are not recorded yet
		taken[use.Port] = true
	}
	for _, at := range s.claims.places[id] {
		if at.Role == portclaim.Advertises && ports.has(at.Port) && !taken[at.Port] && s.claims.freeFor(id, at.Port) {
			return at.Port, nil
		}
	}
	for port := ports.first; port <= ports.last; port++ {
		if !taken[port] && s.claims.freeFor(id, port) {
			return port, nil
		}
	}
	return 0, fmt.Errorf("no port provided for sidecar_service and none left in the configured range [%d, %d]", ports.first, ports.last)
}

// needsPort reports whether the record is a sidecar proxy without a port.
func (r record) needsPort() bool {
	return r.service != nil && r.service.LocallyRegisteredAsSidecar && r.service.Port < 1
}

// sortForRestore puts services that need a port after those that have one, so that they
// do not take each other's ports. Checks come last. Definitions from configuration files
// come before persisted registrations, which have to give way if both cannot be used.
// Persisted claims precede everything; where there are none, the older file claims a port first.
func sortForRestore(records []record) []record {
	rank := func(r record) (n int) {
		switch {
		case r.kind == kindClaim:
			return -1
		case r.kind != kindService:
			n = 4
		case r.needsPort():
			n = 2
		}
		if !r.fromConfig {
			n++
		}
		return n
	}
	sorted := slices.Clone(records)
	slices.SortStableFunc(sorted, func(a, b record) int { return cmp.Or(rank(a)-rank(b), a.written.Compare(b.written)) })
	return sorted
}

// restoreService returns the records of a persisted service or of one from a
// configuration file. A sidecar proxy from a configuration file may lack a port and
// checks, and gets them here.
func (s *state) restoreService(r record) ([]record, error) {
	msg := &messages.RegisterService{Service: r.service, Token: r.token, FromConfig: r.fromConfig}
	switch {
	case r.defaultChecks:
		return s.registerSidecar(msg)
	case r.needsPort():
		port, err := s.sidecarPort(r.service)
		if err != nil {
			return nil, err
		}
		def := *r.service
		setPort(&def, port)
		msg.Service = &def
	}
	return s.serviceRecords(msg)
}
