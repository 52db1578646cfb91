package raft

import "testing"

func TestPhases(t *testing.T) {
	events := []phaseEvent{resumed, resumedWithFile, recoveryRequested, recoveryApproved, stateSaved, stopRequested}
	for from, tt := range map[phase]struct {
		hasNode bool
		next    []phase // for each event
	}{
		opening:      {false, []phase{running, awaitingFile, "", "", "", stopped}},
		running:      {true, []phase{"", "", planning, "", "", stopped}},
		awaitingFile: {true, []phase{running, "", planning, snapshotting, "", stopped}},
		planning:     {true, []phase{running, awaitingFile, "", snapshotting, "", stopped}},
		snapshotting: {true, []phase{running, awaitingFile, "", "", reopening, stopped}},
		reopening:    {false, []phase{running, "", "", "", "", stopped}},
		stopped:      {false, []phase{"", "", "", "", "", stopped}},
	} {
		if from.hasNode() != tt.hasNode {
			t.Errorf("%s: hasNode is %t", from, from.hasNode())
		}
		for i, event := range events {
			if got := from.after(event); got != tt.next[i] {
				t.Errorf("%s, then %s: %q, want %q", from, event, got, tt.next[i])
			}
		}
	}
}
