package gossip

import (
	"cmp"
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// leaderGrace is the delay of the first attempt, in which the leader usually deregisters the node. It doubles with each attempt.
	leaderGrace = time.Second

	// deregisterTries outlast the minute after a restore, in which the leader keeps missing nodes healthy.
	deregisterTries = 7

	// maxMissedLeaves limits the names that other members can queue. Further nodes stay in the catalog.
	maxMissedLeaves = 8192
)

// deregistration is a node that has left, and may still be in the catalog.
type deregistration struct {
	node     string
	forced   bool        // by an operator; otherwise another member has reported the leave
	token    secret.Text // see messages.ForceLeave
	serverID string      // if it was forced, and the pool knew it as a server
	tries    int
	due      time.Time
}

// deregistrations queues the nodes that the leader may not deregister. It does not know a member that failed or left while all
// servers were down.
type deregistrations struct {
	queue    []*deregistration // by due time; includes the attempt in flight
	reported map[string]bool   // every sync repeats these names, but each is queued only once
}

func (q *deregistrations) schedule(d *deregistration, now time.Time) {
	d.due = now.Add(leaderGrace << d.tries)
	i := len(q.queue)
	for i > 0 && q.queue[i-1].due.After(d.due) {
		i--
	}
	q.queue = slices.Insert(q.queue, i, d)
}

// force queues a node after a force-leave. It replaces an earlier entry with the same token, but does not postpone its attempt.
func (q *deregistrations) force(node, serverID string, token secret.Text, now time.Time) {
	if i := slices.IndexFunc(q.queue, func(d *deregistration) bool { return d.node == node && d.token == token }); i >= 0 {
		if queued := q.queue[i].due.Add(-leaderGrace); queued.Before(now) {
			now = queued
		}
		serverID = cmp.Or(serverID, q.queue[i].serverID)
		q.queue = slices.Delete(q.queue, i, i+1)
	}
	q.schedule(&deregistration{node: node, serverID: serverID, forced: true, token: token}, now)
}

// report queues the nodes that have left according to another member, and that this agent does not know.
func (q *deregistrations) report(left []string, pool *messages.PoolView, now time.Time) {
	if q.reported == nil {
		q.reported = map[string]bool{}
	}
	for _, node := range left {
		if _, known := pool.Member(node); known {
			delete(q.reported, node)
		} else if !q.reported[node] && len(q.reported) < maxMissedLeaves {
			q.reported[node] = true
			q.schedule(&deregistration{node: node}, now)
		}
	}
}

// next returns the earliest entry, or nil. It drops a due retry if the member has returned.
func (q *deregistrations) next(pool *messages.PoolView, now time.Time) *deregistration {
	for len(q.queue) > 0 {
		d := q.queue[0]
		if m, known := pool.Member(d.node); !known || m.Status == messages.MemberLeft || d.tries == 0 || d.due.After(now) {
			return d
		}
		q.queue = slices.Delete(q.queue, 0, 1)
	}
	return nil
}

// tried records a result of Config.Deregister, and reports whether another attempt follows. At first there may be no leader, or the
// leader has not marked the node as failed. A force-leave's failed write is final, because its token probably lacks the permission.
func (q *deregistrations) tried(d *deregistration, health string, err error, now time.Time) (again bool) {
	i := slices.Index(q.queue, d)
	if i < 0 { // force has replaced it
		return true
	}
	q.queue = slices.Delete(q.queue, i, i+1)
	d.tries++
	absent, written := health == "" && err == nil, health == wire.HealthCritical
	if absent || written && (err == nil || d.forced) || d.tries == deregisterTries {
		return false
	}
	q.schedule(d, now)
	return true
}
