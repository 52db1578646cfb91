// Package job runs the programs of `consul exec` on this machine, if disable_remote_exec is false.
//
//	event ──RunJob──▶ job ──reads the program, writes its output and exit code──▶ the key-value store
//
// The keys and their contents are Consul's, in both directions. All requests have the rights of the agent's own ACL token,
// also on servers: the event says below which prefix the job is, and must not be able to name one that this token may not use.
//
// Each job has a goroutine. A program that runs when the actor stops, or when its session ends, keeps running until the
// agent's process exits. Its further output is lost. Nothing survives a restart of the actor.
package job

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
)

// Name is the name the actor is spawned under.
const Name = "job"

// Purpose describes the actor to operators.
const Purpose = "the jobs of consul exec"

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger   *zap.Logger // required
	NodeName string      // required

	// Read returns the value of a key, or nil if it does not exist. A stale read may miss a new key. Required.
	Read func(ctx context.Context, key string, stale bool) ([]byte, error)
	// Write sets a key on behalf of a session, and fails if that has ended. Required.
	Write func(ctx context.Context, session, key string, value []byte) error
}

// New returns the producer of a job actor.
func New(cfg Config) actor.Producer {
	return func() actor.Actor { return &jobActor{cfg: &cfg, log: cfg.Logger.Named("agent")} }
}

// jobActor starts jobs. All fields belong to the mailbox.
type jobActor struct {
	cfg  *Config
	log  *zap.Logger
	life context.Context // of the actor
	end  context.CancelFunc
}

var _ actor.Actor = (*jobActor)(nil)

// Receive implements actor.Actor.
func (a *jobActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.life, a.end = context.WithCancel(context.Background())
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *messages.RunJob:
		a.run(msg)
	case *actor.Stopping, *actor.Restarting:
		if a.end != nil {
			a.end()
		}
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *jobActor) run(msg *messages.RunJob) {
	log := a.log.With(zap.String("event_id", msg.EventID))
	o, err := decodeOrder(msg.Payload)
	if err != nil {
		log.Warn("dropped a consul exec job", zap.Error(err))
		return
	}
	j := &job{order: o, cfg: a.cfg, log: log}
	go j.run(a.life)
}
