package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/identity"
)

const reconcileJob = "reconcile the catalog with the members"

// reconcile compares all members with the catalog and writes the differences on a
// goroutine. It compares all members each time, because that is cheap and no change can
// be missed. If writes are still running, it reconciles again after them.
func (a *leaderActor) reconcile() {
	if a.leadership == nil || !a.leadership.established || a.leadership.awaiting {
		return
	}
	if a.leadership.busy {
		a.pending = true
		return
	}
	a.pending = false
	defer metric.LeaderReconcile.Since(time.Now())
	rejoins, grace := a.rejoinsFor(), a.restoreGrace()
	changes := a.changes(rejoins > 0, grace > 0)
	a.pending = rejoins > 0 || grace > 0 // the missing nodes are still to be compared
	var recent []string
	a.leadership.failedAt, recent = a.leadership.failedAt.update(changes, time.Now())
	if len(changes) == 0 {
		a.cfg.Conditions.Attempted(a.leadership.Context(), reconcileJob, nil)
		a.arm(min(cmp.Or(rejoins, grace, reconcileInterval), a.recordDisputes(nil)))
		return
	}
	a.leadership.busy = true
	a.pending = a.pending || slices.ContainsFunc(changes, func(c *change) bool { return c.partial })
	l := a.leadership
	w := writer{log: a.log, lan: a.cfg.LAN, register: a.cfg.Register, deregister: a.cfg.Deregister, setCheck: a.cfg.SetCheck}
	go func() {
		confirmed, disputed := confirmFailures(l.Context(), a.cfg, changes, recent)
		a.self.Tell(&written{l, disputed, w.write(l.Context(), confirmed)})
	}()
}

// changes returns the writes that reconcile the catalog with the LAN pool. While this server is rejoining the pool, it leaves
// nodes without a member alone: it may become leader before it has learned of thousands of members.
func (a *leaderActor) changes(rejoining, restored bool) []*change {
	pool := a.cfg.LAN.Load()
	if a.compared = pool; pool == nil {
		return nil
	}
	catalog := a.cfg.Catalog()
	stored := func(node string) (e catalogNode) {
		e.node, e.serf, e.consul = catalog.NodeEntry(node)
		return e
	}
	var all []*change
	alive, reported := aliveByID(pool.Members), catalog.ReportedChecks()
	for _, m := range a.leadership.renames.current(pool.Members, a.cfg.NodeName, catalog, time.Now()) {
		if m.Tags["dc"] != a.cfg.Datacenter {
			continue
		}
		known := stored(m.Name)
		if restored && m.Status == messages.MemberFailed && known.consul == nil {
			continue // a client agent can reach the new servers before it accepts their key and cluster ID, and then fails their probes
		}
		if s, ok := m.Server(); ok && m.Status == messages.MemberAlive && pool.Foreign(s) {
			all = append(all, a.reconciler.foreign(m, known)...)
			continue
		}
		if other, ok := nameOwner(m, known, alive); ok {
			a.logNameConflict(m, other)
			continue
		}
		if c := a.reconciler.replaceNode(m, known); c != nil {
			all, known = append(all, c), catalogNode{}
		}
		switch c := a.reconciler.reconcileMember(m, known); {
		case m.Status == messages.MemberAlive && known.node != nil:
			have := reported[identity.Fold(m.Name)]
			all = append(all, a.reconciler.reconcileReport(m, c, have, reportedChecks(m, known, have, catalog.Instances))...)
		case c != nil:
			if m.Status == messages.MemberLeft {
				c.leftID = m.Tags["id"]
			}
			all = append(all, c)
		}
	}
	if rejoining {
		return all
	}
	monitored := catalog.MonitoredNodes()
	if restored { // only the snapshot's servers are not expected
		monitored = slices.DeleteFunc(monitored, func(node string) bool { return stored(node).consul == nil })
	}
	return append(all, a.reconciler.reconcileMissing(pool.Members, monitored, stored, a.leadership.missing, time.Now())...)
}

// rejoinsFor returns how long the LAN pool may still lack members that are well, after a start of this server.
func (a *leaderActor) rejoinsFor() time.Duration {
	if pool := a.cfg.LAN.Load(); pool != nil {
		return max(0, time.Until(pool.Rejoining))
	}
	return 0
}

// logNameConflict logs, once for each pair, that a member is not in the catalog because
// another member already has its name there.
func (a *leaderActor) logNameConflict(m messages.Member, other string) {
	if a.nameConflicts[m.Name] == other {
		return
	}
	a.nameConflicts[m.Name] = other
	a.log.Error(fmt.Sprintf("member '%s' (%s) cannot be registered in the catalog: its name differs only in case from that of member '%s'; rename one of them",
		m.Name, m.Tags["id"], other), logfield.Node(m.Name), logfield.NodeID(m.Tags["id"]))
}

func (a *leaderActor) written(msg *written) {
	if msg.leadership != a.leadership {
		return
	}
	a.leadership.busy = false
	a.cfg.Conditions.Attempted(msg.leadership.Context(), reconcileJob, msg.err)
	next := a.recordDisputes(msg.disputed)
	switch {
	case msg.err != nil && !errors.Is(msg.err, context.Canceled):
		a.log.Warn("could not reconcile the catalog with the members; retrying", zap.Error(msg.err))
		a.arm(retryInterval)
	case a.pending && len(msg.disputed) == 0:
		a.reconcile()
	default:
		a.arm(next)
	}
}

// arm sets the timer for the next full reconciliation.
func (a *leaderActor) arm(d time.Duration) { a.timer.Set(a.owner, d, &reconcileDue{}) }
