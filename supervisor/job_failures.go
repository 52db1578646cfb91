package supervisor

import (
	"errors"
	"slices"

	"github.com/actor-consul/consul/actors/connect/federation"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/server/autopilot"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// outageErrors come from an election, a leave, an outage or a rate limit. The status has specific causes for those that last.
var outageErrors = []error{
	messages.ErrNoLeader, messages.ErrLeadershipLost, messages.ErrLeaving, dispatch.ErrAwaitsRestore, wire.ErrNoACLsYet,
	wire.ErrNoDCPath, wire.ErrDCNotAvailable, wire.ErrRPCRateExceeded, wire.ErrRetryElsewhere, wire.ErrRetryLater,
}

// explainsFailure implements condition.Jobs.Explained. It keeps one outage from adding an entry for each job of each agent.
func (b *builder) explainsFailure(actor string, err error) bool {
	outage := slices.ContainsFunc(outageErrors, func(known error) bool { return errors.Is(err, known) })
	if outage || dispatch.Transient(err) || wire.IsUnknownMethod(err) {
		return true
	}
	own := b.conditions.Load()
	return own != nil && slices.ContainsFunc(*own, func(c statusrpc.Condition) bool {
		switch c.Cause {
		case condition.ServerExcluded:
			return actor == autopilot.Name
		case condition.DatacenterUnreachable, condition.ReplicationFailing:
			return actor == federation.Name || actor == wanName
		}
		return c.Peer == "" && (c.Cause == condition.CannotReport || condition.PreventsReports(c.Cause) || condition.Lookup(c.Cause).DisablesServer)
	})
}
