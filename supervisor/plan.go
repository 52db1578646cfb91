package supervisor

import (
	"context"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/leave"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/actors/raft"
	"github.com/actor-consul/consul/messages"
)

// leavePlan is how an agent leaves: the steps in their order, each with its owner and its
// time limit. A step whose owner is not in the tree is left out.
//
// The order is the point. No client is sent here any more before anything stops, and those of
// gRPC, which keep to one server, go to another one; a leader hands over before it goes, so
// that writes are held for a moment and not refused; it goes from the peer set before it goes
// from the pool, so that the quorum never counts a server that is gone; the pools are told, so
// that the peers see it leave and not fail; and only then the listeners close.
//
// Watch handlers finish just before that. They and other clients can still use the agent, and a service manager that kills it during the
// wait does not disrupt the cluster. With their budget, the plan and slowStopBudget just fit into the process's 90 s for a stop.
var leavePlan = []plannedStep{
	step(toGRPC, leave.Step{Name: "redirect gRPC clients to other servers", Budget: 2 * time.Second, Stops: true},
		func(t leave.Turn) messages.GRPC { return drain(t) }),
	step(toLocal, leave.Step{Name: "deregister this agent's services and node", Budget: 3 * time.Second, Commits: true},
		func(t leave.Turn) messages.Local { return &messages.Withdraw{Step: t.Step, Budget: t.Budget} }),
	step(toRaft, leave.Step{Name: "transfer leadership", Budget: 5 * time.Second, Commits: true, Stops: true},
		func(t leave.Turn) messages.Raft { return &messages.HandOver{Step: t.Step, Budget: t.Budget} }),
	step(toRaft, leave.Step{Name: "leave the raft peers", Budget: 5 * time.Second, Commits: true},
		func(t leave.Turn) messages.Raft {
			return &messages.LeavePeers{Step: t.Step, Budget: t.Budget, Force: t.Force}
		}),
	step(toLAN, leave.Step{Name: "leave the LAN pool", Budget: 5 * time.Second}, leavePool),
	// The WAN pool takes ten times as long as the LAN pool.
	step(toWAN, leave.Step{Name: "leave the WAN pool", Budget: 5 * time.Second, Ahead: true}, leavePool),
	step(toHandler, leave.Step{Name: "wait for watch handlers", Budget: 25 * time.Second, Stops: true},
		func(t leave.Turn) messages.Handler { return drain(t) }),
	step(toDNS, leave.Step{Name: "drain DNS queries", Budget: 2 * time.Second, Stops: true},
		func(t leave.Turn) messages.DNS { return drain(t) }),
	step(toHTTP, leave.Step{Name: "drain HTTP requests", Budget: 3 * time.Second, Stops: true},
		func(t leave.Turn) messages.HTTP { return drain(t) }),
	step(toServerRPC, leave.Step{Name: "drain server RPC requests", Budget: 2 * time.Second, Stops: true},
		func(t leave.Turn) messages.ServerRPC { return drain(t) }),
	step(toRPC, leave.Step{Name: "drain CLI RPC commands", Budget: 2 * time.Second, Stops: true},
		func(t leave.Turn) messages.RPC { return drain(t) }),
}

// plannedStep is a step whose owner has no address yet.
type plannedStep struct {
	leave.Step
	request func(leave.Turn) any // step has checked that the owner handles it
}

func step[P any](owner actorName[P], s leave.Step, request func(leave.Turn) P) plannedStep {
	s.Owner = string(owner)
	return plannedStep{s, func(t leave.Turn) any { return request(t) }}
}

// leaveSteps returns the steps whose owners this agent has.
func (b *builder) leaveSteps() (steps []leave.Step) {
	for _, s := range leavePlan {
		if b.has(s.Owner) {
			s.Send = leave.To(b.address(actorName[any](s.Owner), leave.Name), s.request)
			steps = append(steps, s.Step)
		}
	}
	return steps
}

// plannedSteps describes them for the web interface.
func (b *builder) plannedSteps() (steps []messages.LeaveProgress) {
	for _, s := range b.leaveSteps() {
		steps = append(steps, messages.LeaveProgress{Step: s.Name, Owner: s.Owner, Budget: s.Budget})
	}
	return steps
}

func leavePool(t leave.Turn) messages.Gossip {
	return &messages.LeavePool{Step: t.Step, Budget: t.Budget}
}

func drain(t leave.Turn) *messages.Drain { return &messages.Drain{Step: t.Step, Budget: t.Budget} }

// diskLatency estimates how long the servers need for a sync.
func (b *builder) diskLatency() time.Duration {
	if b.cfg.Server {
		return b.raft.Load().CurrentProgress().DiskLatency
	}
	return b.pool.DiskLatency()
}

const (
	// promotionWait is how long a single server's stop waits for its replacement to become a voter.
	promotionWait = 5 * time.Second
	promotionPoll = 50 * time.Millisecond
)

// awaitReplacement returns the name of the voter that replaces this single server, or "". It blocks while that server has no vote yet.
func (b *builder) awaitReplacement(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, promotionWait)
	defer cancel()
	for first := true; ctx.Err() == nil; first = false {
		name, voter := raft.Replacement(b.cfg.Node.ID, b.raft.Load().PeersWithLeader(), b.lan.Load())
		if name == "" || voter {
			return name
		}
		if first {
			b.logger(Name).Named("agent").Info("waiting for this single server's replacement to become a voter",
				zap.String("node", name), zap.Duration("timeout", promotionWait))
		}
		wallclock.Pause(ctx, promotionPoll)
	}
	return ""
}

// returnFile is beside the Raft log, so that a server without the log does not return.
func (b *builder) returnFile(pool messages.Pool) string {
	if !b.cfg.Server || b.cfg.DataDir == "" {
		return ""
	}
	return filepath.Join(b.cfg.DataDir, raft.Name, "return-"+string(pool))
}
