package ui

import (
	"cmp"
	"maps"
	"net/url"
	"slices"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// importedService is a peer's service in this cluster's catalog.
type importedService struct {
	serviceRow
	Health    *meshHealth // nil: unknown
	Instances []InstanceRow

	gateways share // the peer's mesh gateways that lead to it
}

func newImportedService(peer, name string, instances wire.CheckServiceNodes) *importedService {
	s := &importedService{serviceRow: serviceRow{Summary: new(servicehealth.Summary)}}
	var own wire.CheckServiceNodes
	for _, n := range instances {
		if n.Service.Kind == wire.ServiceKindConnectProxy {
			s.gateways.Add(servicehealth.StateOf(n.Checks))
		} else {
			own, s.Instances = append(own, n), append(s.Instances, newInstanceRow(&n, nil))
		}
	}
	if len(own) > 0 {
		s.serviceRow = serviceRows(servicehealth.Summarize(own, nil))[0]
	}
	s.Name, s.PeerName, s.Health = name, peer, healthOfShare(s.Share)
	return s
}

// imports reads the services of all peers, sorted by peer and name. known is false if the read fails, or if ACLs may have hidden them.
func (r *pageRequest) imports() (all []*importedService, known bool) {
	var byPeer map[string]wire.CheckServiceNodes
	err := r.read(&byPeer, summariesPath, "", "peer", wire.WildcardName, "filter", `Service.PeerName != ""`)
	if r.reads = r.reads[:len(r.reads)-1]; err != nil { // each page that needs the imports already watches the catalog, or polls
		return nil, false
	}
	for _, peer := range slices.Sorted(maps.Keys(byPeer)) {
		byName := map[string]wire.CheckServiceNodes{}
		for _, n := range byPeer[peer] {
			name := cmp.Or(n.Service.Proxy.DestinationServiceName, n.Service.Service)
			byName[name] = append(byName[name], n)
		}
		for _, name := range slices.Sorted(maps.Keys(byName)) {
			all = append(all, newImportedService(peer, name, byName[name]))
		}
	}
	// A token sees all imports or none, and the API does not tell anonymous callers that it has hidden something.
	return all, len(all) > 0 || !r.hidden && (!r.ui.cfg.ACLs || r.secret != "")
}

// importsFrom returns the services imported from a peer, even if they have no instances.
func (r *pageRequest) importsFrom(p *peering) []*importedService {
	all, known := r.imports()
	all = slices.DeleteFunc(all, func(s *importedService) bool { return s.PeerName != p.Name })
	for _, name := range p.StreamStatus.ImportedServices {
		if !slices.ContainsFunc(all, func(s *importedService) bool { return identity.Equal(s.Name, name) }) {
			if all = append(all, newImportedService(p.Name, name, nil)); !known {
				all[len(all)-1].Health = nil
			}
		}
	}
	return all
}

// ImportLink returns the URL that shows an imported service's instances.
func (r *pageRequest) ImportLink(peer, service string) string {
	return r.Link("peers", peer) + "?filter=" + url.QueryEscape(service)
}

// checkImports sets m.outages, which says why proxies cannot reach a peer's service. It stays nil if the imports are unknown.
func (r *pageRequest) checkImports(m *meshMap) {
	outages := map[identity.Service]string{}
	for _, s := range m.Services {
		for _, c := range s.Calls {
			if c.Peer != "" {
				outages[identity.Service{Peer: c.Peer, Name: c.To}] = "no instance of it is imported"
			}
		}
	}
	if len(outages) == 0 {
		return
	}
	imports, known := r.imports()
	if !known {
		return
	}
	for called := range outages {
		switch i := slices.IndexFunc(imports, func(s *importedService) bool {
			return identity.Equal(s.PeerName, called.Peer) && identity.Equal(s.Name, called.Name)
		}); {
		case i < 0:
		case imports[i].gateways.Good() == 0:
			outages[called] = "no healthy mesh gateway"
		case imports[i].Share.All() > 0 && imports[i].Share.Good() == 0:
			outages[called] = "it has no healthy instance"
		default:
			delete(outages, called)
		}
	}
	m.outages = outages
}

// outageFindings returns a finding for each unreachable service of a peer that the callers have as an upstream.
func (m *meshMap) outageFindings(callers ...*wire.MeshService) (all []finding) {
	for _, s := range callers {
		for _, l := range m.calls(s) {
			if l.Outage != "" && len(all) < maxFindings {
				all = append(all, finding{
					ID: s.Name + " " + l.Peer + " " + l.To + " " + l.Via, Status: wire.HealthCritical, Title: s.Name + " cannot reach " + l.To + " " + l.Where(), Page: []string{"peers", l.Peer},
					Text: l.Outage, Remedy: "The peer must export a healthy mesh service with this name, and run a mesh gateway.",
				})
			}
		}
	}
	return all
}
