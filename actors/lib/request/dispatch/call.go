package dispatch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// callUntilReplaced calls a server, and ends the call some time after another server has replaced it. gone returns how
// long the call may still go on then, and 0 while the server has not been replaced.
//
// A server that hangs, or that is partitioned from the network, does not close its connections. They may look alive long
// after the other servers have elected another leader. A read is then retried. For a write, it is unknown whether it was
// executed.
func (r *invocation) callUntilReplaced(attempt *timedCall, dc, address string, gone func() time.Duration) error {
	defer attempt.end()
	defer r.calls.remove(r.calls.add(gone, attempt.cancel))
	err := r.send(attempt, dc, address, r.method.Name(), r.args, r.reply)
	if err != nil {
		r.wait.callFailed(attempt.connected, r.cfg.Hold, err)
		r.wait.shorten()
	}
	switch {
	case !errors.Is(err, errReplaced):
		return err
	case r.args.IsRead(), errors.Is(err, ErrNotSent):
		return retriable{err}
	default:
		return fmt.Errorf("%w; it is unknown whether the request was executed", err)
	}
}

// deposed is the argument gone of callUntilReplaced for a call to the leader. While there is no
// leader, the call may go on for as long as other requests are held. A transfer is meant to
// depose the leader, which responds only when it has learned of its successor.
func (r *invocation) deposed(leader string) time.Duration {
	_, transfers := r.args.(*wire.TransferLeaderRequest)
	switch s := r.cfg.Status.Load(); {
	case s == nil || s.LeaderAddr == leader || transfers:
		return 0
	case s.LeaderAddr == "":
		return r.cfg.Hold
	default:
		return replacedFor
	}
}

// replacementGrace is the argument gone of callUntilReplaced for a call to any server. A read leaves a server that is found to be
// impaired while it waits. A write stays, because only that server can report its outcome.
func (r *invocation) replacementGrace(server messages.Server) func() time.Duration {
	movable := r.args.IsRead() && !r.routes().Impaired[server.Addr] // otherwise the server was the last resort
	return func() time.Duration {
		switch routes := r.routes(); {
		case !slices.ContainsFunc(routes.Servers[server.Datacenter], func(s messages.Server) bool { return s.Addr == server.Addr }):
			return replacedFor
		case movable && routes.Impaired[server.Addr]:
			return checkInterval
		default:
			return 0
		}
	}
}

// callServer calls one of a datacenter's servers. It notifies the router while the call is slow, and if the caller gives up.
func (r *invocation) callServer(ctx context.Context, s messages.Server) error {
	var slowIn string
	if !r.blocks() {
		slowIn = s.Datacenter
	}
	attempt := r.beginCall(ctx, r.args, slowIn)
	attempt.receiveToken = r.tokenReceiver()
	err := r.callUntilReplaced(attempt, s.Datacenter, s.Addr.String(), r.replacementGrace(s))
	if ctx.Err() != nil {
		attempt.reportSlow()
	}
	return err
}

// call calls a method of a server. The error of a call that did not arrive, or that the server refused to execute,
// wraps ErrNotLeader: it can be retried.
func (inv *Invoker) call(ctx context.Context, dc, address, method string, args wire.Request, reply any) error {
	attempt := inv.beginCall(ctx, args, "")
	defer attempt.end()
	return inv.send(attempt, dc, address, method, args, reply)
}

// send is call within a context from beginCall.
func (inv *Invoker) send(attempt *timedCall, dc, address, method string, args wire.Request, reply any) error {
	err := inv.cfg.Call(attempt, inv.locate(dc, address), method, args, reply)
	if err == nil {
		inv.noteResponse(dc)
		return nil
	}
	var unsent *Unsent
	if errors.As(err, &unsent) {
		inv.cfg.Failed.Tell(&messages.ServerFailed{Datacenter: dc, Address: address})
		return retriable{err}
	}
	return retriableIfLeaving(err)
}

// locate returns the address that Call and Snapshot get for a server.
func (inv *Invoker) locate(dc, address string) string {
	if inv.cfg.Locate == nil {
		return address
	}
	return inv.cfg.Locate(dc, address)
}

// retriable is an error after which nothing was done. Another server may be asked.
type retriable struct{ error }

// Unwrap returns the cause, and ErrNotLeader, which makes hold and tryServers retry.
func (r retriable) Unwrap() []error { return []error{r.error, messages.ErrNotLeader} }

// retriableIfLeaving marks the response of a server that is leaving. It has not executed the request, so a different server may.
func retriableIfLeaving(err error) error {
	if errors.Is(err, messages.ErrLeaving) {
		return retriable{err}
	}
	return err
}

// ErrNotSent is wrapped by the error of a call that was canceled while it waited for a connection.
var ErrNotSent = errors.New("not sent")

// An Unsent error says that a call did not reach its server. Nothing was done, and another
// server may be asked. Config.Call returns it.
type Unsent struct{ Err error }

// Error implements error.
func (u *Unsent) Error() string { return u.Err.Error() }

// Unwrap returns why.
func (u *Unsent) Unwrap() error { return u.Err }
