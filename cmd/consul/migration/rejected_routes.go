package migration

import (
	"encoding/json"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
)

// routeKinds are the config entries that define HTTP routes.
var routeKinds = []string{api.ServiceRouter, api.ServiceSplitter, api.IngressGateway, api.HTTPRoute}

// reportInvalidRoutes reports the stored routes that could not be written now. It adds the kinds that have such entries to affected.
func reportInvalidRoutes(c *cluster, byKind map[string][]json.RawMessage, affected map[string]bool) {
	for _, kind := range routeKinds {
		for _, text := range byKind[kind] {
			e, err := api.DecodeConfigEntryFromJSON(text)
			if err != nil {
				c.add(Unchecked, "an entry of the kind "+kind, "the entry cannot be read: "+err.Error(), "check its header changes by hand")
				continue
			}
			configentry.Normalize(e)
			if err := configentry.Check(e); err != nil {
				affected[kind] = true
				c.warn(kind+" "+e.GetName()+": "+err.Error(), "the entry is kept, but cannot be written again. A route that Envoy would reject gets 503", "correct the entry")
			}
		}
	}
}
