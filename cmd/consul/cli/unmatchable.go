package cli

import (
	"fmt"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/unmatchable"
)

// WarnOfUnmatchable prints a warning for each L7 condition of some intentions that no request can meet.
func (c *HTTPCommand) WarnOfUnmatchable(agent *api.Client, intentions ...*api.Intention) {
	if !slices.ContainsFunc(intentions, func(i *api.Intention) bool { return len(i.Permissions) > 0 }) {
		return
	}
	entry, _, _ := agent.ConfigEntries().Get(api.MeshConfig, api.MeshConfigMesh, c.Query()) // without the entry, the defaults apply
	mesh, _ := entry.(*api.MeshConfigEntry)
	for _, i := range intentions {
		for n, p := range i.Permissions {
			for _, reason := range unmatchable.Under(mesh).Permission(p) {
				c.UI.Warn(Printable(fmt.Sprintf("Warning: permission %d of %s => %s has a condition that cannot match. %s.", n+1, i.SourceName, i.DestinationName, reason)))
			}
		}
	}
}
