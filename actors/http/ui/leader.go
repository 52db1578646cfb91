package ui

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
)

const (
	// changePatience is how long a write waits for a leader. An election takes only seconds. The API would wait longer, and would wait again
	// for each request.
	changePatience = 2 * time.Second
	// leaderPoll is the interval between checks for a leader.
	leaderPoll = 250 * time.Millisecond
	// stalePatience is the timeout for all of a page's API requests together when there is no leader.
	stalePatience = time.Second
)

// leadership is what a request for a page knows about the leader of its datacenter.
type leadership int

const (
	leaderUnknown leadership = iota
	leaderThere
	leaderLost
)

var errLeaderLost = errors.New("the leader was lost")

// askLeader sends an API request that requires a leader. It fails fast if there is none.
func (r *pageRequest) askLeader(method string, u *url.URL, body []byte) (*response, error) {
	if !r.awaitLeader() {
		return nil, noLeader()
	}
	if r.unchecked != nil && method != http.MethodGet {
		return nil, r.unchecked
	}
	ctx, cancel := context.WithCancelCause(r.http.Context())
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		if r.losesLeader(ctx) {
			cancel(errLeaderLost)
		}
	}()
	got, err := r.call(ctx, method, u, body)
	cancel(nil)
	<-watched
	switch {
	case err == nil:
		return got, nil
	case errors.Is(err, messages.ErrNoLeader):
		r.loseLeader()
		err = noLeader()
	case errors.Is(context.Cause(ctx), errLeaderLost):
		r.loseLeader()
		err = noLeader()
		if method != http.MethodGet {
			err = &Problem{
				Status: http.StatusServiceUnavailable, Title: "The leader was lost during this change", Text: "The change may or may not have been applied.",
				Remedy:    "Once a leader is elected, check in another window, or repeat the change here.",
				Recovered: "The datacenter has a leader again. Your change may or may not have been applied: check in another window, or submit it again.",
			}
		}
	}
	return got, err
}

// noLeader explains why a change was not made.
func noLeader() *Problem {
	return &Problem{
		Status: http.StatusServiceUnavailable, Title: "The datacenter has no leader", Text: "Nothing was changed. The servers have lost quorum, or an election is in progress.",
		Remedy: "Try again in a moment. If this persists, check which servers are missing:", Code: "consul members -status=failed",
		Recovered: "The datacenter has a leader again. Your change was not saved: submit it again.",
	}
}

// awaitLeader reports whether the datacenter has a leader. A POST request waits up to changePatience for one.
func (r *pageRequest) awaitLeader() bool {
	for until := time.Now().Add(changePatience); r.leader == leaderUnknown; {
		switch {
		case r.hasLeader(r.http.Context()):
			r.leader = leaderThere
		case r.http.Method != http.MethodPost, time.Now().After(until), !wallclock.Pause(r.http.Context(), leaderPoll):
			r.loseLeader()
		}
	}
	return r.leader == leaderThere
}

func (r *pageRequest) loseLeader() { r.leader, r.until = leaderLost, time.Now().Add(stalePatience) }

// losesLeader blocks until the datacenter has had no leader for changePatience. It returns false if ctx is done first.
func (r *pageRequest) losesLeader(ctx context.Context) bool {
	for seen := time.Now(); wallclock.Pause(ctx, leaderPoll); {
		if r.hasLeader(ctx) {
			seen = time.Now()
		} else if time.Since(seen) > changePatience {
			return true
		}
	}
	return false
}

// hasLeader reports whether the datacenter has a leader. It returns false on a client agent that cannot reach a server. If the API rejects
// the query, it returns true and leaves the error to the next request.
func (r *pageRequest) hasLeader(ctx context.Context) bool {
	var leader string
	got, err := r.call(ctx, http.MethodGet, address("/v1/status/leader", "", r.query([]string{"stale", ""})), nil)
	var e *apiError
	if errors.As(err, &e) {
		return e.status < http.StatusInternalServerError || isUnreachable(err)
	}
	return got.decode(&leader) != nil || leader != ""
}
