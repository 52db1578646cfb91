package ui

import "strings"

// meshPages lists the pages in the Mesh section.
var meshPages = []struct{ path, name string }{
	{"mesh", "Map"}, {"intentions", "Intentions"}, {"intentions/audit", "Intention audit"}, {"mesh/gateways", "Gateways"}, {"mesh/proxies", "Proxies"},
	{"mesh/certificates", "Certificates"}, {"peers", "Peers"}, {"config", "Config entries"},
}

// MeshPages returns the tabs of the Mesh section.
func (r *pageRequest) MeshPages() (all []menuEntry) {
	for _, p := range meshPages {
		all = append(all, menuEntry{p.name, r.Link(strings.Split(p.path, "/")...), r.page.path == p.path})
	}
	return all
}
