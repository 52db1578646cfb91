package histories

import (
	"cmp"
	"errors"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

// operatorPatience is how long the operator waits for a leader that the model cannot promise, before trying `raft recover`.
const operatorPatience = 10 * time.Second

// repair does what an operator would do after the story, and checks that the cluster is whole again.
func (r *run) repair() *violation {
	r.lastStep = "the repairs"
	r.endSlowness()
	return firstViolation(
		func() *violation { return r.happen(story.Event{Verb: story.Heal}) },
		r.restoreRetryJoin,
		func() *violation { return r.happenTo(story.Upgrade, func(n *model.Node) bool { return n.Previous }) },
		func() *violation { return r.happenTo(story.Start, stopped) },
		func() *violation { return r.happenTo(story.PassCheck, func(n *model.Node) bool { return n.Failing }) },
		r.checkPool,
		r.restoreQuorum,
		r.check,
		r.checkAgreement,
		r.checkWatches,
		r.check,
	)
}

func (r *run) happenTo(verb story.Verb, match func(*model.Node) bool) *violation {
	names := r.model.Names(match)
	if len(names) == 0 {
		return nil
	}
	return r.happen(story.Step{Events: []story.Event{story.On(verb, names...)}}.Split()...)
}

func (r *run) restoreRetryJoin() *violation {
	for _, n := range r.model.Nodes {
		m := r.machines[n.Name]
		n.Repointed = false
		if m.repointed {
			r.repoint(m, false)
		}
	}
	return nil
}

func stopped(n *model.Node) bool { return !n.Up && !n.Retired() && !n.Destroyed }

// restoreQuorum recovers the peer set if lost disks have cost the quorum. Only the server with the latest log accepts the request,
// and none does while a quorum exists.
func (r *run) restoreQuorum() *violation {
	if !r.model.MayNeedRecovery() {
		_, err := r.awaitWrite(agenttest.Patience)
		return cmp.Or(r.checkAlive(), r.checkVotersKept(), violated(accepts, err))
	}
	err := eventually(agenttest.Patience, func() error {
		_, err := r.awaitWrite(operatorPatience)
		if err == nil {
			return nil
		}
		return errors.Join(err, r.recoverPeers())
	})
	return cmp.Or(r.checkAlive(), violated(accepts, err))
}

func (r *run) recoverPeers() (failures error) {
	r.model.Recovering()
	for _, p := range r.working(func(n *model.Node) bool { return n.Name.MayVote() && !n.Empty }) {
		err := r.recoverAsAdvised(p)
		if err == nil {
			return nil
		}
		failures = errors.Join(failures, err)
	}
	return failures
}
