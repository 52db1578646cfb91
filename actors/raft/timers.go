package raft

import "time"

type timerKind int

const (
	loadingTimer timerKind = iota
	writeCheckTimer
	bootstrapTimer
	noLeaderTimer
	seenTimer
	checkpointTimer
	monitorTimer
	changeTimer
	timerKinds
)

// setTimer replaces a pending timer of the same kind.
func (a *raftActor) setTimer(kind timerKind, delay time.Duration, msg any) {
	a.timers[kind].Set(a.owner, delay, msg)
}
