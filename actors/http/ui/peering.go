package ui

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/lib/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// exportsName is the name of the exported-services config entry.
const exportsName = "default"

// peeringView is a peer with its imported and exported services.
type peeringView struct {
	*peering
	Imported, Exported         []peerService
	ImportedMore, ExportedMore more
	Services                   []string // names to choose from
}

// peerService is an imported or exported service.
type peerService struct {
	Name   string
	Health *meshHealth // nil: it is not known
}

func (s peerService) harm() int { return s.Health.harm() }

// peering reads the peering named in the URL.
func (r *pageRequest) peering() (*peering, error) {
	all, err := r.peerings()
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(p *peering) bool { return identity.Equal(p.Name, r.Part("name")) })
	if i < 0 {
		return nil, &Problem{
			Status: http.StatusNotFound, Title: "There is no peer " + r.Part("name"), Text: "Its peering was deleted, or never established.", Next: &menuEntry{Name: "All peers", Link: r.Link("peers")},
		}
	}
	return all[i], nil
}

func peeringPage(r *pageRequest) (any, error) {
	p, err := r.peering()
	if err != nil {
		return nil, err
	}
	var own, theirs []*wire.ServiceSummary
	exports := new(api.ExportedServicesConfigEntry)
	if err := r.read(exports, "/v1/config/"+api.ExportedServices+"/", exportsName); err != nil && !notFound(err) {
		exports.Services = nil // the user may not read the entry, so use the stream's list of exports
		for _, name := range p.StreamStatus.ExportedServices {
			exports.Services = append(exports.Services, api.ExportedService{Name: name, Consumers: []api.ServiceConsumer{{Peer: p.Name}}})
		}
	}
	if err := cmp.Or(r.read(&own, "/v1/internal/ui/services", ""), r.read(&theirs, "/v1/internal/ui/services", "", "peer", p.Name)); err != nil {
		return nil, err
	}
	own = slices.DeleteFunc(own, func(s *wire.ServiceSummary) bool {
		return s.PeerName != "" || s.Kind != wire.ServiceKindTypical || s.Name == wire.ConsulServiceName
	})
	view := &peeringView{peering: p}
	var imported, exported []string
	for _, s := range theirs {
		if s.Kind == wire.ServiceKindTypical {
			imported = append(imported, s.Name)
		}
	}
	for _, s := range exports.Services {
		if slices.Contains(s.Consumers, api.ServiceConsumer{Peer: p.Name}) {
			exported = append(exported, s.Name)
		}
	}
	for _, s := range own {
		view.Services = append(view.Services, s.Name)
	}
	view.Imported, view.ImportedMore = cutWorst(r, r.peerServices(slices.Concat(imported, p.StreamStatus.ImportedServices), theirs, p.Name), peerService.harm)
	view.Exported, view.ExportedMore = cutWorst(r, r.peerServices(exported, own, ""), peerService.harm)
	return view, nil
}

// peerServices returns services with their health. It reads instances only for services with a failing check.
func (r *pageRequest) peerServices(names []string, summaries []*wire.ServiceSummary, peer string) (all []peerService) {
	byName, reads, words := map[string]*wire.ServiceSummary{}, 0, r.search()
	for _, s := range summaries {
		byName[s.Name] = s
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if !words.matches(name) {
			continue
		}
		one, s := peerService{Name: name}, cmp.Or(byName[name], &wire.ServiceSummary{})
		var instances wire.CheckServiceNodes
		switch {
		case name == wire.WildcardName, byName[name] == nil && r.hidden:
		case s.ChecksCritical+s.ChecksWarning == 0:
			one.Health = &meshHealth{MeshService: &wire.MeshService{Instances: s.InstanceCount}}
		case reads < maxCounted && r.read(&instances, "/v1/health/service/", name, "peer", peer) == nil:
			one.Health, reads = healthOfInstances(name, instances, false), reads+1
		}
		all = append(all, one)
	}
	return all
}

// changeExports starts or stops exporting a service to a peer. Other exports are unchanged.
func changeExports(r *pageRequest) (string, error) {
	peer, e := api.ServiceConsumer{Peer: r.Part("name")}, new(api.ExportedServicesConfigEntry)
	if err := r.current(e, "/v1/config/"+api.ExportedServices+"/", exportsName); err != nil && !notFound(err) {
		return "", err
	}
	add, remove := strings.TrimSpace(r.http.PostFormValue("export")), r.http.PostFormValue("stop")
	done := peer.Peer + " gets " + add + " now. Its services may connect to it if an intention allows that."
	if add == "" && remove == "" {
		return "", &Problem{Status: http.StatusBadRequest, Title: "The service has no name", Text: "Nothing was exported."}
	}
	if add == "" {
		done = peer.Peer + " no longer imports " + remove
	} else if !slices.ContainsFunc(e.Services, func(s api.ExportedService) bool { return s.Name == add }) {
		e.Services = append(e.Services, api.ExportedService{Name: add})
	}
	for i := range e.Services {
		switch s := &e.Services[i]; {
		case s.Name == add && !slices.Contains(s.Consumers, peer):
			s.Consumers = append(s.Consumers, peer)
		case s.Name == remove:
			s.Consumers = slices.DeleteFunc(s.Consumers, func(c api.ServiceConsumer) bool { return c == peer })
		}
	}
	e.Name, e.Services = exportsName, slices.DeleteFunc(e.Services, func(s api.ExportedService) bool { return len(s.Consumers) == 0 })
	var saved bool
	if err := r.write(http.MethodPut, &saved, e, "/v1/config", "", "cas", version(e.ModifyIndex)); err != nil {
		return "", refused(err, "The exports were not changed")
	}
	if !saved {
		return "", &Problem{Status: http.StatusConflict, Title: "Edit conflict", Text: "The exports were changed concurrently. Nothing was saved.", Remedy: "Submit the form again."}
	}
	r.done(done)
	return r.Link("peers", peer.Peer), nil
}

func removePeering(r *pageRequest) (any, error) {
	p, err := r.peering()
	if err != nil {
		return nil, err
	}
	return removal{
		What: "the peering with", Name: p.Name, Back: r.Link("peers", p.Name),
		Effect: "This cluster loses " + count(len(p.StreamStatus.ImportedServices), "service") + " of the peer, and the peer " +
			count(len(p.StreamStatus.ExportedServices), "service") + " of this cluster. Peering again requires a new token.",
	}, nil
}

func deletePeering(r *pageRequest) (string, error) {
	if err := r.write(http.MethodDelete, nil, nil, "/v1/peering/", r.Part("name")); err != nil {
		return "", refused(err, "The peering was not deleted")
	}
	r.done("Deleted the peering with " + r.Part("name"))
	return r.Link("peers"), nil
}
