package ui

import (
	"net/http"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// peeringView is a peer with its imported and exported services.
type peeringView struct {
	*peering
	Imported                   []*importedService
	Exported                   []export
	ImportedMore, ExportedMore more
	Services                   []string // names to choose from
	Index                      string   // of the exported-services entry
	Default                    string   // the default intention policy; empty: unknown
}

// export is a name that the exported-services entry lists for a peer.
type export struct {
	Name   string
	Health *meshHealth // nil: unknown
	Idle   bool        // the servers export nothing under this name
}

// peering reads the peering named in the URL.
func (r *pageRequest) peering() (*peering, error) {
	all, err := r.peerings("name", r.Part("name"))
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
	var own servicehealth.Summaries
	if err := r.read(&own, summariesPath, "", "health", ""); err != nil {
		return nil, err
	}
	view, words, health := &peeringView{peering: p}, r.search(), map[string]*meshHealth{}
	for _, s := range serviceRows(own) {
		if s.Kind == wire.ServiceKindTypical && s.Name != wire.ConsulServiceName {
			view.Services, health[s.Name] = append(view.Services, s.Name), healthOfShare(s.Share)
		}
	}
	exported, err := r.knownExports(p)
	if err != nil {
		return nil, err
	}
	entry, names := new(api.ExportedServicesConfigEntry), exported
	if err := r.read(entry, exportsPath, exportsName); err == nil || notFound(err) { // the user may lack mesh:read
		names = namesFor(entry, p.Name)
	}
	for _, name := range names {
		if words.matches(name) {
			view.Exported = append(view.Exported, export{name, health[name], p.Ended() || !r.hidden && name != wire.WildcardName && !slices.Contains(exported, name)})
		}
	}
	view.Exported, view.ExportedMore = cutWorst(r, view.Exported, func(e export) int { return e.Health.harm() })
	view.Imported = slices.DeleteFunc(r.importsFrom(p), func(s *importedService) bool { return !words.matches(s.Name) })
	view.Imported, view.ImportedMore = cutWorst(r, view.Imported, func(s *importedService) int { return s.Health.harm() })
	view.Index = version(entry.ModifyIndex)
	if m := new(meshMap); r.glance(&m.MeshMap, "/v1/internal/ui/mesh") == nil {
		view.Default = m.DefaultAction()
	}
	return view, nil
}

func removePeering(r *pageRequest) (any, error) {
	p, err := r.peering()
	if err != nil {
		return nil, err
	}
	exported, err := r.knownExports(p)
	if err != nil {
		return nil, err
	}
	effect := "This peering carries no traffic any more."
	if !p.Ended() {
		effect = "This cluster stops importing " + count(len(p.StreamStatus.ImportedServices), "service") + ", and stops exporting " +
			count(len(exported), "service") + ". DNS lookups and mesh calls between the two clusters then fail."
	}
	kept := "Any exports to " + p.Name + " are kept"
	if entry := new(api.ExportedServicesConfigEntry); r.read(entry, exportsPath, exportsName) == nil && len(namesFor(entry, p.Name)) > 0 {
		kept = "The exports to " + p.Name + " (" + listed(namesFor(entry, p.Name)) + ") are kept"
	}
	return removal{
		What: "the peering with", Name: p.Name, Back: r.Link("peers", p.Name), Version: p.ID,
		Effect: effect + " " + kept + ", as are the intentions for its services, and apply to the next peering with this name. Peering again requires a new token.",
	}, nil
}

func deletePeering(r *pageRequest) (string, error) {
	p, err := r.peering()
	if err != nil {
		return "", err
	}
	if err := r.checkVersion(p.ID, "The peering was replaced by a new one with the same name.", ""); err != nil {
		return "", err
	}
	if err := r.write(http.MethodDelete, nil, nil, "/v1/peering/", p.Name); err != nil {
		return "", refused(err, "The peering was not deleted")
	}
	r.done("Deleted the peering with " + p.Name)
	return r.Link("peers"), nil
}
