package local

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// A sidecar proxy with Expose.Checks opens a port for each HTTP and gRPC check of its service, and the agent makes these checks
// through it. So a service that only its proxy can reach can be checked, too.

// exposures says which services are checked through their proxies.
type exposures struct {
	proxies map[string]string            // by the ID of the proxy: that of its service
	checks  map[string][]*wire.CheckType // by the ID of the service: how its exposed checks are made now
	ports   map[string]int               // by the ID of the check
	view    viewMap[*wire.CheckType]
	// toAnnounce is true until the actor that makes the checks has learned of a change.
	toAnnounce bool
}

func newExposures() exposures {
	return exposures{proxies: map[string]string{}, checks: map[string][]*wire.CheckType{}, ports: map[string]int{}}
}

// exposeAfter updates the checks that the registrations of these records concern.
func (s *state) exposeAfter(records []record) {
	services := map[string]bool{}
	var deleted []string
	for _, r := range records {
		switch {
		case r.kind == kindService && r.deleted():
			services[r.id], deleted = true, append(deleted, r.id)
		case r.kind == kindService:
			services[r.id] = true
			s.followExposure(r.id)
		case r.check != nil:
			services[r.check.ServiceID] = true
		case r.kind == kindCheck: // it is deleted
			delete(s.exposed.ports, r.id)
			for id, checks := range s.exposed.checks {
				if slices.ContainsFunc(checks, func(c *wire.CheckType) bool { return c.CheckID == r.id }) {
					services[id] = true
				}
			}
		}
	}
	for _, id := range deleted { // last, so that an instance whose ID changes in a reload keeps its ports
		s.followExposure(id)
	}
	for _, id := range slices.Sorted(maps.Keys(services)) {
		s.expose(id)
	}
}

// followExposure notes whether a proxy exposes the checks of its service, and updates these checks if that has changed. It also
// updates the instance's claims, which include the ports of those checks.
func (s *state) followExposure(id string) {
	service := ""
	if svc := s.services[id]; svc != nil && svc.def.Kind == wire.ServiceKindConnectProxy {
		if central := s.next.Central.Get(id); svc.def.Proxy.Expose.Checks || central != nil && central.Expose.Checks {
			service = svc.def.Proxy.DestinationServiceID
		}
	}
	before := s.exposed.proxies[id]
	if service == "" {
		delete(s.exposed.proxies, id)
	} else {
		s.exposed.proxies[id] = service
	}
	if before != "" && before != service {
		s.expose(before)
	}
	if service != "" {
		s.expose(service)
	}
	s.updateClaims(id)
}

// expose has the checks of a service made through its proxy, if that exposes them, and directly if not.
func (s *state) expose(service string) {
	address, proxyID := "", ""
	for id, of := range s.exposed.proxies {
		if svc := s.services[id]; of == service && svc != nil && s.isDestination(service, svc.def) {
			address, proxyID = cmp.Or(svc.def.Address, "127.0.0.1"), id
		}
	}
	through := proxyID != ""
	if !through && s.exposed.checks[service] == nil {
		return
	}
	var now []*wire.CheckType
	for _, c := range s.checksOf(service) {
		if c.run == nil {
			continue
		}
		next, port := *c.run, 0
		next.CheckID, next.ProxyHTTP, next.ProxyGRPC = c.def.CheckID, "", ""
		if through && (isPlainHTTP(c.run.HTTP) || c.run.GRPC != "" && !c.run.GRPCUseTLS) {
			port = s.exposedPort(proxyID, c.def.CheckID)
		}
		if port != 0 {
			throughProxy(&next, address, port)
		} else {
			delete(s.exposed.ports, c.def.CheckID)
		}
		if c.run.ProxyHTTP != next.ProxyHTTP || c.run.ProxyGRPC != next.ProxyGRPC || c.def.ExposedPort != port {
			changed, def := *c, *c.def
			def.ExposedPort = port
			changed.run, changed.def = &next, &def
			s.setCheck(&changed)
			c = &changed
			s.exposed.toAnnounce = true
		}
		if port != 0 {
			now = append(now, c.run)
		}
	}
	if slices.Equal(now, s.exposed.checks[service]) {
		return
	}
	s.exposed.view.change(service)
	if s.exposed.checks[service] = now; now == nil {
		delete(s.exposed.checks, service)
	}
	if through {
		s.updateClaims(proxyID)
	}
}

// isDestination reports whether the service with an ID has the proxy's destination name. The proxy's token was authorized for
// that name, and the ID may since have been taken by a different service.
func (s *state) isDestination(id string, proxy *wire.NodeService) bool {
	svc := s.services[id]
	return svc != nil && svc.def.Service == proxy.Proxy.DestinationServiceName
}

// isPlainHTTP reports whether a check asks without TLS, as the proxy does.
func isPlainHTTP(target string) bool { return strings.HasPrefix(strings.ToLower(target), "http://") }

// throughProxy has a check ask a port of the proxy instead of the service.
func throughProxy(c *wire.CheckType, address string, port int) {
	if strings.Contains(address, ":") {
		address = "[" + address + "]"
	}
	address += ":" + strconv.Itoa(port)
	if c.HTTP == "" {
		_, service, named := strings.Cut(c.GRPC, "/")
		if c.ProxyGRPC = address; named {
			c.ProxyGRPC += "/" + service
		}
		return
	}
	if target, err := url.Parse(c.HTTP); err == nil {
		target.Host = address
		c.ProxyHTTP = target.String()
	}
}

// exposedPort returns the port on which a check is exposed: the one that it has, or the first free one. 0: none is left.
func (s *state) exposedPort(proxyID, check string) int {
	if port := s.exposed.ports[check]; port != 0 {
		return port
	}
	taken := map[int]bool{0: true}
	for _, port := range s.exposed.ports {
		taken[port] = true
	}
	for port := s.rules.exposed.first; port <= s.rules.exposed.last; port++ {
		if !taken[port] && s.claims.freeFor(proxyID, port) {
			s.exposed.ports[check] = port
			return port
		}
	}
	return 0
}
