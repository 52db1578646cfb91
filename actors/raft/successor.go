package raft

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/messages"
)

// The library's transfer waits for replication to the successor. If that stands still during two transfers, the second one blocks, and the
// leader rejects writes. So leadership is offered only to a server that has the whole log.

var (
	errBehind      = errors.New("it has not caught up with the leader's log")
	errNotFollower = errors.New("it is not a follower of this server")
	errNoSuccessor = errors.New("no other voter responds and has caught up with the leader's log")
)

// transferTo blocks until this server no longer leads. Without an ID, it chooses the successor.
func (n *node) transferTo(to messages.RaftServer) error {
	if to.ID == "" {
		to, _ = n.successor(n.stream.ctx)
	}
	err := n.awaitCaughtUp(n.stream.ctx, to.ID)
	switch {
	case n.raft.State() != raft.Leader:
		return messages.ErrNotLeader
	case to.ID == "":
		return errNoSuccessor
	case err != nil:
		return fmt.Errorf("server %s (%s) cannot become leader: %w; wait until autopilot reports it as healthy, or choose another server",
			to.ID, to.Address, err)
	}
	return readError(n.raft.LeadershipTransferToServer(raft.ServerID(to.ID), raft.ServerAddress(to.Address)).Error())
}

// successor returns the first voter that has caught up and is fit: it reports that it is healthy and stays. Otherwise it returns any voter
// that has caught up, or the zero value. It blocks.
func (n *node) successor(ctx context.Context) (best messages.RaftServer, fit bool) {
	ctx, cancel := context.WithTimeout(ctx, n.catchUpTimeout())
	defer cancel()
	type candidate struct {
		server        messages.RaftServer
		caughtUp, fit bool
	}
	voters := n.otherVoters()
	found := make(chan candidate, len(voters))
	for _, p := range voters {
		go func() {
			c := candidate{server: p, caughtUp: n.awaitCaughtUp(ctx, p.ID) == nil}
			if c.caughtUp {
				r := n.ask(ctx, p)
				c.fit = r.healthy() && !r.leaving()
			}
			found <- c
		}()
	}
	for range voters {
		c := <-found
		if c.fit {
			return c.server, true
		}
		if c.caughtUp {
			best = c.server
		}
	}
	return best, false
}

// catchUpTimeout allows for followers whose disks are as slow as this server's.
func (n *node) catchUpTimeout() time.Duration { return max(pollTimeout, n.electionTimeout()) }

// awaitCaughtUp waits for at most catchUpTimeout until a server has the entries that are now in this server's log. Writes wait as well, so a
// silent server gets only the time for another heartbeat.
func (n *node) awaitCaughtUp(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, n.catchUpTimeout())
	defer cancel()
	contacts, term, last, began := n.transport.contacts, n.raft.CurrentTerm(), n.raft.LastIndex(), time.Now()
	for n.replicatesTo(id, term) {
		silence, _ := contacts.silence(id, term)
		if silence == 0 && contacts.stored(id, term) >= last {
			return nil
		}
		if (silence > 0 || contacts.refused(id)) && time.Since(began) > timingFor(n.cfg.RaftMultiplier).silence {
			return errSilent
		}
		select {
		case <-time.After(contactInterval):
		case <-ctx.Done():
			return errBehind
		}
	}
	return errNotFollower
}
