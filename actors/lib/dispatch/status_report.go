package dispatch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/acl"
	"github.com/actor-consul/consul/actors/lib/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/ask"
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
var reportStatus = &Operation[statusrpc.Report, statusrpc.Receipt]{
	method: reportStatusMethod, anywhere: true,
	needs: func(args *statusrpc.Report) acl.Right { return acl.NodeWrite(args.Node) },
	run: func(ctx context.Context, a Access, args *statusrpc.Report, reply *statusrpc.Receipt) (err error) {
		if len(args.Conditions) > condition.MaxPerAgent {
			return fmt.Errorf("the report has %d conditions; the limit is %d", len(args.Conditions), condition.MaxPerAgent)
		}
		report := *args
		report.Conditions, report.Forwarded = condition.Bound(args.Conditions), true
		switch s, leader := a.cfg.Status.Load(), a.statusServers(); {
		case s.Leads():
			defer a.statusReports.Add(-1)
			if a.statusReports.Add(1) <= maxStatusReports {
				*reply, err = ask.Do(ctx, a.cfg.StatusActor, &statusrpc.StoreReport{Report: &report})
			}
		case s == nil || s.LeaderAddr == "" || args.Forwarded:
		case len(leader) == 0:
			reply.Outcome = statusrpc.Unsupported
		default:
			ctx, cancel := context.WithTimeout(ctx, forwardReportTimeout)
			defer cancel()
			if err = a.call(ctx, a.cfg.Datacenter, leader[0], reportStatusMethod, &report, reply); transient(err) || ctx.Err() != nil {
				err = nil // this server cannot reach the leader, which is not the sender's fault
			}
		}
		return err
	},
}

// ReportStatus sends this agent's conditions to the leader.
func (a Access) ReportStatus(ctx context.Context, report *statusrpc.Report) (receipt statusrpc.Receipt, err error) {
	r := &invocation{Access: a, method: reportStatus, args: report, reply: &receipt}
	all := a.servers(a.cfg.Datacenter)
	switch servers := slices.DeleteFunc(slices.Clone(all), func(s messages.Server) bool { return s.Consul }); {
	case !a.cfg.Client:
		err = r.dispatch(ctx)
	case len(servers) > 0:
		if err = r.identify(); err == nil {
			err = r.tryServers(ctx, servers)
		}
	case len(all) > 0:
		receipt.Outcome = statusrpc.Unsupported
	}
	if err != nil && wire.IsUnknownMethod(err) {
		return statusrpc.Receipt{Outcome: statusrpc.Unsupported}, nil
	}
	return receipt, err
}
