package ui

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

var placeholder = lazyregexp.New(`{{\s*(.*?)\s*}}`)

// Dashboards returns the links to dashboards about a service. The one that Consul knows is called service; others have
// the name that the user has given them.
func (r *pageRequest) Dashboards(service string) (all []menuEntry) {
	// There are no namespaces or partitions. Consul's own interface calls those of each service "default".
	values := map[string]string{
		"Service.Name": service, "Datacenter": r.Datacenter(), "Service.Namespace": "default", "Service.Partition": "default",
	}
	for _, name := range slices.Sorted(maps.Keys(r.ui.cfg.Dashboards)) {
		link := placeholder().ReplaceAllStringFunc(r.ui.cfg.Dashboards[name], func(found string) string {
			value := url.QueryEscape(values[placeholder().FindStringSubmatch(found)[1]])
			return strings.ReplaceAll(value, "+", "%20") // right in a path, too
		})
		if name == "service" {
			name = "Dashboard"
		}
		all = append(all, menuEntry{Name: name, Link: link})
	}
	return all
}
