package ui

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/wire"
)

// The location of the exported-services config entry.
const (
	exportsPath = "/v1/config/" + api.ExportedServices + "/"
	exportsName = "default"
)

// exportedTo returns the services that the servers export to a peer.
func (r *pageRequest) exportedTo(p *peering) (names []string, err error) {
	if p.Ended() {
		return nil, nil
	}
	var all []wire.ServiceSummary
	err = r.read(&all, "/v1/internal/ui/exported-services", "", "peer", p.Name)
	for _, s := range all {
		names = append(names, s.Name)
	}
	return names, err
}

// knownExports is exportedTo with the names on the peering's stream, in case the user may not read the services.
func (r *pageRequest) knownExports(p *peering) ([]string, error) {
	names, err := r.exportedTo(p)
	if r.hidden && !p.Ended() {
		names = slices.Compact(slices.Sorted(slices.Values(append(names, p.StreamStatus.ExportedServices...))))
	}
	return names, err
}

// namesFor returns the names that an entry lists for a peer, sorted.
func namesFor(e *api.ExportedServicesConfigEntry, peer string) (names []string) {
	for _, s := range configentry.Exports(e) {
		if slices.ContainsFunc(s.Consumers, func(c api.ServiceConsumer) bool { return c.Peer == peer }) {
			names = append(names, s.Name)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// listed joins the first names of a list, and counts the rest.
func listed(names []string) string {
	if len(names) > maxLinks {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxLinks], ", "), len(names)-maxLinks)
	}
	return strings.Join(names, ", ")
}

// readExports reads the peering named in the URL, and the entry. The entry is empty if it does not exist.
func (r *pageRequest) readExports() (*peering, *api.ExportedServicesConfigEntry, error) {
	p, err := r.peering()
	if err != nil {
		return nil, nil, err
	}
	e := &api.ExportedServicesConfigEntry{Name: exportsName}
	if err := r.read(e, exportsPath, exportsName); err != nil && !notFound(err) {
		return nil, nil, err
	}
	return p, e, nil
}

func startExport(e *api.ExportedServicesConfigEntry, service, peer string) {
	i := slices.IndexFunc(e.Services, func(s api.ExportedService) bool { return s.Name == service })
	if i < 0 {
		i, e.Services = len(e.Services), append(e.Services, api.ExportedService{Name: service})
	}
	if !slices.Contains(namesFor(e, peer), service) {
		e.Services[i].Consumers = append(e.Services[i].Consumers, api.ServiceConsumer{Peer: peer})
	}
}

func stopExport(e *api.ExportedServicesConfigEntry, service, peer string) {
	for i, s := range e.Services {
		e.Services[i].Consumers = slices.DeleteFunc(s.Consumers, func(c api.ServiceConsumer) bool { return s.Name == service && c.Peer == peer })
	}
	e.Services = slices.DeleteFunc(e.Services, func(s api.ExportedService) bool { return len(s.Consumers) == 0 })
}

// stopExportView says what happens if a name is no longer exported to a peer.
type stopExportView struct {
	Peer, Service, Index string
	Lost                 string // the services that the peer no longer imports
	Kept                 bool   // the wildcard still exports the service
}

func stopExportPage(r *pageRequest) (any, error) {
	p, e, err := r.readExports()
	if err != nil {
		return nil, err
	}
	exported, err := r.knownExports(p)
	if err != nil {
		return nil, err
	}
	view := stopExportView{Peer: p.Name, Service: r.Typed("stop", r.http.URL.Query().Get("service")), Index: version(e.ModifyIndex)}
	stopExport(e, view.Service, p.Name)
	rest := configentry.Exports(e)
	view.Kept = slices.Contains(exported, view.Service) && configentry.IsExported(rest, view.Service, p.Name)
	view.Lost = listed(slices.DeleteFunc(exported, func(name string) bool { return configentry.IsExported(rest, name, p.Name) }))
	return view, nil
}

// changeExports starts or stops exporting a service to a peer. Other exports are unchanged.
func changeExports(r *pageRequest) (string, error) {
	p, e, err := r.readExports()
	if err != nil {
		return "", err
	}
	service, stop := strings.TrimSpace(r.http.PostFormValue("export")), r.http.PostFormValue("stop")
	switch {
	case stop != "":
		service = stop
		stopExport(e, service, p.Name)
	case service == "":
		return "", &Problem{Status: http.StatusBadRequest, Title: "The service has no name", Text: "Nothing was exported."}
	case service == wire.ConsulServiceName:
		return "", &Problem{Status: http.StatusBadRequest, Title: "The service consul cannot be exported", Text: "Peers never import the servers. Nothing was saved."}
	case p.Ended():
		return "", &Problem{Status: http.StatusConflict, Title: "The peering has ended", Text: "Nothing was exported.", Remedy: "Establish the peering again with a new token."}
	default:
		startExport(e, service, p.Name)
	}
	saved, err := r.putEntry(api.ExportedServices, exportsName, r.http.PostFormValue("index"), e)
	if err != nil {
		return "", refused(err, "The exports were not changed")
	}
	if !saved {
		return "", &Problem{
			Status: http.StatusConflict, Title: "Edit conflict", Text: "The exports have changed since you opened this page. Nothing was saved.",
			Remedy: "Check the current state below, then submit the form again.",
		}
	}
	r.done(r.exportOutcome(p, service, stop != ""))
	return r.Link("peers", p.Name), nil
}

// exportOutcome says what the servers export after a change.
func (r *pageRequest) exportOutcome(p *peering, service string, stopped bool) string {
	exported, err := r.exportedTo(p)
	switch is := slices.Contains(exported, service); {
	case err != nil:
		return "Saved the exports. What " + p.Name + " now imports is unknown, because the list could not be read."
	case service == wire.WildcardName:
		return "This cluster now exports " + count(len(exported), "service") + " to " + p.Name + "."
	case is && stopped:
		return service + " is still exported to " + p.Name + ", because all services are."
	case stopped:
		return service + " is not exported to " + p.Name + " any more."
	case !is:
		return "Saved, but nothing is exported under the name " + service + " until such a service is registered. Check the spelling."
	case p.State != api.PeeringStateActive:
		return service + " is exported to " + p.Name + ", which imports it once it is connected."
	default:
		return service + " is exported to " + p.Name + "."
	}
}
