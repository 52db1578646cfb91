// Package tokens owns the ACL tokens that the agent itself uses: for its own work, for
// requests without a token, for DNS and so on.
//
//	http       ──SetAgentToken──▶ tokens ──publishes AgentTokens──▶ http, dns, local, …
//	supervisor ──Reconfigure────▶        ──writes──▶ DIR/acl-tokens.json
//	                                     ──TokensChanged──▶ local
//
// Tokens come from the configuration and from the HTTP API. With persistence on, those from
// the API survive a restart of the agent, in a file that Consul can read, too. If the
// configuration and the file have different tokens for a use, the newer one is in force.
//
// All tokens survive a restart of the actor. The actor periodically asks the servers whether the tokens
// suit their uses, and reports conditions if not (check.go). It does not authorize requests.
package tokens

import (
	"context"
	"maps"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

// Name is the name the actor is spawned under.
const Name = "tokens"

// Purpose describes the actor to operators.
const Purpose = "the agent's own ACL tokens"

// Config is what the actor needs from the rest of the agent.
type Config struct {
	Logger     *zap.Logger                               // required
	Configured map[messages.TokenUse]string              // the tokens of the configuration
	Persist    bool                                      // keep the tokens that are set over HTTP
	DataDir    string                                    // for these tokens; empty: they are in memory only
	Tokens     *messages.Published[messages.AgentTokens] // required: the actor publishes the tokens here
	Checks     *Checks                                   // nil: the tokens are not checked
	Local      ask.Address[messages.Local]               // gets TokensChanged

	// Credentials holds the latest tokens from the leader of a secure cluster. Optional.
	Credentials *messages.Published[enroll.Credentials]
	// Recheck keeps the agent's cache of clients' tokens up to date. It runs on a goroutine until the actor stops. Optional.
	Recheck func(context.Context)
}

// New returns the producer of a tokens actor.
func New(cfg Config) actor.Producer {
	shared := &shared{state: state{configured: cfg.Configured}}
	if cfg.Persist && cfg.DataDir != "" {
		shared.file = newFile(cfg.DataDir)
	}
	return func() actor.Actor { return &tokensActor{cfg: cfg, log: cfg.Logger.Named("agent"), shared: shared} }
}

// shared is what the instances of the actor have in common: after a restart, the next instance
// continues with it.
type shared struct {
	state state
	file  file
	read  bool // the file
}

// tokensActor connects the state to messages and the disk. All fields belong to the mailbox.
type tokensActor struct {
	cfg Config
	log *zap.Logger
	*shared
	queue []*messages.SetAgentToken // the first is being written to disk
	check checking

	stopRecheck context.CancelFunc
}

// The actor sends these messages to itself, from the goroutine that uses the disk.
type (
	loaded struct {
		set map[messages.TokenUse]setToken
		err error
	}
	saved struct {
		request *messages.SetAgentToken
		state   state
		err     error
	}
)

// Receive implements actor.Actor.
func (a *tokensActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.startRecheck()
		a.readManaged()
		a.started(ctx)
	case *credentialrpc.ApplyTokens:
		if a.readManaged() {
			a.publish(ctx)
		}
		msg.Answer(messages.Unit{})
	case *loaded:
		a.start(ctx, msg)
	case *messages.SetAgentToken:
		if a.state.managed[msg.Use] != "" {
			msg.Refuse(credentialrpc.Rejectf("the servers manage this agent's %s token; to replace it, delete it with `consul acl token delete`", msg.Use))
		} else if a.queue = append(a.queue, msg); len(a.queue) == 1 {
			a.save(ctx)
		}
	case *saved:
		a.saved(ctx, msg)
	case *messages.Reconfigure:
		a.state.configured = msg.Tokens
		a.logConflicts()
		a.publish(ctx)
	case *checked:
		a.checked(ctx, msg)
	case *actor.Stopping, *actor.Restarting:
		a.check.stop()
		a.stopRecheck()
		for _, r := range a.queue {
			r.Refuse(messages.ErrUnavailable)
		}
		a.queue = nil
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *tokensActor) startRecheck() {
	var running context.Context
	running, a.stopRecheck = context.WithCancel(context.Background())
	if a.cfg.Recheck != nil {
		go a.cfg.Recheck(running)
	}
}

func (a *tokensActor) readManaged() (changed bool) {
	before := a.state.managed
	a.state.managed = nil
	if c := a.cfg.Credentials.Load(); c != nil && c.AgentToken != "" {
		a.state.managed = map[messages.TokenUse]string{messages.TokenForAgent: c.AgentToken}
		if c.DNSToken != "" {
			a.state.managed[messages.TokenForDNS] = c.DNSToken
		}
	}
	return !maps.Equal(before, a.state.managed)
}

// syncUses are the tokens with which the agent syncs its registrations.
var syncUses = []messages.TokenUse{messages.TokenForAgent, messages.TokenForRequests, messages.TokenForDefinitions}

func (a *tokensActor) publish(ctx actor.Context) {
	before, next := a.cfg.Tokens.Load(), a.state.tokens()
	messages.PublishAgentTokens(a.cfg.Tokens, next)
	if before != nil && slices.ContainsFunc(syncUses, func(use messages.TokenUse) bool { return before.Secret(use) != next.Secret(use) }) {
		a.cfg.Local.Tell(&messages.TokensChanged{})
	}
	a.check.unsettled = 0
	a.scheduleCheck(ctx, firstRecheck)
}

// started reads the persisted tokens, on the first start only.
func (a *tokensActor) started(ctx actor.Context) {
	if a.read || a.file == "" {
		a.publish(ctx)
		ctx.Request(ctx.Parent(), &messages.Ready{})
		return
	}
	send, from := mailbox.Self(ctx).Tell, a.file
	go func() {
		set, err := from.read()
		send(&loaded{set, err})
	}()
}

func (a *tokensActor) start(ctx actor.Context, msg *loaded) {
	if msg.err != nil {
		ctx.Request(ctx.Parent(), &messages.StartFailed{Err: msg.err})
		return
	}
	a.state.set, a.read = msg.set, true
	a.logConflicts()
	a.publish(ctx)
	ctx.Request(ctx.Parent(), &messages.Ready{})
}

func (a *tokensActor) logConflicts() {
	for _, line := range a.state.conflicts() {
		a.log.Warn(line)
	}
}

// save writes the first request of the queue to disk. The token is in force after that, so that
// the client of a successful request finds the same token after a restart.
func (a *tokensActor) save(ctx actor.Context) {
	r := a.queue[0]
	next := a.state.with(r.Use, r.Secret.Reveal())
	if a.file == "" {
		a.saved(ctx, &saved{r, next, nil})
		return
	}
	send, to := mailbox.Self(ctx).Tell, a.file
	work.Of(ctx).Queue("saving the ACL tokens", func() { send(&saved{r, next, to.write(next)}) })
}

func (a *tokensActor) saved(ctx actor.Context, msg *saved) {
	if len(a.queue) == 0 || a.queue[0] != msg.request {
		return // of an earlier instance, which has refused the request
	}
	a.queue = a.queue[1:]
	if msg.err == nil {
		a.state.set = msg.state.set
		a.publish(ctx)
	}
	msg.request.Settle(messages.Unit{}, msg.err)
	if len(a.queue) > 0 {
		a.save(ctx)
	}
}
