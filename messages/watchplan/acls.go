package watchplan

import (
	"context"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// LacksACLs reports whether an agent that has a leader says that ACLs are disabled, so that a watch needs no token. Without a leader, a
// client agent may not have inherited the setting yet.
func LacksACLs(ctx context.Context, agent *api.Client) bool {
	q := new(api.QueryOptions).WithContext(ctx)
	if leader, _ := agent.Status().LeaderWithQueryOptions(q); leader == "" {
		return false
	}
	_, _, err := agent.ACL().TokenReadSelf(q)
	return wire.Matches(err, wire.ErrACLDisabled)
}
