package raft

// phase is the stage of the node's life.
//
//	opening ──▶ running ◀─────▶ planning ──▶ snapshotting ──▶ reopening ──▶ running
//	   └──────▶ awaitingFile ◀────┘
//
// Every phase can end in stopped.
type phase string

const (
	opening      phase = "opening"       // the log is being read
	running      phase = "running"       // the node takes part in its peer set
	awaitingFile phase = "awaiting file" // peers.json exists, and cannot be applied yet
	planning     phase = "planning"      // the servers are being polled for an operator's recovery
	snapshotting phase = "snapshotting"  // a recovery has passed its checks, and saves the state
	reopening    phase = "reopening"     // the node restarts with the recovered peer set
	stopped      phase = "stopped"
)

// phaseEvent causes a transition.
type phaseEvent string

const (
	resumed           phaseEvent = "resumed" // the node is open, and no recovery is in progress
	resumedWithFile   phaseEvent = "resumed with a file"
	recoveryRequested phaseEvent = "recovery requested"
	recoveryApproved  phaseEvent = "recovery approved"
	stateSaved        phaseEvent = "state saved"
	stopRequested     phaseEvent = "stop requested"
)

var transitions = map[phase]map[phaseEvent]phase{
	opening:      {resumed: running, resumedWithFile: awaitingFile},
	running:      {recoveryRequested: planning},
	awaitingFile: {resumed: running, recoveryRequested: planning, recoveryApproved: snapshotting},
	planning:     {resumed: running, resumedWithFile: awaitingFile, recoveryApproved: snapshotting},
	snapshotting: {resumed: running, resumedWithFile: awaitingFile, stateSaved: reopening},
	reopening:    {resumed: running},
}

// after returns the next phase, or "" if the event cannot happen in p.
func (p phase) after(event phaseEvent) phase {
	if event == stopRequested {
		return stopped
	}
	return transitions[p][event]
}

// opens reports whether a goroutine is opening the node.
func (p phase) opens() bool { return p == opening || p == reopening }

// hasNode reports whether the actor can use its node.
func (p phase) hasNode() bool { return !p.opens() && p != stopped }
