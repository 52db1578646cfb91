package session

import (
	"fmt"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/leading"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages/wire"
)

// destroy proposes the end of sessions, at most maxInFlight at a time, and returns the
// result of each. It runs on its own goroutine.
func destroy(term *leading.Term, datacenter string, ids []string) []error {
	errs := make([]error, len(ids))
	slots := make(chan struct{}, maxInFlight)
	var running sync.WaitGroup
	for i, id := range ids {
		slots <- struct{}{}
		running.Go(func() {
			errs[i] = destroyOne(term, datacenter, id)
			<-slots
		})
	}
	running.Wait()
	return errs
}

// destroyOne proposes the end of a session to the raft node of this server, and only in
// the given term. Another leader, or this server in a later term, may have renewed the
// session.
func destroyOne(term *leading.Term, datacenter, id string) error {
	defer metric.SessionInvalidate.Since(time.Now())
	_, err := term.Propose(term.Context(), wire.SessionRequestType, &wire.SessionRequest{
		Datacenter: datacenter, Op: wire.SessionDestroy, Session: wire.Session{ID: id},
	})
	if leading.IsRejected(err) {
		return fmt.Errorf("invalidate session %s: %w", id, err)
	}
	return err
}
