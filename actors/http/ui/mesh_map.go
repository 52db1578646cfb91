package ui

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// meshMap is the mesh map, indexed for a page's lookups.
type meshMap struct {
	*wire.MeshMap
	byName  map[string]*wire.MeshService
	callers map[string][]*link // by the name of the service that is called
	exits   map[string]string  // each service's terminating gateway

	proxiesDown map[string]proxiesDown      // by service
	outages     map[identity.Service]string // see checkImports
}

// link is a connection between two services.
type link struct {
	*wire.MeshCall
	From  *wire.MeshService
	Ends  *meshHealth // the health of To; nil: it is not a local service
	Other *meshHealth // From or Ends, as seen from the service whose connections a page shows
	Exit  string      // the terminating gateway in front of To, if any

	Outage string // why a peer's service is unreachable; empty: it is reachable, or was not checked

	Faults callFaults // set only for the Connections tab
}

// noMap explains that the servers are Consul's.
var noMap = &Problem{
	Status: http.StatusNotImplemented, Title: "The servers do not support the mesh map", Text: "The server that responded runs HashiCorp Consul.",
	Remedy: "Intentions, routing, certificates, peers and config entries are still available.",
}

// mesh reads the map of the mesh. withProxies also counts the dead proxies, which takes more reads. With the parameter "service", the map
// may end at that service's neighbors.
func (r *pageRequest) mesh(withProxies bool, params ...string) (*meshMap, error) {
	m := &meshMap{byName: map[string]*wire.MeshService{}, callers: map[string][]*link{}, exits: map[string]string{}}
	if err := r.read(&m.MeshMap, "/v1/internal/ui/mesh", "", params...); err != nil {
		if wire.IsUnknownMethod(err) {
			return nil, noMap
		}
		return nil, err
	}
	if withProxies {
		m.proxiesDown = r.proxiesDownIn(m.MeshMap)
	}
	for _, s := range m.Services {
		m.byName[s.Name] = s
		if s.Kind == wire.ServiceKindTerminatingGateway {
			for _, c := range s.Calls {
				m.exits[c.To] = s.Name
			}
		}
	}
	for _, s := range m.Services {
		for _, l := range m.calls(s) {
			if l.Ends != nil && s.Kind != wire.ServiceKindTerminatingGateway {
				l.Other = m.healthOf(s)
				m.callers[l.To] = append(m.callers[l.To], l)
			}
		}
	}
	return m, nil
}

// calls returns the connections that a service opens.
func (m *meshMap) calls(s *wire.MeshService) []*link {
	all := make([]*link, len(s.Calls))
	for i, c := range s.Calls {
		all[i] = m.link(s, c)
	}
	return all
}

// link returns a connection as its caller sees it.
func (m *meshMap) link(from *wire.MeshService, c *wire.MeshCall) *link {
	l := &link{MeshCall: c, From: from, Outage: m.outages[identity.Service{Peer: c.Peer, Name: c.To}]}
	if l.Where() == "" {
		l.Ends, l.Exit = m.healthOf(m.byName[c.To]), m.exits[c.To]
	}
	l.Other = l.Ends
	return l
}

// healthOf returns a service's health, or nil if s is nil.
func (m *meshMap) healthOf(s *wire.MeshService) *meshHealth {
	if s == nil {
		return nil
	}
	return &meshHealth{s, s.Instances == 0 && m.exits[s.Name] != "", m.proxiesDown[identity.Fold(s.Name)]}
}

// DefaultAction returns what happens to connections that no intention matches.
func (m *meshMap) DefaultAction() string {
	if m.DefaultAllow {
		return "allow"
	}
	return "deny"
}

// rule names an intention.
type rule struct{ Source, Destination string }

// Rule returns the intention that applies to the connection, or nil if the default policy applies.
func (l *link) Rule() *rule {
	const all = wire.WildcardName
	for _, r := range []rule{{l.From.Name, l.To}, {all, l.To}, {l.From.Name, all}, {all, all}} {
		if wire.IntentionPrecedence(r.Source, r.Destination) == l.Precedence {
			return &r
		}
	}
	return nil
}

// Own reports whether the applicable intention names both services, without a wildcard.
func (l *link) Own() bool { return l.Precedence == wire.IntentionPrecedence(l.From.Name, l.To) }

// Denied reports whether the connection is denied, although its caller is configured to use it.
func (l *link) Denied() bool { return l.Decision == "deny" }

// Class returns the CSS class of the connection's arrow.
func (l *link) Class() string {
	switch {
	case l.Denied():
		return "deny"
	case l.Faults.critical() > 0 && l.Faults[0].denied:
		return "deny"
	case l.Ends.down(), l.Outage != "", l.Faults.critical() > 0:
		return "down"
	case l.Decision == "permissions":
		return "some"
	default:
		return ""
	}
}

// Where describes the callee's location. It returns "" for a service in this datacenter.
func (l *link) Where() string {
	switch {
	case l.Query:
		return "prepared query"
	case l.Peer != "":
		return "of the peer " + l.Peer
	case l.Datacenter != "":
		return "in " + l.Datacenter
	default:
		return ""
	}
}

// meshFault is a connection that is denied, a service that is called and cannot be reached, or one with a dead proxy.
type meshFault struct {
	Denied  *link // nil: the service is down
	Service *meshHealth
	Callers []*link
}

// Missing reports that nothing is registered under the name of the service.
func (f *meshFault) Missing() bool { return f.Denied == nil && f.Service.Missing() }

// Key identifies the fault on its page.
func (f *meshFault) Key() string {
	if f.Denied != nil {
		return f.Denied.From.Name + " " + f.Denied.To + " " + f.Denied.Via
	}
	return f.Service.Name
}

// faults returns the broken services, sorted by severity and then by number of callers, followed by the denied connections. If about is not
// nil, it returns only the faults that affect that service.
func (m *meshMap) faults(about *wire.MeshService) (all []*meshFault) {
	for _, s := range m.Services {
		callers, h := m.callers[s.Name], m.healthOf(s)
		concerned := about == nil || about == s || slices.ContainsFunc(callers, func(l *link) bool { return l.From == about })
		if broken := h.down() && len(callers) > 0 || h.ProxiesDown > 0; !broken || !concerned {
			continue
		}
		all = append(all, &meshFault{Service: h, Callers: callers})
	}
	slices.SortStableFunc(all, func(a, b *meshFault) int {
		return cmp.Or(cmp.Compare(a.Service.harm(), b.Service.harm()), cmp.Compare(len(b.Callers), len(a.Callers)))
	})
	return append(all, m.denials(about)...)
}

// denials returns the faults that are denied connections.
func (m *meshMap) denials(about *wire.MeshService) (all []*meshFault) {
	for _, s := range m.Services {
		for _, l := range m.calls(s) {
			if l.Denied() && !l.Ends.Missing() && (about == nil || about == s || l.Ends != nil && about == l.Ends.MeshService) {
				all = append(all, &meshFault{Denied: l})
			}
		}
	}
	return all
}

// maxFaults is how many faults a page shows, unless the user asks for all.
const maxFaults = 6

// FirstFaults returns the faults to show.
func (r *pageRequest) FirstFaults(all []*meshFault) []*meshFault {
	if r.Param("faults") != "" || len(all) <= maxFaults+1 {
		return all
	}
	return all[:maxFaults]
}
