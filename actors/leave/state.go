package leave

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
)

// Step is one step of the plan.
type Step struct {
	Name   string // shown to people: "say goodbye to the LAN"
	Owner  string // the actor that executes the step
	Budget time.Duration

	// Ahead sends the request to the owner already when the previous step starts, and a
	// second time when this step starts. The owner must accept both.
	Ahead bool

	// Stops says that the step is also part of a stop without a leave.
	Stops bool

	// Commits says that the step waits for Raft's disk writes, so its budget grows on a slow disk.
	Commits bool

	Send Send // see To
}

// stopping returns the steps of a plan for an agent that stops without leaving.
func stopping(plan []Step) (steps []Step) {
	for _, s := range plan {
		if s.Stops {
			steps = append(steps, s)
		}
	}
	return steps
}

const (
	// budgetedLatency is the highest disk latency for which the plan's budgets are meant. An election takes about a dozen serial syncs.
	budgetedLatency = 100 * time.Millisecond
	maxBudgetFactor = 8
	// hungLatency is the disk latency from which waiting longer is pointless.
	hungLatency = 10 * time.Second
)

// scaled returns a plan whose budgets suit a disk's latency.
func scaled(plan []Step, latency time.Duration) []Step {
	if latency <= budgetedLatency || latency >= hungLatency {
		return plan
	}
	factor := min(int(latency/budgetedLatency), maxBudgetFactor)
	plan = slices.Clone(plan)
	for i := range plan {
		if plan[i].Commits {
			plan[i].Budget *= time.Duration(factor)
		}
	}
	return plan
}

// progress tracks the execution of a plan. It is pure; the actor sends the messages.
type progress struct {
	plan    []Step
	current int // the running step; -1 before the first
	since   time.Time
	ended   []messages.LeaveProgress
}

func newProgress(plan []Step) *progress { return &progress{plan: plan, current: -1} }

// next starts the next step. It returns false after the last one.
func (p *progress) next(now time.Time) (messages.LeaveProgress, bool) {
	p.current++
	if p.current >= len(p.plan) {
		return messages.LeaveProgress{}, false
	}
	p.since = now
	s := p.plan[p.current]
	return messages.LeaveProgress{Step: s.Name, Owner: s.Owner, Budget: s.Budget}, true
}

// done ends the current step. It returns false if the answer belongs to another step.
func (p *progress) done(now time.Time, answer *messages.StepDone) (messages.LeaveProgress, bool) {
	if int(answer.Step) != p.current || p.current >= len(p.plan) {
		return messages.LeaveProgress{}, false
	}
	s := p.plan[p.current]
	line := messages.LeaveProgress{
		Step: s.Name, Owner: s.Owner, Budget: s.Budget,
		Done: true, Note: answer.Note, Took: now.Sub(p.since),
	}
	if answer.Err != nil {
		line.Err = answer.Err.Error()
	}
	p.ended = append(p.ended, line)
	return line, true
}
