package admin

import (
	"maps"
	"slices"
)

// metadata holds the reason that the agent attaches to a listener or route which refuses traffic.
type metadata struct {
	Filters struct {
		Refusal struct{ Reason string } `json:"consul.refusal"`
	} `json:"filter_metadata"`
}

var adviceRefusal = []string{"Correct the config entry or registration. The proxy refuses this traffic because it cannot enforce the settings that protect it"}

// checkRefusals reports each listener and route that refuses traffic.
func (c *config) checkRefusals(f *findings) {
	reasons := map[string]bool{}
	for _, l := range c.listeners {
		reasons[l.Active.Listener.Metadata.Filters.Refusal.Reason] = true
	}
	for _, r := range c.routes {
		for _, host := range r.Hosts {
			for _, route := range host.Routes {
				reasons[route.Metadata.Filters.Refusal.Reason] = true
			}
		}
	}
	delete(reasons, "")
	for _, reason := range slices.Sorted(maps.Keys(reasons)) {
		f.bad(adviceRefusal, "%s", reason)
	}
}
