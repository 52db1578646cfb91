package messages

import (
	"context"
	"testing"
	"testing/synctest"
)

func TestAwaitReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var status Published[RaftStatus]
		status.Publish(&RaftStatus{State: Follower, Replaced: make(chan struct{})})
		lead := func(ready bool) {
			defer close(status.Load().Replaced)
			status.Publish(&RaftStatus{State: Leader, Ready: ready, Replaced: make(chan struct{})})
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if AwaitReady(ended, &status) {
			t.Error("a follower counts as ready")
		}

		ready := make(chan bool, 1)
		go func() { ready <- AwaitReady(t.Context(), &status) }()
		lead(false)
		synctest.Wait()
		if len(ready) > 0 {
			t.Fatal("the wait has ended before the leader has applied its log")
		}
		lead(true)
		if !<-ready {
			t.Error("a ready leader does not count as ready")
		}
	})
}
