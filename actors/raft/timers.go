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

// timers holds at most one timer of each kind.
type timers [timerKinds]*time.Timer

// set stops the previous timer of a kind. next may be nil.
func (all *timers) set(kind timerKind, next *time.Timer) {
	stopTimers(all[kind])
	all[kind] = next
}

func (all *timers) stopAll() {
	stopTimers(all[:]...)
	clear(all[:])
}

func stopTimers(all ...*time.Timer) {
	for _, t := range all {
		if t != nil {
			t.Stop()
		}
	}
}
