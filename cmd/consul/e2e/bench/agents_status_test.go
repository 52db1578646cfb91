//go:build bench

package bench

import (
	"context"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/serverrpc/client"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// The schedules of the actors status, router and tokens. Light agents do not run them, because their ticks would take CPU time from
// the servers. Each rate is per second, for all agents together.
const (
	idleReportInterval = 525 * time.Second // the mean for a healthy agent

	reportInterval, reportRate = 4 * time.Second, 500 // while they have conditions
	surveyInterval, surveyRate = 2 * time.Second, 100
	tokenInterval, tokenRate   = 5 * time.Second, 32
)

// lightToken stands for each agent's agent, DNS and service token.
const lightToken = "00000000-0000-4000-9000-000000000001"

// paced lengthens an interval until all agents together stay within a rate.
func (d *datacenter) paced(interval time.Duration, rate int) time.Duration {
	return max(interval, time.Duration(d.count)*time.Second/time.Duration(rate))
}

// survey tests the server that the agent uses.
func (a *lightAgent) survey() error {
	servers := a.routers[a.number%len(a.routers)].routes.Load().Servers["dc1"]
	_ = a.pool.Check(a.ctx, servers[0].Addr.String(), client.LANSilence, len(servers) > 1)
	return nil
}

func (a *lightAgent) inspectToken() error {
	args := &wire.ACLTokenGetRequest{Datacenter: "dc1", TokenID: lightToken, TokenIDType: wire.ACLTokenBySecret, Expanded: true}
	args.AllowStale = true
	return dispatch.Read(a.ctx, a.access.As(acl.Token(lightToken)), endpoint.ACLTokenRead, args, new(wire.ACLTokenResponse))
}

// report sends the agent's conditions to the leader. After an error, the outcome is Deferred.
func (a *lightAgent) report(conditions ...statusrpc.Condition) statusrpc.Outcome {
	ctx, cancel := context.WithTimeout(a.ctx, 2*time.Second)
	defer cancel()
	receipt, _ := operations.ReportStatus(ctx, a.access, &statusrpc.Report{Datacenter: "dc1", Node: nodeName(a.number), Conditions: conditions})
	return receipt.Outcome
}

// startReports starts the self-checks and reports of healthy agents. With servers of an earlier release, the agents behave like that release's.
func (d *datacenter) startReports() {
	outcome := statusrpc.Deferred
	d.agent.Await("respond to a status report", func() bool {
		outcome = d.agents[0].report()
		return outcome != statusrpc.Deferred
	})
	if d.reporting = outcome == statusrpc.Stored; !d.reporting {
		return
	}
	tokens := 0
	if *agentACLs {
		tokens = 3
		check(d.t, d.agents[0].inspectToken())
	}
	for _, a := range d.agents {
		for range tokens {
			a.every(d.paced(tokenInterval, tokenRate), a.inspectToken)
		}
		a.every(d.paced(surveyInterval, surveyRate), a.survey)
		a.every(idleReportInterval, func() error {
			if !d.faulty.Load() {
				a.report()
			}
			return nil
		})
	}
}

// steadyWithConditions measures the steady state while every agent reports one condition.
func (d *datacenter) steadyWithConditions() {
	fault := statusrpc.Condition{Cause: condition.ClockSkew, Detail: "it is 1m0s ahead of the leader", Since: time.Now()}
	d.faulty.Store(true)
	for _, a := range d.agents {
		cleared := false
		a.every(d.paced(reportInterval, reportRate), func() error {
			if d.faulty.Load() {
				a.report(fault)
			} else if !cleared {
				cleared = a.report() == statusrpc.Stored
			}
			return nil
		})
	}
	d.awaitEntries(fault.Cause, d.count)
	d.steady("a condition on every agent")
	d.spend("reading that status", func() { d.awaitEntries(fault.Cause, d.count) })
	d.faulty.Store(false)
	d.awaitEntries(fault.Cause, 0)
}

// awaitEntries waits until the status has this many entries with a cause.
func (d *datacenter) awaitEntries(cause statusrpc.Cause, want int) {
	d.agent.Await("list the agents' conditions", func() bool {
		var status statusrpc.Status
		_, err := d.agent.Client().Raw().Query("/v1/operator/status", &status, nil)
		check(d.t, err)
		for _, p := range status.Problems {
			if p.Cause == cause {
				return p.Count == want
			}
		}
		return want == 0
	})
}
