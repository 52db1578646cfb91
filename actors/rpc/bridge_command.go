package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/agentrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// How long to wait for the answer of another actor.
const (
	localTimeout  = 10 * time.Second // the actor can answer at once
	remoteTimeout = 5 * time.Minute  // the actor first has to ask other agents
)

// noBody is the type of a request or an answer that has no body.
type noBody struct{}

// serveRequest answers one request. An error ends the connection.
func (c *conn) serveRequest(h agentrpc.RequestHeader) error {
	if !c.handshakeDone && h.Command != agentrpc.Handshake {
		return c.refuse(h, agentrpc.HandshakeRequired)
	}
	if err := c.srv.cfg.HTTPRules.check(h.Command, listener.ClientOf(c.nc)); err != nil {
		return c.refuse(h, err.Error())
	}
	if right, ok := needs(h.Command, c.srv.cfg.NodeName); ok {
		if err := c.srv.cfg.Invoker.As(c.srv.cfg.caller()).May(right); err != nil {
			return c.refuse(h, cmp.Or(wire.TextFrom(err, endpoint.ErrTokenUnchecked), wire.ErrPermissionDenied.Error()))
		}
	}
	return c.execute(h)
}

// execute runs a command that the client may use.
func (c *conn) execute(h agentrpc.RequestHeader) error {
	commands := c.srv.commands
	switch h.Command {
	case agentrpc.Handshake:
		return c.handshake(h)
	case agentrpc.MembersLAN:
		return serveCommand(c, h, localTimeout, commands.membersLAN)
	case agentrpc.MembersWAN:
		return serveCommand(c, h, localTimeout, commands.membersWAN)
	case agentrpc.Join:
		return serveCommand(c, h, remoteTimeout, commands.join)
	case agentrpc.ForceLeave:
		return serveCommand(c, h, remoteTimeout, commands.forceLeave)
	case agentrpc.Stats:
		return serveCommand(c, h, localTimeout, commands.stats)
	case agentrpc.Reload:
		return serveCommand(c, h, remoteTimeout, commands.reload)
	case agentrpc.ReloadReport:
		return serveCommand(c, h, remoteTimeout, commands.reloadReport)
	case agentrpc.Actors:
		return serveCommand(c, h, localTimeout, commands.actors)
	case agentrpc.ActorTree:
		return serveCommand(c, h, localTimeout, commands.actorTree)
	case agentrpc.ActorTrace:
		return c.startTrace(h)
	case agentrpc.ActorRestart:
		return serveCommand(c, h, remoteTimeout, commands.restartActor(c.nc.RemoteAddr().String()))
	case agentrpc.InstallKey:
		return serveCommand(c, h, remoteTimeout, commands.keyring(messages.InstallKey))
	case agentrpc.UseKey:
		return serveCommand(c, h, remoteTimeout, commands.keyring(messages.UseKey))
	case agentrpc.RemoveKey:
		return serveCommand(c, h, remoteTimeout, commands.keyring(messages.RemoveKey))
	case agentrpc.ListKeys:
		return c.listKeys(h)
	case agentrpc.Monitor:
		return c.startMonitor(h)
	case agentrpc.Stop:
		return c.stopMonitor(h)
	case agentrpc.Leave:
		return c.leave(h)
	case agentrpc.LeaveProgress:
		return c.leaveProgress(h)
	default:
		return c.refuse(h, agentrpc.UnsupportedCommand)
	}
}

// refuse answers a request without reading its body. It always returns an error, which ends the
// connection: it is unknown where the body ends and the next request begins.
func (c *conn) refuse(h agentrpc.RequestHeader, why string) error {
	if err := c.reply(h.Seq, errors.New(why)); err != nil {
		return err
	}
	return fmt.Errorf("%w: %.32q: %s", errRefused, h.Command, why)
}

func (c *conn) handshake(h agentrpc.RequestHeader) error {
	var q agentrpc.HandshakeRequest
	if err := c.readBody(&q); err != nil {
		return err
	}
	switch {
	case q.Version != agentrpc.Version:
		return c.reply(h.Seq, errors.New(agentrpc.UnsupportedVersion))
	case c.handshakeDone:
		return c.reply(h.Seq, errors.New(agentrpc.DuplicateHandshake))
	case q.HTTPAddr != "" && !c.srv.cfg.servesHTTP(q.HTTPAddr):
		return c.reply(h.Seq, errors.New(agentrpc.OtherAgent))
	default:
		c.handshakeDone = true
		return c.reply(h.Seq, nil)
	}
}

// serveCommand reads the body of a request, executes the request and answers it.
func serveCommand[Q, A any](c *conn, h agentrpc.RequestHeader, timeout time.Duration, run func(context.Context, Q) (A, error)) error {
	var request Q
	if _, empty := any(request).(noBody); !empty {
		if err := c.readBody(&request); err != nil {
			return err
		}
	}
	return executeAndReply(c, h, timeout, request, run)
}

// executeAndReply executes a request and answers it. An answer with an error has a body, too.
func executeAndReply[Q, A any](c *conn, h agentrpc.RequestHeader, timeout time.Duration, request Q, run func(context.Context, Q) (A, error)) error {
	c.srv.cfg.Served.Count()
	c.srv.inFlight.Enter()
	defer c.srv.inFlight.Leave()
	response, err := execute(c, timeout, request, run)
	if _, empty := any(response).(noBody); empty {
		return c.reply(h.Seq, err)
	}
	account := c.srv.cfg.Memory.Open(listener.ClientOf(c.nc))
	defer account.Close()
	if routes[h.Command].writes {
		account.Writes()
	}
	size := memory.SizeOf(response)
	if err := account.Take(c.ctx, size); err != nil {
		c.srv.limits.Log("request_memory", "rejecting an RPC command: there is no memory for its response", fromField(c.nc), zap.Error(err))
		var empty A
		return c.reply(h.Seq, err, empty)
	}
	account.Keep(size)
	return c.reply(h.Seq, err, response)
}

// execute runs a command, unless the agent is leaving.
func execute[Q, A any](c *conn, timeout time.Duration, request Q, run func(context.Context, Q) (A, error)) (A, error) {
	if c.srv.draining.Err() != nil {
		var zero A
		return zero, messages.ErrLeaving
	}
	ctx, cancel := context.WithTimeout(c.ctx, timeout)
	defer cancel()
	return run(ctx, request)
}

func (c *conn) listKeys(h agentrpc.RequestHeader) error {
	var q agentrpc.KeyringRequest
	if err := c.readOptionalBody(&q); err != nil {
		return err
	}
	return executeAndReply(c, h, remoteTimeout, q, c.srv.commands.keyring(messages.ListKeys))
}

// leave serves Consul's leave command, which is answered after the agent has left.
func (c *conn) leave(h agentrpc.RequestHeader) error {
	leave, err := c.beginLeave(false)
	if err != nil {
		return c.reply(h.Seq, err)
	}
	defer leave.Delivered()
	if err := c.forwardProgress(leave.Progress, func(messages.LeaveProgress) error { return nil }); err != nil {
		return err
	}
	return c.reply(h.Seq, nil)
}

// leaveProgress serves our own leave command, which reports each step.
func (c *conn) leaveProgress(h agentrpc.RequestHeader) error {
	var q agentrpc.LeaveRequest
	if err := c.readBody(&q); err != nil {
		return err
	}
	leave, err := c.beginLeave(q.Force)
	if err != nil {
		return c.reply(h.Seq, err)
	}
	defer leave.Delivered()
	if err := c.reply(h.Seq, nil); err != nil {
		return err
	}
	err = c.forwardProgress(leave.Progress, func(p messages.LeaveProgress) error {
		return c.reply(h.Seq, nil, leaveRecord(p))
	})
	if err != nil {
		return err
	}
	return c.reply(h.Seq, nil, agentrpc.LeaveRecord{End: true})
}

func (c *conn) beginLeave(force bool) (messages.LeaveBegun, error) {
	ctx, cancel := context.WithTimeout(c.ctx, localTimeout)
	defer cancel()
	return ask.Do(ctx, c.srv.cfg.Leave, &messages.BeginLeave{Why: "consul leave", Force: force})
}

// forwardProgress calls send for each step of a leave, until the leave is complete.
func (c *conn) forwardProgress(progress <-chan messages.LeaveProgress, send func(messages.LeaveProgress) error) error {
	for {
		select {
		case p, more := <-progress:
			if !more {
				return nil
			}
			if err := send(p); err != nil {
				return err
			}
		case <-c.ctx.Done():
			return c.ctx.Err()
		}
	}
}
