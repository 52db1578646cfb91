package supervisor

import (
	"maps"
	"slices"

	"github.com/actor-consul/consul/actors/lib/actorkit/msgtrace"
	"github.com/actor-consul/consul/messages"
)

// describe returns the reply to ListActors.
func (r *root) describe(msg *messages.ListActors) []messages.ActorInfo {
	if !msg.Tree {
		return r.list()
	}
	tree := []messages.ActorInfo{{Name: Name, Purpose: purpose, State: messages.ActorRunning, Since: r.startedAt}}
	for i, info := range r.list() {
		var members map[string]*messages.ActorInfo
		if a := r.states[i].activity; a != nil { // nil until the actor starts
			members = a.describe()
		}
		info.Parent = Name
		if own := members[path(info.Name)]; own != nil {
			info.Busy, info.Message = own.Busy, own.Message
			delete(members, path(info.Name))
		}
		tree = append(tree, info)
		for _, id := range slices.Sorted(maps.Keys(members)) {
			child := *members[id]
			child.Parent, child.Name = info.Name, info.Name+"/"+msgtrace.ChildName(id, msg.ChildNames)
			tree = append(tree, child)
		}
	}
	return tree
}

func (r *root) list() []messages.ActorInfo {
	all := make([]messages.ActorInfo, len(r.children))
	for i, c := range r.children {
		all[i] = r.states[i].status.info(c.name, &r.states[i].counter)
		all[i].Purpose = c.purpose
		if c.served != nil {
			all[i].Served = c.served()
		}
		if r.states[i].hung != nil && r.lifecycle.phase == running {
			all[i].State = messages.ActorHung
		}
	}
	return all
}
