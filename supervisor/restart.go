package supervisor

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/messages"
)

// restartRequest is an operator's request to restart a child. The child restarts as after a crash, but no failure is recorded.
type restartRequest struct {
	waiting *messages.RestartActor // nil: none
	begun   bool                   // the child has not been ready since the request
}

// retryInterval is the time between two attempts to start a child whose requested restart has failed.
const retryInterval = 5 * time.Second

func (q *restartRequest) ready() {
	if q.waiting != nil {
		q.waiting.Answer(messages.Unit{})
	}
	*q = restartRequest{}
}

func (q *restartRequest) cancel() {
	if q.waiting != nil {
		q.waiting.Refuse(fmt.Errorf("%w: %w", messages.ErrNotRestarted, errAgentStopping))
		*q = restartRequest{}
	}
}

var errAgentStopping = errors.New("the agent is stopping")

func (r *root) requestRestart(ctx actor.Context, msg *messages.RestartActor) {
	if err := r.tracer.Check(msg.Name); err != nil {
		msg.Refuse(err)
		return
	}
	i := slices.IndexFunc(r.children, func(c child) bool { return c.name == msg.Name })
	if err := r.mayRestart(i); err != nil {
		msg.Refuse(fmt.Errorf("%w: %w", messages.ErrNotRestarted, err))
		return
	}
	r.log.Info(fmt.Sprintf("restarting the actor %s at an operator's request", msg.Name), logfield.Actor(msg.Name), zap.String("by", msg.By))
	r.states[i].restart = restartRequest{waiting: msg, begun: true}
	r.scheduleRestart(ctx, i, 0)
}

// restartFailed keeps the agent running if a child cannot start after a requested restart, as when its port was taken meanwhile.
func (r *root) restartFailed(ctx actor.Context, i int, err error) {
	name, s := r.children[i].name, &r.states[i]
	r.recordCrash(name, time.Now())
	if s.restart.waiting != nil {
		r.log.Error(fmt.Sprintf("the actor %s cannot start again; retrying", name), logfield.Actor(name), zap.Error(err), logfield.RetryIn(retryInterval))
		s.restart.waiting.Refuse(fmt.Errorf("it has stopped, but cannot start again; the agent retries every %v: %w", retryInterval, err))
		s.restart.waiting = nil
	}
	r.scheduleRestart(ctx, i, retryInterval)
}

// mayRestart returns why the child with an index must not restart now. The index is negative for the root.
func (r *root) mayRestart(i int) error {
	switch {
	case r.lifecycle.phase == starting:
		return errors.New("the agent is still starting; try again")
	case r.lifecycle.phase != running || r.leaving != nil:
		return errAgentStopping
	case i < 0:
		return errors.New("it is the supervisor; restart the agent instead")
	case r.states[i].status.state == messages.ActorStopping: // it was given up
		return errAgentStopping
	case r.children[i].policy == noRestart:
		return errors.New("its state can be rebuilt only when the agent starts; restart the agent instead")
	case r.states[i].hung != nil:
		return errors.New("it is hung, and an actor can restart only between two messages; see `consul actors`, and restart the agent")
	case r.states[i].status.state != messages.ActorRunning:
		return errors.New("it is already restarting; see `consul actors`")
	default:
		return nil
	}
}
