package ui

import (
	"net/http"
	"slices"

	"github.com/actor-consul/consul/messages/wire"
)

func instance(r *pageRequest) (any, error) {
	name, node, id := r.Part("name"), r.Part("node"), r.Part("id")
	all, err := r.instancesOf(name)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(n *wire.CheckServiceNode) bool { return n.Node.Node == node && n.Service.ID == id })
	if i < 0 {
		return nil, &Problem{
			Status: http.StatusNotFound, Title: name + " has no instance " + id + " on " + node,
			Text: "It was removed, or you lack permission to read it.", Next: &menuEntry{Name: "All instances of " + name, Link: r.Link("services", name, "instances")},
		}
	}
	all[i].Checks = r.withOwnMaintenance(node, id, all[i].Checks)
	return newInstanceRow(all[i], r.changes()), nil
}

// isHere reports whether a node is that of the agent that shows the page.
func (r *pageRequest) isHere(node string) bool {
	var self struct{ Config struct{ NodeName string } }
	err := r.glance(&self, "/v1/agent/self") // without the right to read the agent, it cannot be commanded either
	return err == nil && r.isOwn() && self.Config.NodeName == node
}
