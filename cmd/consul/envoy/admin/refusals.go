package admin

import (
	"maps"
	"slices"
)

// metadata holds the reason that the agent attaches to a listener, filter chain or route which refuses traffic or ignores a setting.
type metadata struct {
	Filters struct {
		Refusal struct{ Reason string } `json:"consul.refusal"`
		Ignored struct{ Reason string } `json:"consul.ignored"`
	} `json:"filter_metadata"`
}

var adviceRefusal = []string{"Correct the config entry or registration. The proxy refuses this traffic because it cannot enforce the settings that protect it"}

// checkRefusals reports each listener and route that refuses traffic, and the settings that listeners ignore.
func (c *config) checkRefusals(f *findings) {
	reasons, ignored := map[string]bool{}, map[string]bool{"": true}
	for _, l := range c.listeners {
		all := []metadata{l.Active.Listener.Metadata}
		for _, chain := range l.Active.Listener.Chains {
			all = append(all, chain.Metadata)
		}
		for _, m := range all {
			if reason := m.Filters.Ignored.Reason; !ignored[reason] {
				ignored[reason] = true
				f.bad(nil, "%s", reason)
			}
			reasons[m.Filters.Refusal.Reason] = true
		}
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
