package ui

import (
	"errors"
	"net/http"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// Datacenters returns the datacenters. They lead to the first page of the same section.
func (r *pageRequest) Datacenters() []menuEntry {
	if r.datacenters == nil {
		r.datacenters = r.findDatacenters()
	}
	return r.datacenters
}

func (r *pageRequest) findDatacenters() (all []menuEntry) {
	var names []string
	u := address("/v1/catalog/datacenters", "", nil)
	got, err := r.call(r.http.Context(), http.MethodGet, u, nil)
	if err != nil || got.decode(&names) != nil || len(names) == 0 {
		names = []string{r.Datacenter()}
	}
	section := r.ui.pages[0].path
	for _, p := range r.ui.pages {
		if p.section == r.page.section && r.page.section != "" {
			section = p.path
			break
		}
	}
	for _, name := range names {
		all = append(all, menuEntry{name, r.ui.link(name, strings.Split(section, "/")...), name == r.Datacenter()})
	}
	return all
}

// isUnreachable reports that the API could not pass a request on to another datacenter.
func isUnreachable(err error) bool {
	return errors.Is(err, wire.ErrNoDCPath) || errors.Is(err, wire.ErrDCNotAvailable)
}
