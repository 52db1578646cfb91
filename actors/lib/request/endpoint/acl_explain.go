package endpoint

import (
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// ACLExplain says whether a token has a right, and which rule of which policy decides that. Consul has no
// such method. Everybody may ask about the own token.
var ACLExplain = Read[wire.ACLExplainRequest, wire.ACLExplanation]{"ACL.Explain", PrimaryOrTokenReplica, aclExplain}

func aclExplain(env *Env, args *wire.ACLExplainRequest, reply *wire.ACLExplanation) error {
	right, err := acl.ParseRight(args.Resource, args.Access, args.Name)
	if err != nil {
		return err
	}
	rights := env.rights()
	if args.Accessor == "" {
		err = env.mayACL(acl.AnyToken)
	} else if err = env.mayACL(acl.ACLRead); err == nil {
		token := env.View.ACLTokenByAccessor(env.Watch, args.Accessor)
		if token == nil || token.Expired(env.Now) {
			return notFound("token")
		}
		rights = env.RightsOf(token.SecretID)
	}
	if err != nil {
		return err
	}
	*reply = wire.ACLExplanation{Allowed: rights.Allows(right), Right: right.String()}
	if g, ok := rights.(*acl.Grant); ok && g.Explain != nil {
		d := g.Explain(right)
		reply.Policy, reply.Rule, reply.Default = d.Policy, d.Rule, d.Policy == ""
	}
	reply.Index = env.View.ACLTokenIndex()
	return nil
}
