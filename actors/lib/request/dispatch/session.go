package dispatch

import (
	"context"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// SessionRenew moves the deadline of a session. The reply has the session, and is empty
// when the session has ended.
var SessionRenew = &Operation[wire.SessionSpecificRequest, wire.IndexedSessions]{Method: "Session.Renew", Traits: endpoint.Urgent | endpoint.LimitedAsWrite, Run: renewSession}

// renewSession runs on the leader, after a quorum has confirmed it. Otherwise a deposed leader
// could renew a session that its successor lets expire.
func renewSession(ctx context.Context, a Access, args *wire.SessionSpecificRequest, reply *wire.IndexedSessions) error {
	args.AllowStale = false // the next try goes to the leader
	if !a.cfg.Status.Load().Leads() {
		return messages.ErrNotLeader
	}
	if err := a.mayAnswer(ctx, &wire.QueryOptions{}); err != nil {
		return err
	}
	*reply = wire.IndexedSessions{}
	if err := endpoint.SessionRenew.Eval(a.Env(ctx), args, reply); err != nil || len(reply.Sessions) == 0 {
		return err
	}
	sess := reply.Sessions[0]
	if sess.Lease() == 0 {
		return nil
	}
	lives, err := ask.Do(ctx, a.cfg.Sessions, &messages.RenewSession{ID: sess.ID, TTL: sess.Lease()})
	if !lives {
		reply.Sessions = nil
	}
	return err
}
