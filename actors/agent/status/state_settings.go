package status

import (
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// addDisagreements compares the settings that the live servers have reported. Consul and releases before 0.9.0 report none.
func (v *view) addDisagreements() {
	servers := map[string]map[string][]string{} // by key and value
	for _, m := range v.members {
		if m.Status != messages.MemberAlive {
			continue
		}
		for _, s := range v.reports.byNode[m.Name].settings {
			if servers[s.Key] == nil {
				servers[s.Key] = map[string][]string{}
			}
			servers[s.Key][s.Value] = append(servers[s.Key][s.Value], m.Name)
		}
	}
	for key, byValue := range servers {
		var sides []string
		for _, value := range slices.Sorted(maps.Keys(byValue)) {
			sides = append(sides, value+" on "+strings.Join(byValue[value], ", "))
		}
		if len(sides) > 1 {
			v.add("", condition.Sanitize(statusrpc.Condition{Cause: condition.ServersDisagree, Subject: key, Detail: strings.Join(sides, "; ")}))
		}
	}
}
