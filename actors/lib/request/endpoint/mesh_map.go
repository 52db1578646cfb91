package endpoint

import (
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// MeshMap returns the mesh's services, their connections, and the intention decision for each. With a ServiceName, it may omit
// what lies beyond that service's neighbors. Consul has no such method.
var MeshMap = Read[wire.ServiceSpecificRequest, wire.IndexedMeshMap]{"Internal.MeshMap", AnyDC, meshMap}

func meshMap(env *Env, args *wire.ServiceSpecificRequest, reply *wire.IndexedMeshMap) error {
	around := args.ServiceName
	if around != "" && !env.allowsAll(acl.ServiceReadAll) { // the hidden calls and ResultsFilteredByACLs depend on the whole map
		around = ""
	}
	index, changed, services, outside := env.View.MeshMap(env.Watch, env.Datacenter, around)
	reply.Index, env.LastChange = index, changed
	canRead := func(a acl.Rights, name string) bool { return a.Allows(acl.ServiceRead(name)) }
	seen := visible(env, &reply.QueryMeta, services, func(a acl.Rights, s *wire.MeshService) bool { return canRead(a, s.Name) })
	if len(seen) < len(services) {
		env.hideCalls(services, seen, reply.ResultsFilteredByACLs)
	}
	called := []string{wire.WildcardName}
	for _, s := range seen {
		for _, c := range s.Calls {
			called = append(called, c.To)
		}
	}
	decisions := mesh.NewDecisions(wire.Intentions(env.View.IntentionEntriesTo(called...)), env.DenyIntentions)
	for _, s := range seen {
		for _, c := range s.Calls {
			if hasDecision(s, c) {
				source := wire.IntentionSource{Name: s.Name}
				c.Decision = string(decisions.Access(source, c.To))
				if by := decisions.Decide(source, c.To).By; by != nil {
					c.Precedence = by.Precedence
				}
			}
		}
	}
	reply.MeshMap = &wire.MeshMap{Services: seen, DefaultAllow: !env.DenyIntentions}
	reply.MeshMap.Outside = len(visible(env, &reply.QueryMeta, outside, canRead))
	return nil
}

// hasDecision reports whether this datacenter's intentions decide about a call.
func hasDecision(s *wire.MeshService, c *wire.MeshCall) bool {
	return c.Peer == "" && c.Datacenter == "" && !c.Query && s.Kind != wire.ServiceKindTerminatingGateway
}

// hideCalls removes the connections to services that the caller may not read. With tell, it reports how many it removed. It
// modifies the services, which belong to this request.
func (env *Env) hideCalls(all, seen []*wire.MeshService, tell bool) {
	byName := make(map[string]*wire.MeshService, len(seen))
	for _, s := range seen {
		byName[s.Name] = s
	}
	for _, s := range all {
		s.Calls = slices.DeleteFunc(s.Calls, func(c *wire.MeshCall) bool {
			hidden := !env.allows(acl.ServiceRead(c.To)) || c.Via != "" && !env.allows(acl.ServiceRead(c.Via))
			switch to := byName[c.To]; {
			case hidden && tell:
				s.HiddenCalls++
			case !hidden && tell && byName[s.Name] == nil && to != nil && hasDecision(s, c):
				to.HiddenCallers++
			}
			return hidden
		})
	}
}
