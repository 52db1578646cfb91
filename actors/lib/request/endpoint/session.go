package endpoint

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/wire"
)

func canReadSession(a acl.Rights, s *wire.Session) bool { return a.Allows(acl.SessionRead(s.Node)) }

// SessionGet returns a session.
var SessionGet = Read[wire.SessionSpecificRequest, wire.IndexedSessions]{"Session.Get", AnyDC, sessionGet}

func sessionGet(env *Env, args *wire.SessionSpecificRequest, reply *wire.IndexedSessions) error {
	idx, sess := env.View.SessionGet(env.Watch, args.ID())
	reply.Index = idx
	if sess == nil {
		env.changedWith(state.DeletedSession, args.ID())
		return ErrNotFound
	}
	reply.Sessions = visible(env, &reply.QueryMeta, wire.Sessions{sess}, canReadSession)
	return nil
}

// SessionList lists all sessions.
var SessionList = Read[wire.SessionSpecificRequest, wire.IndexedSessions]{"Session.List", AnyDC, sessionList}

func sessionList(env *Env, _ *wire.SessionSpecificRequest, reply *wire.IndexedSessions) error {
	reply.Index, reply.Sessions = env.View.Sessions(env.Watch)
	reply.Sessions = visible(env, &reply.QueryMeta, reply.Sessions, canReadSession)
	return nil
}

// NodeSessions lists the sessions of a node.
var NodeSessions = Read[wire.NodeSpecificRequest, wire.IndexedSessions]{"Session.NodeSessions", AnyDC, nodeSessions}

func nodeSessions(env *Env, args *wire.NodeSpecificRequest, reply *wire.IndexedSessions) error {
	reply.Index, reply.Sessions = env.View.NodeSessions(env.Watch, args.Node)
	env.changedWith(state.NodeSessions, args.Node)
	reply.Sessions = visible(env, &reply.QueryMeta, reply.Sessions, canReadSession)
	return nil
}

// SessionLocks lists the keys that sessions have locked, without their values. Consul has no such method.
var SessionLocks = Read[wire.DCSpecificRequest, wire.IndexedDirEntries]{"Session.Locks", AnyDC, sessionLocks}

func sessionLocks(env *Env, _ *wire.DCSpecificRequest, reply *wire.IndexedDirEntries) error {
	reply.Index, reply.Entries = env.View.Locks(env.Watch)
	env.changedWith(state.Locks, "")
	reply.Entries = visible(env, &reply.QueryMeta, reply.Entries, func(a acl.Rights, e *wire.DirEntry) bool { return a.Allows(acl.KeyRead(e.Key)) })
	return nil
}

// SessionRenew returns the session to renew, none if it has ended, and checks that the caller
// may renew it. It is not in Methods, because the session actor of the leader keeps the
// deadlines and does the rest: actors/lib/request/dispatch asks it.
var SessionRenew = Read[wire.SessionSpecificRequest, wire.IndexedSessions]{"Session.Renew", AnyDC, sessionRenew}

func sessionRenew(env *Env, args *wire.SessionSpecificRequest, reply *wire.IndexedSessions) error {
	idx, sess := env.View.SessionGet(nil, args.ID())
	reply.Index = idx
	if sess == nil {
		return nil
	}
	if err := env.may(acl.SessionWrite(sess.Node)); err != nil {
		return err
	}
	reply.Sessions = wire.Sessions{sess}
	return nil
}

// SessionApply creates or ends a session. The reply is the ID of the new session.
var SessionApply = Write[wire.SessionRequest, string]{"Session.Apply", AnyDC, wire.SessionRequestType, prepareSession, resultSession}

func resultSession(_ *Env, result any, reply *string) error {
	switch r := result.(type) {
	case error:
		return fmt.Errorf("apply failed: %w", r)
	case string:
		*reply = r
	}
	return nil
}

func prepareSession(env *Env, args *wire.SessionRequest, _ *string) (bool, error) {
	sess := &args.Session
	switch {
	case sess.ID == "" && args.Op == wire.SessionDestroy:
		return false, errors.New("Must provide ID")
	case sess.Node == "" && args.Op == wire.SessionCreate:
		return false, errors.New("Must provide Node")
	}
	switch args.Op {
	case wire.SessionDestroy:
		_, existing := env.View.SessionGet(nil, sess.ID)
		if existing == nil {
			return false, nil // it has ended already
		}
		err := env.may(acl.SessionWrite(existing.Node))
		return err == nil, err
	case wire.SessionCreate:
		if err := env.may(acl.SessionWrite(sess.Node)); err != nil {
			return false, err
		}
	default:
		return false, fmt.Errorf("Invalid session operation %q", args.Op)
	}
	if err := checkSession(env, sess); err != nil {
		return false, err
	}
	foldOldChecks(sess)
	id, err := unusedSessionID(env)
	sess.ID = id
	return err == nil, err
}

// foldOldChecks adds Checks to NodeChecks, which would hide them from wire.Session.CheckIDs. That rule cannot change, because
// existing Raft logs must give the same state when they are replayed.
func foldOldChecks(sess *wire.Session) {
	if len(sess.NodeChecks) > 0 && len(sess.Checks) > 0 {
		sess.NodeChecks = slices.Compact(slices.Sorted(slices.Values(slices.Concat(sess.NodeChecks, sess.Checks))))
	}
}

func checkSession(env *Env, sess *wire.Session) error {
	switch sess.Behavior {
	case "":
		sess.Behavior = wire.SessionKeysRelease
	case wire.SessionKeysRelease, wire.SessionKeysDelete:
	default:
		return fmt.Errorf("Invalid Behavior setting '%s'", sess.Behavior)
	}
	if sess.TTL == "" {
		return nil
	}
	ttl, err := time.ParseDuration(sess.TTL)
	if err != nil {
		return fmt.Errorf("Session TTL '%s' invalid: %w", sess.TTL, err)
	}
	if least := env.sessionTTLMin(); ttl != 0 && (ttl < least || ttl > wire.SessionTTLMax) {
		return fmt.Errorf("Invalid Session TTL '%d', must be between [%v=%v]", ttl, least, wire.SessionTTLMax)
	}
	return nil
}

func unusedSessionID(env *Env) (string, error) {
	for {
		id, err := env.newID()
		if err != nil {
			return "", fmt.Errorf("generate a session ID: %w", err)
		}
		if _, taken := env.View.SessionGet(nil, id); taken == nil {
			return id, nil
		}
	}
}
