package operations

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	reportStatusMethod = "Operator.ReportStatus"
	// maxStatusReports limits the reports that wait in the status actor's mailbox.
	maxStatusReports = 2048
	// forwardReportTimeout is shorter than the sender's timeout.
	forwardReportTimeout = 1500 * time.Millisecond
)

// reportStatus is not held during an election, so that an agent can tell a missing leader from its own failure to call a server.
var reportStatus = &dispatch.Operation[statusrpc.Report, statusrpc.Receipt]{
	Method: reportStatusMethod,
	Traits: endpoint.AnyServer | endpoint.Background | endpoint.NoLimit, // reports must not use up the limit for writes; see maxStatusReports
	Needs:  func(args *statusrpc.Report) acl.Right { return acl.NodeWrite(args.Node) },
	Run: func(ctx context.Context, a dispatch.Access, args *statusrpc.Report, reply *statusrpc.Receipt) (err error) {
		if len(args.Conditions) > condition.MaxPerAgent {
			return fmt.Errorf("the report has %d conditions; the limit is %d", len(args.Conditions), condition.MaxPerAgent)
		}
		report := *args
		report.Conditions, report.Forwarded = condition.Bound(args.Conditions), true
		report.Risks, report.Errors, report.Settings = condition.BoundRisks(args.Risks), condition.BoundErrors(args.Errors), condition.BoundSettings(args.Settings)
		s := a.Agent().Raft.Load()
		switch leader := statusServers(a, s); {
		case s.Leads():
			c := dispatch.Feature[Conditions](a)
			defer c.reports.Add(-1)
			if c.reports.Add(1) <= maxStatusReports {
				*reply, err = ask.Do(ctx, c.Actor, &statusrpc.StoreReport{Report: &report})
			}
		case s == nil || s.LeaderAddr == "" || args.Forwarded:
		case len(leader) == 0:
			reply.Outcome = statusrpc.Unsupported
		default:
			ctx, cancel := context.WithTimeout(ctx, forwardReportTimeout)
			defer cancel()
			if err = a.Call(ctx, leader[0], reportStatusMethod, &report, reply); dispatch.Transient(err) || ctx.Err() != nil {
				err = nil // this server cannot reach the leader, which is not the sender's fault
			}
		}
		return err
	},
}

// ReportStatus sends this agent's conditions to the leader.
func ReportStatus(ctx context.Context, a dispatch.Access, report *statusrpc.Report) (receipt statusrpc.Receipt, err error) {
	all, _ := a.Servers()
	switch servers := slices.DeleteFunc(slices.Clone(all), func(s messages.Server) bool { return s.Consul }); {
	case !a.Agent().Client:
		err = dispatch.Do(ctx, a, reportStatus, report, &receipt)
	case len(servers) > 0:
		err = a.TryServers(ctx, servers, reportStatus, report, &receipt)
	case len(all) > 0:
		receipt.Outcome = statusrpc.Unsupported
	}
	if err != nil && wire.IsUnknownMethod(err) {
		return statusrpc.Receipt{Outcome: statusrpc.Unsupported}, nil
	}
	return receipt, err
}
