package dns

import (
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// DNS queries have no tokens: all clients have the rights of this agent's dns actor.
// Names that they may not read do not exist for them.

// allows reports whether DNS clients have a right.
func (q *query) allows(right acl.Right) bool { return q.rights != nil && q.rights.Allows(right) }

// visible returns the instances that DNS clients may read. It does not change the slice,
// which may belong to the state.
func (q *query) visible(all wire.CheckServiceNodes) wire.CheckServiceNodes {
	if acl.Unlimited(q.rights) {
		return all
	}
	var readable wire.CheckServiceNodes
	for _, inst := range all {
		if q.readsInstance(&inst) {
			readable = append(readable, inst)
		}
	}
	return readable
}

func (q *query) readsInstance(inst *wire.CheckServiceNode) bool {
	service, node := instancePermissions(inst)
	if t, traced := q.rights.(*trace); traced && (!t.dns.Allows(service) || !t.dns.Allows(node)) {
		return false // so nothing is withheld from the caller
	}
	return q.allows(service) && q.allows(node)
}

// instancePermissions returns the permissions that a token needs to read an instance.
func instancePermissions(inst *wire.CheckServiceNode) (service, node acl.Right) {
	return acl.ServiceRead(inst.Service.Service), acl.NodeRead(inst.Node.Node)
}
