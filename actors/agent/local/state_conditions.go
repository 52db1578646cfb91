package local

import (
	"cmp"
	"maps"
	"slices"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	store "github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// rejections holds the conditions of rejected registrations, by the subject of the write.
type rejections map[string]statusrpc.Condition

// record updates the rejections after writes. complete is true if the writes covered every difference from the catalog.
func (r rejections) record(s *state, done []outcome, complete bool) {
	if complete {
		clear(r)
	}
	for _, o := range done {
		if o.write.byAgent {
			continue
		}
		delete(r, o.write.subject)
		if c, ok := s.rejection(o); ok {
			r[o.write.subject] = c
		}
	}
}

// rejection returns the condition for a failed write. Other actors report unreachable servers and a bad agent token.
func (s *state) rejection(o outcome) (c statusrpc.Condition, ok bool) {
	w := o.write
	if o.err == nil || w.register == nil {
		return c, false
	}
	c = statusrpc.Condition{Cause: condition.RegistrationRejected, Subject: w.subject, Detail: refusalReason(o.err)}
	switch {
	case w.service != nil:
		c.Service = s.identityOf(w.service.def.ID)
	case len(w.checks) > 0:
		c.Service = s.identityOf(w.checks[0].def.ServiceID)
	}
	switch {
	case overQuota(o.err) || needsMeshWrite(o.err):
		return c, true
	case wire.IsDenied(o.err):
		c.Cause = tokenCause(c.Service)
		return c, w.service != nil || len(w.checks) > 0
	default:
		c.Detail = wire.TextFrom(o.err, wire.ErrServiceMeta, store.ErrInsert)
		return c, c.Detail != ""
	}
}

func tokenCause(service string) statusrpc.Cause {
	if service == "" {
		return condition.CheckTokenRejected
	}
	return condition.ServiceTokenRejected
}

// identityOf returns the service identity that may register an instance, or "" for the node.
func (s *state) identityOf(serviceID string) string {
	svc := s.services[serviceID]
	switch {
	case svc == nil:
		return ""
	case svc.def.Kind == wire.ServiceKindConnectProxy:
		return svc.def.Proxy.DestinationServiceName
	default:
		return svc.def.Service
	}
}

func (r rejections) sorted() []statusrpc.Condition {
	return slices.SortedFunc(maps.Values(r), func(a, b statusrpc.Condition) int { return cmp.Compare(a.Subject, b.Subject) })
}

// fileConditions names files, but not their errors, which may quote a token.
func fileConditions(cause statusrpc.Cause, files []string) (all []statusrpc.Condition) {
	for _, file := range files {
		all = append(all, statusrpc.Condition{Cause: cause, Subject: file})
	}
	return all
}
