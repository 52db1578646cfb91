package http

import (
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/unknownfield"
	"github.com/actor-consul/consul/messages/wire"
)

// defaultLockDelay is the lock delay of a session that is created without one.
const defaultLockDelay = 15 * time.Second

// sessionLock is a key that a session has locked.
type sessionLock struct {
	Key       string
	Session   string
	LockIndex uint64
}

// The routes below /v1/session: https://developer.hashicorp.com/consul/api-docs/session.
var (
	sessionInfo = query[wire.SessionSpecificRequest, wire.IndexedSessions]{
		read: endpoint.SessionGet, noConsistencyHeader: true, args: sessionArgs,
	}.list()

	sessionList = query[wire.SessionSpecificRequest, wire.IndexedSessions]{
		read: endpoint.SessionList, noConsistencyHeader: true,
		args: func(r *request, args *wire.SessionSpecificRequest) error {
			args.Datacenter = r.datacenter()
			return nil
		},
	}.list()

	sessionNode = query[wire.NodeSpecificRequest, wire.IndexedSessions]{
		read: endpoint.NodeSessions, noConsistencyHeader: true, args: nodeArgs,
	}.list()

	// sessionLocks answers with the keys that sessions have locked. Consul has no such route.
	sessionLocks = query[wire.DCSpecificRequest, wire.IndexedDirEntries]{
		read: endpoint.SessionLocks, noConsistencyHeader: true, args: datacenterArgs, tenancy: refusePartition,
		show: func(_ *request, reply *wire.IndexedDirEntries) (*answer, error) {
			locks := []sessionLock{}
			for _, e := range reply.Entries {
				locks = append(locks, sessionLock{e.Key, e.Session, e.LockIndex})
			}
			return jsonAnswer(locks), nil
		},
	}.handle

	sessionRenew = operation[wire.SessionSpecificRequest, wire.IndexedSessions]{
		do: dispatch.SessionRenew, args: sessionArgs,
		show: func(r *request, reply *wire.IndexedSessions) (*answer, error) {
			if len(reply.Sessions) == 0 {
				return nil, newError(http.StatusNotFound, fmt.Sprintf("Session id '%s' not found", r.pathSuffix))
			}
			return jsonAnswer(reply.Sessions), nil
		},
	}.handle

	sessionCreate = command[wire.SessionRequest, string]{
		write: endpoint.SessionApply, args: createSessionArgs, created: func(id *string) (string, string) { return "session", *id },
		show: func(_ *wire.SessionRequest, id *string) *answer { return jsonAnswer(idResponse{*id}) },
	}.handle

	sessionDestroy = command[wire.SessionRequest, string]{
		write: endpoint.SessionApply, show: answerTrue[wire.SessionRequest, string],
		args: func(r *request, args *wire.SessionRequest) error {
			if r.pathSuffix == "" {
				return missing("session")
			}
			args.Datacenter = r.datacenter()
			args.Op = wire.SessionDestroy
			args.Session.ID = r.pathSuffix
			return nil
		},
	}.handle
)

func sessionArgs(r *request, args *wire.SessionSpecificRequest) error {
	if r.pathSuffix == "" {
		return missing("session")
	}
	args.Datacenter = r.datacenter()
	args.SessionID, args.Session = r.pathSuffix, r.pathSuffix
	return nil
}

// createSessionArgs reads the new session from the body. What the body does not mention has its default: a session depends
// on the serfHealth check of its node, also when it names the checks of services. An empty list removes that default.
func createSessionArgs(r *request, args *wire.SessionRequest) error {
	own := &r.api.cfg.Facts
	args.Datacenter = r.datacenter()
	args.Op = wire.SessionCreate
	args.Session = wire.Session{
		Node:       own.NodeName,
		LockDelay:  defaultLockDelay,
		Behavior:   wire.SessionKeysRelease,
		NodeChecks: []string{wire.SerfCheckID},
		Checks:     []string{wire.SerfCheckID},
	}
	if len(r.body) > 0 {
		if err := r.decodeSession(&args.Session); err != nil {
			return err
		}
	}
	r.audit(audited{Type: "session", Name: args.Session.Name, Node: args.Session.Node})
	mergeSessionChecks(&args.Session)
	// The node of this agent does not exist there. Consul also refuses a session that names another node, and with it `consul exec`.
	if args.Datacenter != own.Datacenter && !own.Server && args.Session.Node == own.NodeName {
		return errors.New("cross datacenter lock must be created at server agent")
	}
	return nil
}

// decodeSession reads the body. Consul ignores unknown fields, so they only cause a warning unless they are evidently mistakes.
func (r *request) decodeSession(into *wire.Session) error {
	const prefix = "Request decode failed"
	if err := r.unmarshal(prefix, into); err != nil {
		return err
	}
	unknown := unknownfield.Find(r.body, reflect.TypeFor[wire.Session]())
	for _, f := range unknown[:min(len(unknown), maxFieldWarnings)] {
		r.warnings = append(r.warnings, fieldWarning{"session", "ignored a part of a session: " + f.Error()})
	}
	return rejectMistakes(prefix, unknown)
}

// mergeSessionChecks removes the default from one of the two lists of checks if the other list says what is wanted. Checks
// is the older name of NodeChecks.
func mergeSessionChecks(s *wire.Session) {
	isDefault := func(checks []string) bool { return len(checks) == 1 && checks[0] == wire.SerfCheckID }
	switch {
	case len(s.Checks) == 0 && isDefault(s.NodeChecks):
		s.NodeChecks = nil
	case isDefault(s.Checks):
		s.Checks = nil
	}
	if s.NodeChecks == nil {
		s.NodeChecks = []string{} // it is shown as a list
	}
}
