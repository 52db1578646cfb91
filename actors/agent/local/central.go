package local

import (
	"context"
	"reflect"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/logfield"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Config entries add settings to the registration of a proxy or a gateway. The agent follows them, shows them with its own proxies,
// and writes them to the catalog (state_central.go).

// FollowCentral implements Config.FollowCentral with the state of the datacenter.
func FollowCentral(ctx context.Context, f *watch.Manager, token string, args *wire.ServiceConfigRequest, deliver func(*wire.ServiceConfigResponse, error)) {
	caller := acl.Agent(Name)
	if token != "" {
		caller = acl.Token(token)
	}
	watch.Read(ctx, f, caller, endpoint.ResolveServiceConfig, args, func(u watch.Update[wire.ServiceConfigResponse]) { deliver(u.Reply, u.Err) })
}

// centralWatch follows what config entries add to one service.
type centralWatch struct {
	id     string
	token  string
	args   *wire.ServiceConfigRequest
	cancel context.CancelFunc
	known  bool // there was an answer, or an error that says why there is none
	holds  bool // the service is new, and its first write to the catalog waits until known
}

// The contents of a selfMessage.
type (
	centralChanged struct {
		watch  *centralWatch
		config *wire.ServiceConfigResponse
		err    error
	}
	// publishLater is behind the changes that are in the mailbox already: one view has them all.
	publishLater struct{}
)

// followCentral begins to follow what config entries add to a service, if that is not followed yet, or ends it.
func (a *localActor) followCentral(ctx actor.Context, id string) {
	svc, w := a.state.services[id], a.central[id]
	if a.cfg.FollowCentral == nil {
		return
	}
	if svc == nil || svc.def.Kind == wire.ServiceKindTypical {
		a.endCentral(ctx, w)
		a.state.setCentral(id, nil)
		return
	}
	next := &centralWatch{id: id, token: svc.token, args: wire.SettingsRequest(svc.def)}
	next.args.Datacenter = a.state.node.Datacenter
	if w != nil && w.token == next.token && reflect.DeepEqual(w.args, next.args) {
		return
	}
	a.endCentral(ctx, w) // until there is another answer, the last one stays in force
	var until context.Context
	until, next.cancel = context.WithCancel(a.ctx)
	a.central[id] = next
	a.centralOpen++
	a.state.unresolved[id] = true
	send := a.selfSender(ctx)
	a.cfg.FollowCentral(until, next.token, next.args, func(config *wire.ServiceConfigResponse, err error) { send(&centralChanged{next, config, err}) })
}

// endCentral ends a watch, which may be nil.
func (a *localActor) endCentral(ctx actor.Context, w *centralWatch) {
	if w == nil {
		return
	}
	w.cancel()
	delete(a.central, w.id)
	delete(a.state.unresolved, w.id)
	a.centralKnown(ctx, w)
}

// isHeld reports whether a service or a check stays out of the catalog until config entries are known. A new proxy is then written once.
func (a *localActor) isHeld(k recordKey) bool {
	id := k.id
	if k.kind == kindCheck {
		c := a.state.checks[id]
		if c == nil {
			return false
		}
		id = c.def.ServiceID
	}
	return a.central[id] != nil && a.central[id].holds
}

// centralChanged takes over what config entries add to a service now.
func (a *localActor) centralChanged(ctx actor.Context, msg *centralChanged) {
	w := msg.watch
	if a.central[w.id] != w {
		return
	}
	differs := false
	switch {
	case msg.err == nil:
		differs = a.state.resolve(w.id, msg.config)
		a.startNextChange(ctx) // saves the claims
		if !a.publishDue {
			a.publishDue = true
			a.selfSender(ctx)(&publishLater{})
		}
	case wire.IsDenied(msg.err):
		differs = a.state.resolve(w.id, a.state.next.Central.Get(w.id))
		a.log.Warn(cannotReadCentral, zap.String("service", w.id), zap.Error(msg.err), zap.String("remedy", `its token needs service:read for "`+w.args.Name+`"`),
			logfield.ServiceName(w.args.Name))
	default:
		a.log.Debug(cannotReadCentral, zap.String("service", w.id), zap.Error(msg.err), logfield.ServiceName(w.args.Name))
	}
	if differs && !w.holds {
		a.sync(ctx)
	}
	a.centralKnown(ctx, w)
}

const cannotReadCentral = "cannot read the config entries for a proxy"

// centralKnown notes that there is an answer about a service. With the last one that was open, the view is complete.
func (a *localActor) centralKnown(ctx actor.Context, w *centralWatch) {
	if w.known {
		return
	}
	w.known = true
	if w.holds {
		w.holds = false
		a.syncChanges(ctx, recordKey{kindService, w.id})
	}
	if a.centralOpen--; a.centralOpen == 0 && len(a.centralWaiters) > 0 {
		a.publish()
		waiters := a.centralWaiters
		a.centralWaiters = nil
		for _, waiter := range waiters {
			a.awaitSync(waiter)
		}
	}
}

// answerSynced answers requests that have waited for a sync. While config entries are not known, the requests wait for them.
func (a *localActor) answerSynced(waiters []*messages.AwaitSync) {
	if a.centralOpen > 0 {
		a.centralWaiters = append(a.centralWaiters, waiters...)
		return
	}
	for _, w := range waiters {
		w.Answer(messages.Unit{})
	}
}
