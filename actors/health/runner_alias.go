package health

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// aliasActor runs a check that takes its result from the checks of another service or
// node. For a service of this agent it evaluates the LocalView when a check has
// changed. For another node it watches the catalog.
type aliasActor struct {
	runner
	cancel   context.CancelFunc // ends the watch of another node; nil: there is none
	caller   acl.Caller         // whose permissions the watch uses
	reported result             // the last result sent to local
	problem  error              // why the catalog cannot be read; nil: it can
	grants   map[grant]bool     // what the token of a local alias may read; false while that is unknown
}

// nodeChanged has what the catalog has of another node, or why that cannot be read.
type nodeChanged struct {
	instance *aliasActor
	caller   acl.Caller
	node     NodeChecks
	err      error
}

// Receive implements actor.Actor.
func (a *aliasActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		if isLocalAlias(a.run, a.cfg.NodeName) {
			a.evaluate(ctx)
		} else {
			a.watchNode(ctx)
		}
	case *reevaluate:
		if isLocalAlias(a.run, a.cfg.NodeName) {
			a.evaluate(ctx)
		}
	case *timerFired:
		if a.problem != nil {
			a.reportChange(result{wire.HealthCritical, fmt.Sprintf("Failure checking aliased node or service: %s", a.problem)})
		} else {
			a.refreshGrants(ctx)
			a.evaluate(ctx)
		}
	case *grantResolved:
		if msg.instance == a && a.grants[msg.grant] != msg.allowed {
			a.grants[msg.grant] = msg.allowed
			a.evaluate(ctx)
		}
	case *nodeChanged:
		if msg.instance == a && msg.caller == a.caller {
			a.nodeChanged(ctx, msg)
		}
	case *actor.Stopping, *actor.Restarting:
		if a.cancel != nil {
			a.cancel()
		}
	case *registered:
		if a.cancel != nil && a.reader() != a.caller {
			a.cancel()
			a.watchNode(ctx)
		}
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// evaluate evaluates an alias of a service of this agent.
func (a *aliasActor) evaluate(ctx actor.Context) {
	readable := func(c *wire.HealthCheck) *wire.HealthCheck { return a.readable(ctx, c) }
	a.reportChange(localAliasResult(a.run, viewOf(a.cfg), a.cfg.NodeName, readable))
	a.setTimer(ctx, aliasInterval) // in case a change was missed
}

func (a *aliasActor) watchNode(ctx actor.Context) {
	var watching context.Context
	watching, a.cancel = context.WithCancel(context.Background())
	self := mailbox.Self(ctx)
	caller := a.reader()
	a.caller = caller
	a.cfg.WatchNode(watching, caller, a.run.AliasNode, func(node NodeChecks, err error) {
		self.Tell(&nodeChanged{a, caller, node, err})
	})
}

// reader returns whose permissions are used to read the other node. The check repeats that node's check output, so a check
// that a client has registered must not see more than the client does.
func (a *aliasActor) reader() acl.Caller {
	r := viewOf(a.cfg).AliasReaders.Get(a.id)
	if r.Agent {
		return acl.Agent(Name)
	}
	return acl.Token(r.Token)
}

// nodeChanged handles a change in the catalog. If the catalog cannot be read, that changes nothing for a while.
func (a *aliasActor) nodeChanged(ctx actor.Context, msg *nodeChanged) {
	if msg.err != nil {
		if a.problem == nil {
			a.setTimer(ctx, aliasGrace)
		}
		a.problem = msg.err
		return
	}
	a.timer.Stop()
	a.problem = nil
	a.reportChange(nodeAliasResult(a.run, msg.node))
}

// reportChange reports a result if it differs from the last one.
func (a *aliasActor) reportChange(r result) {
	if r != a.reported {
		a.reported = r
		// The output was read with the registering token, which a reader of the log may not have.
		a.logChange(result{r.status, "alias of " + cmp.Or(a.run.AliasService, a.run.AliasNode)})
		a.report(r)
	}
}

// The times of alias checks.
const (
	aliasInterval = time.Minute      // between two evaluations without a change
	aliasGrace    = 10 * time.Second // from an error of the catalog until the check is critical
)
