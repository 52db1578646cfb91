// Package files reloads the configuration when one of its files changes (auto_reload_config).
//
//	files ──Reload──▶ supervisor ──Reconfigure──▶ files, and the other actors
//
// It looks at the files every second instead of asking the system for notifications, which do not
// arrive from network file systems, nor for the links by which orchestrators replace files.
// Certificates and keys that the configuration names belong to its files. A file that is being
// written is left alone until it stays the same from one look to the next.
//
// What was loaded last survives a restart of the actor.
package files

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/messages"
)

// Name is the name the actor is spawned under.
const Name = "files"

// Purpose describes the actor to operators.
const Purpose = "reloads when a configuration file changes"

// interval is the time between two looks at the files.
const interval = time.Second

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger     *zap.Logger                      // required
	Supervisor ask.Address[messages.Supervisor] // required

	// List returns the configuration files that there are. It is called on goroutines. Required.
	List func() ([]string, error)
	TLS  messages.TLSConfig // until the first Reconfigure
}

// New returns the producer of a files actor. It looks at the files at once, because the agent has
// just read them, and may take long to start.
func New(cfg Config) actor.Producer {
	watched := &watcher{}
	watched.loaded, _ = look(cfg.List, certificates(cfg.TLS)) // after an error, the first look of the actor counts
	tls := &cfg.TLS
	return func() actor.Actor {
		return &filesActor{cfg: cfg, log: cfg.Logger.Named("agent"), watched: watched, tls: tls}
	}
}

// filesActor applies the rules in state.go. All fields belong to the mailbox.
type filesActor struct {
	cfg     Config
	log     *zap.Logger
	watched *watcher
	tls     *messages.TLSConfig
}

var _ actor.Actor = (*filesActor)(nil)

// Messages that the actor sends to itself. After a restart the next instance may receive its predecessor's result, and ignores it.
type (
	lookDue struct{}
	looked  struct {
		instance *filesActor
		found    snapshot
		err      error
	}
)

// Receive implements actor.Actor.
func (a *filesActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		mailbox.After(ctx, interval, &lookDue{})
		ctx.Request(ctx.Parent(), &messages.Ready{})
	case *messages.Reconfigure:
		*a.tls = msg.TLS
	case *lookDue:
		a.look(ctx)
	case *looked:
		if msg.instance == a {
			a.looked(ctx, msg)
		}
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

// look examines the files on a goroutine, because a network file system may not answer.
func (a *filesActor) look(ctx actor.Context) {
	self, list, certs := mailbox.Self(ctx), a.cfg.List, certificates(*a.tls)
	go func() {
		found, err := look(list, certs)
		self.Tell(&looked{a, found, err})
	}()
}

// looked asks for a reload if the files have changed. The supervisor logs its result.
func (a *filesActor) looked(ctx actor.Context, msg *looked) {
	if msg.err != nil { // a directory is being replaced, or is gone: a reload could only fail
		a.log.Debug("cannot check the configuration files for changes", zap.Error(msg.err))
	} else if changed := a.watched.observe(msg.found); len(changed) > 0 {
		a.log.Info("configuration files have changed", zap.Strings("files", changed))
		a.cfg.Supervisor.Tell(&messages.Reload{})
	}
	mailbox.After(ctx, interval, &lookDue{})
}
