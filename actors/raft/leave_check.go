package raft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/actor-consul/consul/messages"
)

// LeaveCheck checks whether a server can leave the peer set without harm to the
// remaining servers.
type LeaveCheck struct {
	Self   string // node ID of the server that wants to leave
	Peers  []messages.RaftServer
	Leader string             // address of the leader; empty if there is none
	Pool   *messages.PoolView // the LAN pool; nil: all other servers count as alive

	// Ping checks whether the server at an address answers. The pool needs seconds to
	// notice that a server has failed. If Ping is nil, the status in the pool is enough.
	Ping func(ctx context.Context, address string) error
}

// pingTimeout bounds how long the other servers may take to answer Ping.
const pingTimeout = time.Second

// Run returns an error if the server should not leave. Either there is no leader that
// could remove it from the peer set, or the remaining voters have no quorum, so that the
// datacenter would accept no writes. The only voter may always leave: its peer set stays
// as it is until the server comes back. Run blocks while it pings the other servers.
func (c LeaveCheck) Run(ctx context.Context) error {
	if otherVoters(c.Peers, c.Self) == 0 || !votes(c.Peers, c.Self) {
		return nil
	}
	alive, dead := c.pingVoters(ctx)
	remain := len(alive) + len(dead)
	switch {
	case !isQuorum(len(alive), remain):
		return fmt.Errorf("leaving would cost the datacenter its quorum: %d of the %d other voters must be alive and healthy, and these are not: %s; "+
			"bring them back first, or remove those that will not come back with \"consul force-leave NAME\"; or leave with -force",
			remain/2+1, remain, strings.Join(dead, ", "))
	case c.Leader == "":
		return errors.New("there is no leader to remove this server from the peer set, so it would count as a failed voter; wait for a leader, or leave with -force")
	default:
		return nil
	}
}

// keepsQuorum reports whether the remaining voters have a quorum. It blocks while it
// pings them.
func (c LeaveCheck) keepsQuorum(ctx context.Context) bool {
	alive, dead := c.pingVoters(ctx)
	return isQuorum(len(alive), len(alive)+len(dead))
}

func isQuorum(n, of int) bool { return n >= of/2+1 }

// pingVoters returns the names of the other voters, split into those that are alive and
// those that are not.
func (c LeaveCheck) pingVoters(ctx context.Context) (alive, dead []string) {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(c.Peers), func(p messages.RaftServer) bool { return !p.Voter || p.ID == c.Self })
	answers := make([]bool, len(others))
	var pings sync.WaitGroup
	for i, p := range others {
		pings.Go(func() { answers[i] = c.isAlive(ctx, p) })
	}
	pings.Wait()
	for i, p := range others {
		if answers[i] {
			alive = append(alive, c.describe(p))
		} else {
			dead = append(dead, c.describe(p))
		}
	}
	return alive, dead
}

// describe returns the node name of a voter, which "consul force-leave" takes, and its
// address; only the address if the pool does not know the voter.
func (c LeaveCheck) describe(p messages.RaftServer) string {
	if c.Pool != nil {
		for _, m := range c.Pool.Members {
			if m.Tags["id"] == p.ID {
				return fmt.Sprintf("%q (%s)", m.Name, p.Address)
			}
		}
	}
	return p.Address
}

func (c LeaveCheck) isAlive(ctx context.Context, p messages.RaftServer) bool {
	if c.Pool == nil {
		return true
	}
	address, alive := addressOf(c.Pool, p.ID)
	return alive && (c.Ping == nil || c.Ping(ctx, address) == nil)
}

func votes(peers []messages.RaftServer, id string) bool {
	for _, p := range peers {
		if p.ID == id {
			return p.Voter
		}
	}
	return false
}
