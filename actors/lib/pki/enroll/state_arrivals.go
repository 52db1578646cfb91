package enroll

import (
	"fmt"
	"slices"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/identity"
)

// Arrivals lists the nodes that have just enrolled, and whose IDs the catalog may not have yet. An older node that is not in the
// catalog has left, and its machine may return under a new name. A new leader starts with the zero value.
type Arrivals struct {
	nodes  []*Node
	loaded bool
}

// Add records a node that is about to enroll. If another arrival has its ID, the error makes the agent retry until the catalog decides.
func (a *Arrivals) Add(view *state.View, n *Node) (err error) {
	if !a.loaded {
		if a.nodes, err = Nodes.All(view); err != nil {
			return err
		}
		a.loaded = true
	}
	a.nodes = slices.DeleteFunc(a.nodes, func(other *Node) bool { return n.Enrolled.Sub(other.Enrolled).Abs() >= joinGrace })
	for _, other := range a.nodes {
		if identity.Equal(other.NodeID, n.NodeID) && !identity.Equal(other.Name, n.Name) && Nodes.Has(view, other.Name) {
			return fmt.Errorf("the node %s has just joined with the node ID %s; if that is a different machine, "+
				"start with an empty data directory, and without -node-id", other.Name, n.NodeID)
		}
	}
	a.nodes = append(a.nodes, n)
	return nil
}
