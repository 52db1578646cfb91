package supervisor

import "slices"

// phase is the state of the agent as a whole.
type phase int

const (
	starting phase = iota
	running
	stopping
	stopped
)

// actionKind is what the root has to do next.
type actionKind int

const (
	noAction      actionKind = iota
	startChild               // start a child
	stopChild                // stop a child
	reportRunning            // report that all children run
	reportStopped            // report that all children have stopped, or were left behind
)

// action is what the root has to do next, and for which child.
type action struct {
	kind  actionKind
	child int
}

// lifecycle decides which child is started or stopped when: one after the other in the
// order of the tree, and in the opposite order for a stop. It is told what has happened
// and returns the next action. It does nothing itself.
type lifecycle struct {
	phase   phase
	started []bool // by child: has been started, and is not known to have stopped
	current int    // the child that is being started or stopped
}

func newLifecycle(actors int) *lifecycle { return &lifecycle{started: make([]bool, actors)} }

// begin starts the first child.
func (l *lifecycle) begin() action { return l.startNext(0) }

// childReady returns the next action when child i is ready: if it was being started, that
// is the start of the next one. A child is also ready after a restart, which changes
// nothing.
func (l *lifecycle) childReady(i int) action {
	if l.phase != starting || i != l.current {
		return action{}
	}
	return l.startNext(i + 1)
}

// beginStop starts to stop the children, beginning with the last one. A second call
// changes nothing.
func (l *lifecycle) beginStop() action {
	if l.phase == stopping || l.phase == stopped {
		return action{}
	}
	l.phase = stopping
	return l.stopFrom(len(l.started) - 1)
}

// childStopped records that child i has stopped. If the stop was waiting for it, the next
// child is stopped.
func (l *lifecycle) childStopped(i int) action {
	l.started[i] = false
	if l.phase != stopping || i != l.current {
		return action{}
	}
	return l.stopFrom(i - 1)
}

// childOverdue continues with the next child, because child i has not stopped in time. It
// may still run.
func (l *lifecycle) childOverdue(i int) action {
	if l.phase != stopping || i != l.current {
		return action{}
	}
	return l.stopFrom(i - 1)
}

// hasAbandoned reports whether the stop has passed a child that is still running.
func (l *lifecycle) hasAbandoned() bool { return slices.Contains(l.started[l.current+1:], true) }

// unstopped returns the children that are not known to have stopped.
func (l *lifecycle) unstopped() []int {
	var all []int
	for i, running := range l.started {
		if running {
			all = append(all, i)
		}
	}
	return all
}

func (l *lifecycle) startNext(i int) action {
	l.current = i
	if i == len(l.started) {
		l.phase = running
		return action{kind: reportRunning}
	}
	l.started[i] = true
	return action{kind: startChild, child: i}
}

func (l *lifecycle) stopFrom(i int) action {
	for ; i >= 0; i-- {
		if l.started[i] {
			l.current = i
			return action{kind: stopChild, child: i}
		}
	}
	l.current = -1
	l.phase = stopped
	return action{kind: reportStopped}
}
