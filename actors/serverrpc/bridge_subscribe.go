package serverrpc

import (
	"context"
	"errors"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/serverrpc/subscribe"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// startupWait is how long a subscription waits for its first result while this server has no state yet, shortly
	// after its start.
	startupWait = 7 * time.Second
	// catchUpWait is how long a new subscription waits until this server has reached the index
	// that the client has from another server. After the restore of a snapshot, the server may
	// never reach it.
	catchUpWait = 500 * time.Millisecond
)

// updates has the newest reply to the query behind a topic, and the newest error. A client that reads slowly misses states, but
// never the newest one.
type updates struct {
	replies watch.Latest[reply]
	errors  watch.Latest[error]
}

// reply is a reply of which the subscribers get the changes.
type reply struct {
	index uint64
	// result encodes it, given the result before, or nil.
	result func(last *subscribe.Result) *subscribe.Result
}

// followTopic follows the query behind a topic until ctx ends. All subscriptions to the topic share its replies and the results.
func (s *server) followTopic(ctx context.Context, req *subscribe.Request, datacenter string) updates {
	to, caller := updates{make(chan reply, 1), make(chan error, 1)}, acl.Token(req.Token)
	if req.Topic == subscribe.ServiceList {
		watch.Read(ctx, s.cfg.Follower, caller, endpoint.ServiceList, &wire.DCSpecificRequest{Datacenter: datacenter}, deliver(to, subscribe.Services))
		return to
	}
	watch.Read(ctx, s.cfg.Follower, caller, endpoint.HealthServiceNodes, &wire.ServiceSpecificRequest{
		Datacenter: datacenter, PeerName: req.PeerName, ServiceName: req.Key, Connect: req.Topic == subscribe.ServiceHealthConnect,
	}, deliver(to, subscribe.Health))
	return to
}

// deliver returns the function that takes what watch.Read delivers. encode makes the result for subscribers.
func deliver[R any](to updates, encode func(*R, *subscribe.Result) *subscribe.Result) func(watch.Update[R]) {
	return func(u watch.Update[R]) {
		if u.Err != nil {
			to.errors.Put(u.Err)
			return
		}
		to.replies.Put(reply{u.Index, func(last *subscribe.Result) *subscribe.Result {
			return u.Encoding("subscribed", func() (any, int) {
				encoded := encode(u.Reply, last)
				return encoded, encoded.Size()
			}).(*subscribe.Result)
		}})
	}
}

// subscribe sends a client a snapshot of the topic, and then the changes until ctx ends.
//
// A client that already has an index from another server, or from before a restart of this one,
// gets a snapshot, too. Its index may belong to a state that a restore has replaced.
func (s *server) subscribe(ctx context.Context, req *subscribe.Request, resp *callResponse) error {
	datacenter := req.Datacenter
	if datacenter == "" {
		datacenter = s.cfg.Datacenter
	}
	following, stop := context.WithCancel(ctx)
	defer stop()
	news := s.followTopic(following, req, datacenter)
	newest, err := news.next(ctx, startupWait)
	if err == nil && datacenter == s.cfg.Datacenter {
		newest, err = news.catchUp(ctx, newest, req.Index)
	}
	sub := subscribe.Subscription{HasOldData: req.Index > 0}
	for last := (*subscribe.Result)(nil); err == nil; newest, err = news.next(ctx, 0) {
		last = newest.result(last)
		for event := range sub.Events(last) {
			if err := resp.send(event); err != nil {
				return err
			}
		}
		if err := resp.flush(); err != nil {
			return err
		}
	}
	return err
}

// next waits for a reply. While there is no leader, it waits for as long as patience says; 0: for ever, because the last reply is
// still the newest that is known.
func (u updates) next(ctx context.Context, patience time.Duration) (reply, error) {
	var leaderless error
	var timeUp <-chan time.Time
	for {
		select {
		case newest := <-u.replies:
			return newest, nil
		case err := <-u.errors:
			if !errors.Is(err, messages.ErrNoLeader) {
				return reply{}, err
			}
			if leaderless = err; patience > 0 && timeUp == nil {
				timeUp = time.After(patience)
			}
		case <-timeUp:
			return reply{}, leaderless
		case <-ctx.Done():
			return reply{}, context.Cause(ctx)
		}
	}
}

// catchUp waits for catchUpWait until the newest reply has an index.
func (u updates) catchUp(ctx context.Context, newest reply, index uint64) (reply, error) {
	waiting, cancel := context.WithTimeout(ctx, catchUpWait)
	defer cancel()
	for newest.index < index {
		newer, err := u.next(waiting, 0)
		switch {
		case err == nil:
			newest = newer
		case ctx.Err() == nil && waiting.Err() != nil:
			return newest, nil
		default:
			return newest, err
		}
	}
	return newest, nil
}
