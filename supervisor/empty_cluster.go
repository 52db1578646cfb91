package supervisor

import (
	"slices"

	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

// A new cluster creates these itself: the management and read-only policies, and the anonymous and first management tokens.
const builtInPolicies, builtInTokens = 2, 2

// clusterIsEmpty reports whether the state holds only what this server derives from its configuration and the gossip pool.
func (b *builder) clusterIsEmpty() bool {
	view := b.fsm.View()
	_, sessions := view.Sessions(nil)
	_, queries := view.PreparedQueries(nil)
	_, peerings := view.Peerings(nil)
	_, entries := view.AllConfigEntries(nil)
	_, policies := view.AllACLPolicies(nil)
	_, tokens := view.ACLTokens(nil, state.ACLTokenFilter{})
	_, nodes := view.Nodes(nil, nil)
	hasServices := func(n *wire.Node) bool { return n.Node != b.cfg.Node.Name && view.HasServices(n.Node) }
	return view.KVCount()+len(sessions)+len(queries)+len(peerings) == 0 && len(entries) <= len(b.cfg.ConfigEntries) &&
		(b.cfg.Secure != nil || // the issuer creates more
			len(policies) <= builtInPolicies+len(b.cfg.ACL.FirstPolicies) && len(tokens) <= builtInTokens+len(b.cfg.ACL.FirstTokens)) &&
		!slices.ContainsFunc(nodes, hasServices)
}
