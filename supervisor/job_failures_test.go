package supervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

func TestFailingJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sys, b, table, received := actortest.System(t), new(builder), conditionTable{}, 0
		root := actortest.NewProbeFunc(t, sys, "root", func(ctx actor.Context) bool {
			if msg, ok := ctx.Message().(*statusrpc.ObserveCondition); ok {
				received++
				table.observe(msg, time.Now())
			}
			return true
		})
		r := condition.Reporter{Supervisor: root.Address[messages.Supervisor](sys), Actor: "leader", Jobs: &condition.Jobs{Explained: b.explainsFailure}}
		term, endTerm := context.WithCancel(t.Context())
		attempt := func(times int, err error) {
			for range times {
				r.Attempted(term, "write", err)
				time.Sleep(time.Second)
			}
		}
		expect := func(when string, want ...statusrpc.Condition) {
			t.Helper()
			synctest.Wait()
			if got := table.current(time.Now()); !slices.Equal(got, want) {
				t.Errorf("%s: got %+v, want %+v", when, got, want)
			}
		}
		broken := errors.New("broken")
		attempt(20, broken)
		attempt(100, nil)
		attempt(20, broken)
		attempt(100, fmt.Errorf("rpc error: %w", wire.ErrNoLeader))
		attempt(100, wire.ErrNoServers)
		attempt(100, messages.ErrNotLeader)
		for _, cause := range []statusrpc.Cause{condition.DiskFull, condition.AgentTokenDenied, condition.ServersUnreachable} {
			b.conditions.Publish(&[]statusrpc.Condition{{Cause: cause}})
			attempt(100, broken)
		}
		expect("after short or explained failures")
		if received > 0 {
			t.Errorf("the supervisor received %d messages", received)
		}

		b.conditions.Publish(&[]statusrpc.Condition{
			{Cause: condition.JobFailing}, {Cause: condition.DatacenterUnreachable}, {Cause: condition.GossipKeyMismatch, Peer: "other"},
		})
		for i, end := range []func(){func() { attempt(1, nil) }, func() { time.Sleep(time.Minute) }, endTerm} {
			since := time.Now()
			attempt(40, broken)
			attempt(1, errors.New("latest"))
			expect("while it fails", statusrpc.Condition{Cause: condition.JobFailing, Subject: "leader (write)", Detail: "latest", Since: since})
			end()
			expect(fmt.Sprint("after end ", i))
		}
	})
}

func TestJobErrorsAndAdviceAreFiltered(t *testing.T) {
	t.Parallel()
	c := newMatrixServer(t)
	c.client = newACLSite(t, "client", 2, c.server, false)
	c.client.cfg.Risks = []statusrpc.Risk{{Key: "key", Text: "private-risk"}}
	c.startAgent(c.client)
	condition.Reporter{Supervisor: c.client.agent.root, Actor: "local"}.Set("test", statusrpc.Condition{Cause: condition.JobFailing, Detail: "private-error"})
	c.server.await("the report", func() bool { return strings.Count(readOperator(t, c.server, "status", matrixManager), "private-") == 2 })

	const node, services = `node "client" { policy = "read" }`, `service_prefix "" { policy = "read" }`
	for want, rules := range []string{services, node, node + "\n" + services} {
		c.must(t, c.server, "PUT /v1/acl/policy", fmt.Sprintf(`{"Name":"p%d","Rules":%q}`, want, "operator = \"read\"\n"+rules))
		token := c.must(t, c.server, "PUT /v1/acl/token", fmt.Sprintf(`{"Policies":[{"Name":"p%d"}]}`, want))
		body := readOperator(t, c.server, "status", jsonField(token, "SecretID"))
		if strings.Count(body, "private-") != want {
			t.Errorf("with %q: %s", rules, body)
		}
	}
}
