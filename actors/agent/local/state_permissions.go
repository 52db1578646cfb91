package local

import (
	"github.com/actor-consul/consul/actors/lib/rules/definition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// A client's request is authorized on the records that it produces, against the state that they will be applied to. Embedded
// checks, sidecars and their default checks are therefore covered, and no other change can come between the authorization and the write.

// authorize returns an error unless the client may write the records and everything that they replace or delete.
func (s *state) authorize(client messages.LocalAuthorizer, records []record) error {
	if client == nil {
		return nil
	}
	for _, r := range records {
		if r.kind == kindUpdate { // covered by the record of its service
			continue
		}
		needed := s.checkPermissions
		if r.kind == kindService {
			needed = s.servicePermissions
		}
		if err := client.Require(append(needed(r), s.parkedPermissions(r)...)...); err != nil {
			return s.explainDenial(r, err)
		}
		if err := s.authorizeID(client, r); err != nil {
			return err
		}
	}
	return nil
}

func writeService(name string) messages.LocalPermission {
	return messages.LocalPermission{Service: name}
}

// writeNode is the permission to write this agent's node.
var writeNode = messages.LocalPermission{}

// servicePermissions returns the permissions that the record of a service requires. A proxy receives the traffic of its
// destination, so registering or replacing a proxy also requires write access to the destination.
func (s *state) servicePermissions(r record) (needed []messages.LocalPermission) {
	if r.service != nil {
		needed = withDestination(r.service)
		if r.service.Kind == wire.ServiceKindConnectProxy {
			if id, ok := s.foldedServices[identity.Fold(r.service.Proxy.DestinationServiceID)]; ok {
				needed = append(needed, writeService(s.services[id].def.Service))
			}
		}
		if s.server && identity.Fold(r.id) == wire.ConsulServiceID {
			needed = append(needed, writeService(wire.ConsulServiceName))
		}
	}
	switch existing := s.services[r.id]; {
	case existing == nil:
		return needed
	case r.deleted():
		return append(needed, writeService(existing.def.Service))
	default:
		return append(needed, withDestination(existing.def)...)
	}
}

func withDestination(def *wire.NodeService) []messages.LocalPermission {
	needed := []messages.LocalPermission{writeService(def.Service)}
	if def.Kind == wire.ServiceKindConnectProxy {
		needed = append(needed, writeService(def.Proxy.DestinationServiceName))
	}
	return needed
}

// checkPermissions returns the permissions that the record of a check requires. A node's check has no service name, which
// makes its permission writeNode.
func (s *state) checkPermissions(r record) (needed []messages.LocalPermission) {
	if r.check != nil {
		needed = append(s.aliasPermissions(r), writeService(r.check.ServiceName))
		if wire.ReservedCheckID(r.check) {
			needed = append(needed, writeNode)
		}
	}
	if existing := s.checks[r.id]; existing != nil {
		needed = append(needed, writeService(existing.def.ServiceName))
	}
	return needed
}

// aliasPermissions returns the permission to read the local target of an alias check, whose output the check repeats. The target
// of an alias on a different node is read with the check's token.
func (s *state) aliasPermissions(r record) []messages.LocalPermission {
	if r.run == nil || r.run.Type() != "alias" || r.run.AliasNode != "" && !identity.Equal(r.run.AliasNode, s.node.Node) {
		return nil
	}
	switch target := s.services[r.run.AliasService]; {
	case r.run.AliasService == "":
		return []messages.LocalPermission{{Read: true}}
	case target == nil:
		return nil
	default:
		return []messages.LocalPermission{{Service: target.def.Service, Read: true}}
	}
}

// deregisterServiceFor is deregisterService for a client. The sidecar that is deregistered with a service needs no permission
// of its own if it is that service's proxy.
func (s *state) deregisterServiceFor(client messages.LocalAuthorizer, id string) ([]record, error) {
	all, err := s.deregisterService(id)
	if err != nil {
		return nil, err
	}
	guarded := all
	if side := s.services[definition.SidecarID(id)]; side != nil && side.def.Proxy.DestinationServiceName == s.services[id].def.Service {
		guarded = s.serviceDeletion(id)
	}
	return all, s.authorize(client, guarded)
}

// deregisterCheckFor is deregisterCheck for a client.
func (s *state) deregisterCheckFor(client messages.LocalAuthorizer, id string) ([]record, error) {
	all, err := s.deregisterCheck(id)
	if err != nil {
		return nil, err
	}
	return all, s.authorize(client, all)
}
