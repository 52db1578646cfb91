package gossip

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages"
)

// findTimeout is how long each source may take to answer.
const findTimeout = 20 * time.Second

// agentsFound has the addresses of agents that the sources of -retry-join returned, and what went wrong with the others.
type agentsFound struct {
	*bridge
	reason   joinReason
	addrs    []string
	problems []string
}

// findAgents asks the sources, on a goroutine of its own that ends with the bridge.
func (b *bridge) findAgents(reason joinReason, sources []messages.AgentSource) {
	ctx, cancel := b.untilStop()
	go func() {
		defer cancel()
		found := &agentsFound{bridge: b, reason: reason}
		for _, source := range sources {
			addrs, err := find(ctx, source)
			found.addrs = append(found.addrs, addrs...)
			if err != nil && source.Name != "" { // see serversAmong
				found.problems = append(found.problems, err.Error())
			}
		}
		b.send(found)
	}()
}

func find(ctx context.Context, source messages.AgentSource) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	addrs, err := source.Find(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", source.Name, err)
	}
	if len(addrs) == 0 {
		return nil, fmt.Errorf("%s found no agents", source.Name)
	}
	return addrs, nil
}

// joinFound joins the agents that were found, with the addresses of -retry-join and -join. If there are none, the sources are
// asked again later.
func (a *gossipActor) joinFound(ctx actor.Context, msg *agentsFound) {
	if msg.reason == searchJoin {
		a.searchFound(ctx, msg)
		return
	}
	problems := strings.Join(msg.problems, "; ")
	addrs := slices.Concat(a.retryAddresses(), msg.addrs)
	if len(addrs) == 0 {
		a.advanceJoinAfter(ctx, attemptEnded, &joinAttempt{err: errors.New(problems)})
		return
	}
	if problems != "" {
		a.log.Warn(a.cfg.logPrefix()+" cannot find all agents to join: "+problems, logfield.Reason(problems))
	}
	a.contact(retryJoin, addrs)
}
