package state

import (
	"fmt"
	"iter"
	"slices"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/wire"
)

// SessionCreate adds a session. Its node and its checks must exist, and no check may be
// critical, unless it tracks this session.
func (tx *Tx) SessionCreate(s *wire.Session) error {
	if s.ID == "" {
		return ErrMissingSessionID
	}
	sess := *s
	switch sess.Behavior {
	case "":
		sess.Behavior = wire.SessionKeysRelease
	case wire.SessionKeysRelease, wire.SessionKeysDelete:
	default:
		return fmt.Errorf("Invalid session behavior: %s", sess.Behavior)
	}
	if tx.node(sess.Node) == nil {
		return ErrMissingNode
	}
	for _, id := range sess.CheckIDs() {
		check := first[wire.HealthCheck](tx.tx, tableChecks, byID, sess.Node, id)
		if check == nil {
			return fmt.Errorf("Missing check '%s' registration", id)
		}
		if check.Status == wire.HealthCritical && !check.TracksSession(sess.Name) {
			return fmt.Errorf("Check '%s' is in %s state", id, check.Status)
		}
	}
	sess.CreateIndex, sess.ModifyIndex = tx.idx, tx.idx
	tx.insertSession(&sess)
	tx.updateTrackingChecks(&sess)
	return nil
}

// updateTrackingChecks updates the checks of the type session after a session was created or destroyed. They pass while their node
// has any session with its name. The leader keeps such checks out of the log while a server would ignore them.
func (tx *Tx) updateTrackingChecks(sess *wire.Session) {
	if sess.Name == "" {
		return
	}
	var ids []string
	for check := range scan[wire.HealthCheck](tx.tx, tableChecks, byNode, sess.Node) {
		if check.TracksSession(sess.Name) {
			ids = append(ids, check.CheckID)
		}
	}
	if ids == nil {
		return
	}
	status, output := wire.HealthCritical, fmt.Sprintf("Session %q was invalidated", sess.Name)
	if tx.hasSession(sess.Node, sess.Name) {
		status, output = wire.HealthPassing, sessionIsActive(sess.Name)
	}
	for _, id := range ids {
		existing := first[wire.HealthCheck](tx.tx, tableChecks, byID, sess.Node, id)
		if existing.Status == status {
			continue
		}
		check := *existing
		check.Status, check.Output, check.ModifyIndex = status, output, tx.idx
		tx.putCheck(existing, &check)
		if status == wire.HealthCritical {
			tx.destroySessionsOf(sess.Node, id)
		}
	}
}

// ApplyActiveSession makes a check that is being registered pass if its session exists, so that registering the check again does not
// invalidate the session.
func (q *Queries) ApplyActiveSession(check *wire.HealthCheck) {
	if name := check.Definition.SessionName; check.TracksSession(name) && q.hasSession(check.Node, name) {
		check.Status, check.Output = wire.HealthPassing, sessionIsActive(name)
	}
}

func (q *Queries) hasSession(node, name string) bool {
	return slices.ContainsFunc(scanAll[wire.Session](q.tx, tableSessions, byNode, node), func(s *wire.Session) bool { return s.Name == name })
}

func sessionIsActive(name string) string { return fmt.Sprintf("Session %q is active", name) }

// insertSession adds a session, or replaces the one with the same ID.
func (tx *Tx) insertSession(sess *wire.Session) {
	tx.deleteSessionChecks(sess.ID)
	if replaced := first[wire.Session](tx.tx, tableSessions, byID, sess.ID); replaced != nil {
		tx.changed(NodeSessions, replaced.Node)
	}
	insert(tx.tx, tableSessions, sess)
	for _, id := range sess.CheckIDs() {
		insert(tx.tx, tableSessionChecks, &sessionCheck{Node: sess.Node, CheckID: id, Session: sess.ID})
	}
	tx.raiseIndexesTo(sess.ModifyIndex, tableSessions)
	tx.changed(NodeSessions, sess.Node)
}

// SessionDestroy ends a session. Depending on the session's behavior, its locks are
// released or the locked keys are deleted. These keys cannot be locked again before the
// lock delay has passed. Prepared queries that are bound to the session are deleted.
// SessionDestroy does nothing if there is no such session.
func (tx *Tx) SessionDestroy(id string) {
	sess := first[wire.Session](tx.tx, tableSessions, byID, id)
	if sess == nil {
		return
	}
	remove(tx.tx, tableSessions, sess)
	tx.deleteSessionChecks(id)
	tx.raiseIndexes(tableSessions)
	tx.changed(NodeSessions, sess.Node)
	tx.changed(DeletedSession, sess.ID)
	var keys []string
	for _, e := range scanAll[wire.DirEntry](tx.tx, tableKVs, bySession, id) {
		if sess.Behavior == wire.SessionKeysDelete {
			tx.KVSDelete(e.Key)
		} else {
			released := *e
			released.Session = ""
			tx.kvSet(&released, true)
		}
		keys = append(keys, e.Key)
	}
	tx.deleteQueriesOf(id)
	tx.delayLocks(keys, min(sess.LockDelay, wire.MaxLockDelay))
	tx.updateTrackingChecks(sess)
}

// deleteSessionChecks deletes the links between a session and its checks.
func (tx *Tx) deleteSessionChecks(session string) {
	for _, c := range scanAll[sessionCheck](tx.tx, tableSessionChecks, bySession, session) {
		remove(tx.tx, tableSessionChecks, c)
	}
}

// destroySessionsOf ends the sessions that depend on a check.
func (tx *Tx) destroySessionsOf(node, checkID string) {
	for _, c := range scanAll[sessionCheck](tx.tx, tableSessionChecks, byNodeCheck, node, checkID) {
		tx.SessionDestroy(c.Session)
	}
}

// SessionGet returns a session, or nil. A session never changes, so the index is that of
// its creation.
func (q *Queries) SessionGet(ws memdb.WatchSet, id string) (uint64, *wire.Session) {
	ch, sess := firstWatch[wire.Session](q.tx, tableSessions, byID, id)
	watch(ws, ch)
	if sess == nil {
		return q.maxIndex(tableSessions), nil
	}
	return sess.ModifyIndex, sess
}

// Sessions returns all sessions, sorted by ID.
func (q *Queries) Sessions(ws memdb.WatchSet) (uint64, wire.Sessions) {
	return q.maxIndex(tableSessions), slices.Collect(q.EachSession(ws))
}

// EachSession yields all sessions, sorted by ID. It fills ws immediately.
func (q *Queries) EachSession(ws memdb.WatchSet) iter.Seq[*wire.Session] {
	ch, all := scanWatch[wire.Session](q.tx, tableSessions, byID+prefixOf)
	watch(ws, ch)
	return all
}

// NodeSessions returns the sessions of a node, sorted by ID.
func (q *Queries) NodeSessions(ws memdb.WatchSet, node string) (uint64, wire.Sessions) {
	ch, all := scanWatch[wire.Session](q.tx, tableSessions, byNode, node)
	watch(ws, ch)
	return q.maxIndex(tableSessions), slices.Collect(all)
}
