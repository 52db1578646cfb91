package ui

import (
	"slices"

	"github.com/actor-consul/consul/messages/wire"
)

// serviceHead is the header shared by all of a service's pages. The template of the same name renders it.
type serviceHead struct {
	Name      string
	Instances []*wire.CheckServiceNode
	Share     knownShare
	Faults    callFaults // that affect the service

	traffic *trafficFigures // the current figures
	calls   callFaults      // Faults, and calls to the service that were denied
}

// serviceHead reads the instances and current traffic of the service named in the URL.
func (r *pageRequest) serviceHead() (serviceHead, error) {
	head := serviceHead{Name: r.Part("name")}
	var err error
	if head.Instances, err = r.instancesOf(head.Name); err != nil {
		return head, err
	}
	head.Share = r.KnownShare(shareOf(head.Instances))
	head.traffic, head.calls = r.currentTraffic(head.Name, faultRefresh)
	head.Faults = head.calls.byService()[head.Name]
	return head, nil
}

// ProxiesDown counts the instances that are critical because of their proxies.
func (h serviceHead) ProxiesDown() (n proxiesDown) {
	for _, instance := range h.Instances {
		if isProxyDown(instance.Checks) {
			n++
		}
	}
	return n
}

// servicePages lists a service's pages. Pages that Consul also has use Consul's paths.
var servicePages = []struct{ path, name string }{
	{"instances", "Instances"}, {"history", "Last hour"}, {"traffic", "Traffic"}, {"topology", "Connections"},
	{"routing", "Routing"}, {"intentions", "Intentions"}, {"tags", "Metadata"},
}

// ServicePages returns the tabs of a service's pages.
func (r *pageRequest) ServicePages(name string) (all []menuEntry) {
	for _, part := range servicePages {
		path := "services/{name}/" + part.path
		if slices.ContainsFunc(r.ui.pages, func(p page) bool { return p.path == path }) {
			all = append(all, menuEntry{part.name, r.Link("services", name, part.path), r.page.path == path})
		}
	}
	return all
}
