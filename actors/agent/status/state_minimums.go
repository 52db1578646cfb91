package status

import (
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// minimumConditions returns a condition for each service that falls short of its min-instances, or declares an invalid value.
func minimumConditions(view *state.View, datacenter string) (all []statusrpc.Condition) {
	_, entries := view.EntriesWithMinimum(nil)
	for _, e := range entries {
		minimum, err := servicehealth.Minimum(e.Meta, datacenter)
		if err != nil {
			all = append(all, statusrpc.Condition{Cause: condition.MinInstancesInvalid, Service: e.Name, Detail: err.Error()})
			continue
		}
		_, instances := view.CheckServiceNodes(nil, e.Name)
		_, proxies := view.CheckConnectServiceNodes(nil, e.Name)
		counts := servicehealth.Count(instances, proxies)
		if counts.MinInstances = minimum; counts.TooFew() {
			all = append(all, statusrpc.Condition{Cause: condition.TooFewInstances, Service: e.Name, Detail: counts.Shortfall()})
		}
	}
	return all
}
