package messages

import "time"

// BeginLeave starts the leave plan. If the plan already runs, the requester receives
// its progress.
//
// From:  cmd (signals), rpc, http
// Reply: LeaveBegun
type BeginLeave struct {
	ToLeave
	Asked[LeaveBegun]
	Why   string // for the log: "interrupt", "consul leave"
	Force bool   // leave even if the cluster loses its quorum

	// Signal is true if the request comes from a signal, so that no user can read a
	// refusal. The agent then always leaves. If that would cost the quorum, it stays
	// in the peer set.
	Signal bool

	// Stay is true if the agent only stops, and remains a member of the cluster: after a
	// restart it goes on. Only the steps of the plan that protect clients are executed.
	Stay bool

	// Returns is true if a server leaves only until its next start, and then rejoins its peers.
	Returns bool
}

// LeaveBegun is the answer to BeginLeave.
type LeaveBegun struct {
	// Progress receives each step when it begins and when it ends, and is closed at
	// the end of the plan. It has room for all of them, so that the leave actor never
	// blocks on a slow reader.
	Progress <-chan LeaveProgress

	// The requester calls Delivered when it has passed on all of Progress. The agent
	// waits a moment for that before it stops, so that the user sees the last step.
	// The call never blocks.
	Delivered func()
}

// LeaveProgress reports that a step of the leave plan has begun or ended.
type LeaveProgress struct {
	Step   string // such as "say goodbye to the LAN"
	Owner  string // the actor that carries it out
	Done   bool
	Note   string        // what was done, or why nothing had to be done
	Err    string        // why the step failed; the plan continues
	Took   time.Duration // set when the step has ended
	Budget time.Duration // time limit of the step
}

// LeaveEnded reports that the leave plan has ended and that the actors can be
// stopped.
//
// From:  leave
// Reply: none
type LeaveEnded struct {
	ToSupervisor
	Report []LeaveProgress // the ended steps, in order
}

// LeaveStarted reports that a leave is running. If the leave actor fails, the
// supervisor starts the leave again with this request.
//
// From:  leave
// Reply: none
type LeaveStarted struct {
	ToSupervisor
	Begin BeginLeave // the original request, without its requester
}

// Repeat returns a copy of the request that expects no answer.
func (b *BeginLeave) Repeat() *BeginLeave {
	return &BeginLeave{Why: b.Why, Force: b.Force, Signal: b.Signal, Stay: b.Stay, Returns: b.Returns}
}

// StepID identifies a step of a running leave, so that a late answer is not mistaken
// for the answer to the next step.
type StepID int

// Step is a request to carry out one step of a leave. Failed returns the answer for a
// step that failed; the guard of the actor sends it when the actor panics.
type Step interface {
	Failed(err error) *StepDone
}

// Withdraw is the step that removes this agent's services, checks and node from the
// catalog, so that clients are no longer sent here.
//
// From:  leave
// Reply: StepDone
type Withdraw struct {
	ToLocal
	Step   StepID
	Budget time.Duration
}

// HandOver is the step in which a leader transfers leadership to another voter and
// waits until that server leads.
//
// From:  leave
// Reply: StepDone
type HandOver struct {
	ToRaft
	Step   StepID
	Budget time.Duration
}

// LeavePeers is the step that removes this server from the raft peer set.
//
// From:  leave
// Reply: StepDone
type LeavePeers struct {
	ToRaft
	Step   StepID
	Budget time.Duration
	Force  bool // request the removal without polling the other voters
}

// LeavePool is the step that announces the leave to a gossip pool. Its members then
// list this agent as left, not as failed.
//
// From:  leave
// Reply: StepDone
type LeavePool struct {
	ToGossip
	Step   StepID
	Budget time.Duration
}

// Drain is the step in which a listener accepts no new requests and finishes those in
// flight. The handler actor does the same with the runs of watch handlers.
//
// From:  leave
// Reply: StepDone
type Drain struct {
	ToDNS
	ToGRPC
	ToHandler
	ToHTTP
	ToRPC
	ToServerRPC

	Step   StepID
	Budget time.Duration
}

// StepDone is the answer to each of the steps above.
//
// From:  the owner of the step
// Reply: none
type StepDone struct {
	ToLeave
	Step StepID
	Note string // for the user: what was done, or why nothing had to be done
	Err  error
}

// Failed implements Step.
func (s *Withdraw) Failed(err error) *StepDone { return &StepDone{Step: s.Step, Err: err} }

// Failed implements Step.
func (s *HandOver) Failed(err error) *StepDone { return &StepDone{Step: s.Step, Err: err} }

// Failed implements Step.
func (s *LeavePeers) Failed(err error) *StepDone { return &StepDone{Step: s.Step, Err: err} }

// Failed implements Step.
func (s *LeavePool) Failed(err error) *StepDone { return &StepDone{Step: s.Step, Err: err} }

// Failed implements Step.
func (s *Drain) Failed(err error) *StepDone { return &StepDone{Step: s.Step, Err: err} }
