package status

import (
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// failedNodes omits removed servers, such as those in a restored snapshot. They are about to be deregistered, and must not be started.
func failedNodes(view *state.View) (nodes []*wire.Node) {
	_, checks := view.ChecksInState(nil, wire.HealthCritical, nil)
	for _, check := range checks {
		if check.CheckID != wire.SerfCheckID {
			continue
		}
		_, node := view.Node(nil, check.Node)
		_, server := view.NodeService(nil, check.Node, wire.ConsulServiceID)
		if server == nil || !(enroll.Roster{View: view}).Revoked(node.Node, node.ID) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}
