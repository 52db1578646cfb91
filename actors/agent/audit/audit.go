// Package audit writes the audit log, which says who asked the HTTP API for what, and with which result (audit).
//
//	http ──RecordRequests──▶ audit ──lines of JSON──▶ file
//	issuer ──RecordRequest──▶
//
// The file belongs to the process, which rotates it, so a restart of the actor loses nothing that was written. A line that
// cannot be written is refused: the HTTP listener then reports the request in the agent's log. The agent goes on serving
// when the disk is full.
package audit

import (
	"bytes"
	"io"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
)

// Name is the name the actor is spawned under.
const Name = "audit"

// Purpose describes the actor to operators.
const Purpose = "the audit log"

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger *zap.Logger // required
	Out    io.Writer   // required: each call of Write receives whole lines
}

// New returns the producer of an audit actor.
func New(cfg Config) actor.Producer {
	return func() actor.Actor { return &auditActor{cfg: cfg, log: cfg.Logger.Named("audit")} }
}

type auditActor struct {
	cfg Config
	log *zap.Logger

	buffer []byte // reused for each write
}

// maxBuffer is the largest buffer that the actor keeps.
const maxBuffer = 256 << 10

var _ actor.Actor = (*auditActor)(nil)

// Receive implements actor.Actor.
func (a *auditActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *messages.RecordRequest:
		_, err := a.write([]messages.RecordRequest{*msg})
		msg.Settle(messages.Unit{}, err)
	case *messages.RecordRequests:
		msg.Settle(a.write(msg.Requests))
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// write returns the number of complete lines that it has written.
func (a *auditActor) write(requests []messages.RecordRequest) (int, error) {
	lines := appendLines(a.buffer[:0], requests, time.Now())
	if cap(lines) <= maxBuffer {
		a.buffer = lines
	}
	n, err := a.cfg.Out.Write(lines)
	return bytes.Count(lines[:n], newline), err
}
