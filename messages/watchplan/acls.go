package watchplan

import (
	"context"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// LacksACLs reports whether an agent that has a leader says that ACLs are disabled, so that a watch needs no token. Without a leader, a
// client agent may not have inherited the setting yet.
func LacksACLs(ctx context.Context, agent *api.Client) bool {
	leader, _ := agent.Status().LeaderWithQueryOptions(new(api.QueryOptions).WithContext(ctx))
	return leader != "" && ACLsDisabled(ctx, agent)
}

// ACLsDisabled reports whether an agent says that ACLs are disabled.
func ACLsDisabled(ctx context.Context, agent *api.Client) bool {
	_, _, err := agent.ACL().TokenReadSelf(new(api.QueryOptions).WithContext(ctx))
	return wire.Matches(err, wire.ErrACLDisabled)
}
