package endpoint

import (
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// OwnRights is a read whose answer changes when the caller has other rights. Blocking queries wait
// for it beside their own answer. It is no method of Consul, and no other agent can call it.
var OwnRights = Read[wire.DCSpecificRequest, wire.QueryMeta]{"ACL.OwnRights", AnyDC | Background, ownRights}

func ownRights(env *Env, _ *wire.DCSpecificRequest, reply *wire.QueryMeta) error {
	if g, ok := env.Rights.(*acl.Grant); ok {
		env.watchRights()
		reply.Index = max(g.Since, 1)
	}
	return nil
}
