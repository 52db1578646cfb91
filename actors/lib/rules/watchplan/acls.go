package watchplan

import (
	"context"
	"errors"
	"net/url"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// ACLsDisabled reports whether an agent says that ACLs are disabled, so that a watch needs no token. Call it after each response: a
// client agent inherits the setting when it reaches a server. It returns an error only if the agent is unreachable.
func ACLsDisabled(ctx context.Context, agent *api.Client) (bool, error) {
	_, _, err := agent.ACL().TokenReadSelf(new(api.QueryOptions).WithContext(ctx))
	if unreachable, ok := errors.AsType[*url.Error](err); ok {
		return false, unreachable.Err
	}
	return wire.Matches(err, wire.ErrACLDisabled), nil
}
