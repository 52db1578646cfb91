package supervisor

import (
	"context"
	"path/filepath"
	"slices"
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
var leavePlan = []leave.Step{
	{Name: "redirect gRPC clients to other servers", Owner: "grpc", Budget: 2 * time.Second, Stops: true, Make: drain},
	{
		Name: "deregister this agent's services and node", Owner: "local", Budget: 3 * time.Second, Commits: true,
		Make: func(id messages.StepID, budget time.Duration, _ bool) messages.Step {
			return &messages.Withdraw{Step: id, Budget: budget}
		},
	},
	{
		Name: "transfer leadership", Owner: "raft", Budget: 5 * time.Second, Commits: true, Stops: true,
		Make: func(id messages.StepID, budget time.Duration, _ bool) messages.Step {
			return &messages.HandOver{Step: id, Budget: budget}
		},
	},
	{
		Name: "leave the raft peers", Owner: "raft", Budget: 5 * time.Second, Commits: true,
		Make: func(id messages.StepID, budget time.Duration, force bool) messages.Step {
			return &messages.LeavePeers{Step: id, Budget: budget, Force: force}
		},
	},
	{Name: "leave the LAN pool", Owner: lanName, Budget: 5 * time.Second, Make: leavePool},
	{Name: "leave the WAN pool", Owner: wanName, Budget: 5 * time.Second, Ahead: true, Make: leavePool}, // the WAN pool takes ten times as long as the LAN pool
	{Name: "wait for watch handlers", Owner: "handler", Budget: 25 * time.Second, Stops: true, Make: drain},
	{Name: "drain DNS queries", Owner: "dns", Budget: 2 * time.Second, Stops: true, Make: drain},
	{Name: "drain HTTP requests", Owner: "http", Budget: 3 * time.Second, Stops: true, Make: drain},
	{Name: "drain server RPC requests", Owner: "serverrpc", Budget: 2 * time.Second, Stops: true, Make: drain},
	{Name: "drain CLI RPC commands", Owner: "rpc", Budget: 2 * time.Second, Stops: true, Make: drain},
}

// leaveSteps returns the steps whose owners this agent has.
func (b *builder) leaveSteps() []leave.Step {
	return slices.DeleteFunc(slices.Clone(leavePlan), func(s leave.Step) bool { return !b.has(s.Owner) })
}

// plannedSteps describes them for the web interface.
func (b *builder) plannedSteps() (steps []messages.LeaveProgress) {
	for _, s := range b.leaveSteps() {
		steps = append(steps, messages.LeaveProgress{Step: s.Name, Owner: s.Owner, Budget: s.Budget})
	}
	return steps
}

func leavePool(id messages.StepID, budget time.Duration, _ bool) messages.Step {
	return &messages.LeavePool{Step: id, Budget: budget}
}

func drain(id messages.StepID, budget time.Duration, _ bool) messages.Step {
	return &messages.Drain{Step: id, Budget: budget}
}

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
		name, voter := raft.Replacement(b.cfg.Node.ID, b.peersWithLeader(), b.lan.Load())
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

// returns reports whether this server is leaving only until its next start.
func (b *builder) returns() bool {
	stop := b.stopping.Load()
	return b.cfg.Server && stop != nil && stop.Begin.Returns
}

// returnFile is beside the Raft log, so that a server without the log does not return.
func (b *builder) returnFile(pool messages.Pool) string {
	if !b.cfg.Server || b.cfg.DataDir == "" {
		return ""
	}
	return filepath.Join(b.cfg.DataDir, raft.Name, "return-"+string(pool))
}
