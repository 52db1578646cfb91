package messages

import (
	"context"
	"testing"
	"testing/synctest"
)

func TestAwaitReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var status Published[RaftStatus]
		PublishRaftStatus(&status, &RaftStatus{State: Follower})
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if AwaitReady(ended, &status) {
			t.Error("a follower counts as ready")
		}

		ready := make(chan bool, 1)
		go func() { ready <- AwaitReady(t.Context(), &status) }()
		PublishRaftStatus(&status, &RaftStatus{State: Leader})
		synctest.Wait()
		if len(ready) > 0 {
			t.Fatal("the wait has ended before the leader has applied its log")
		}
		PublishRaftStatus(&status, &RaftStatus{State: Leader, Ready: true})
		if !<-ready {
			t.Error("a ready leader does not count as ready")
		}
	})
}
