// Package inherit gives a client agent the servers' ACL and intention defaults, where its own configuration sets none.
//
//	gossip-lan ──MembersChanged──▶ inherit ──publishes defaults.Settings──▶ the ACL resolver, http, mesh, grpc
//	                                       ──writes──▶ DIR/server-defaults.json
//
// Servers advertise both policies in their tags. The actor polls the servers that do not, such as Consul's (query.go). If servers
// disagree, the strictest policy applies. The last known policies survive a restart of the actor and of the agent. The actor does
// not authorize requests.
package inherit

import (
	"context"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Name is the name the actor is spawned under.
const Name = "inherit"

// Purpose describes the actor to operators.
const Purpose = "the servers' ACL and intention defaults, on a client agent"

// firstRetry is the first delay while a policy is unknown. It doubles up to Config.Interval.
const firstRetry = 100 * time.Millisecond

// Config is what the actor needs from the rest of the agent. All fields are required, except DataDir and Conditions.
type Config struct {
	Logger     *zap.Logger
	Conditions condition.Reporter
	DataDir    string // "": the policies are not saved

	Configured defaults.Settings
	Inherited  defaults.Inherited
	Current    *defaults.Current // the actor publishes here

	LAN *messages.Published[messages.PoolView]

	// These are for servers whose tags lack a policy. Call runs on goroutines.
	Call     func(ctx context.Context, s messages.Server, method string, args wire.Request, reply any) error
	Interval func() time.Duration // between two polls
	Tokens   *messages.Published[messages.AgentTokens]
	Local    *messages.Published[messages.LocalView]
}

// New returns the producer of the actor.
func New(cfg Config) actor.Producer {
	kept := new(kept)
	return func() actor.Actor {
		return &inheritActor{cfg: cfg, log: cfg.Logger.Named("agent"), kept: kept, responses: map[string]defaults.Servers{}, querying: map[string]bool{}}
	}
}

// kept survives a restart of the actor.
type kept struct {
	known, saved defaults.Servers
	loaded       bool
}

// inheritActor connects the rules to the pool, the servers and the disk. All fields belong to the mailbox.
type inheritActor struct {
	cfg Config
	log *zap.Logger
	*kept

	ctx       context.Context // canceled when the actor stops
	cancel    context.CancelFunc
	responses map[string]defaults.Servers // by server name
	querying  map[string]bool             // likewise
	timer     mailbox.Timer               // not pending while nothing needs a poll or a retry
	retries   int                         // consecutive polls that began with an unknown policy
}

// Messages that the actor sends to itself.
type (
	loaded struct {
		policies defaults.Servers
		err      error
	}
	saved     loaded
	responded struct {
		server   string
		policies defaults.Servers
		err      error
	}
	pollDue struct{}
)

// Receive implements actor.Actor.
func (a *inheritActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		a.ctx, a.cancel = context.WithCancel(context.Background())
		self, dir := mailbox.Self(ctx), a.cfg.DataDir
		go func() {
			policies, err := load(dir)
			self.Tell(&loaded{policies, err})
		}()
	case *loaded:
		a.start(ctx, msg)
	case *messages.MembersChanged:
		if a.loaded && slices.ContainsFunc(msg.Members, func(m messages.Member) bool { _, ok := m.Server(); return ok }) {
			a.timer.Stop()
			a.retries = 0
			a.poll(ctx)
		}
	case *pollDue:
		a.poll(ctx)
	case *responded:
		delete(a.querying, msg.server)
		a.responses[msg.server] = complete(msg.policies, a.responses[msg.server])
		a.update(ctx)
		if a.known.ACL != defaults.Unknown && a.known.Intentions != defaults.Unknown {
			msg.err = nil // other servers or the file stand in for this server
		}
		a.cfg.Conditions.Attempted(a.ctx, "read the servers' default policies", msg.err)
	case *saved:
		a.cfg.Conditions.Attempted(a.ctx, "save the servers' default policies", msg.err)
		if msg.err == nil {
			a.saved = msg.policies
		} else {
			a.log.Warn("cannot save the servers' default policies; retrying", zap.Error(msg.err))
			a.schedule(ctx, a.cfg.Interval())
		}
	case *actor.Stopping, *actor.Restarting:
		a.cancel()
	default:
		mailbox.Unhandled(a.log, msg)
	}
}

func (a *inheritActor) start(ctx actor.Context, msg *loaded) {
	if !a.loaded {
		a.known, a.saved, a.loaded = msg.policies, msg.policies, true
		if msg.err != nil {
			a.log.Warn("cannot read the servers' saved default policies; denying by default until a server responds", zap.Error(msg.err))
			a.known.ACL = defaults.Deny
		}
	}
	a.poll(ctx)
	ctx.Request(ctx.Parent(), &messages.Ready{})
}

// poll applies the servers' tags, queries the servers that need it, and repeats a failed save.
func (a *inheritActor) poll(ctx actor.Context) {
	if !a.update(ctx) && a.saved != a.known {
		a.save(ctx)
	}
	self, cfg, running := mailbox.Self(ctx), &a.cfg, a.ctx
	queried := false
	for _, s := range serversOf(cfg.LAN.Load(), nil) {
		if s.tagged || s.Status != messages.MemberAlive {
			continue
		}
		if queried = true; !a.querying[s.Name] {
			a.querying[s.Name] = true
			go func() {
				policies, err := cfg.query(running, s)
				self.Tell(&responded{s.Name, policies, err})
			}()
		}
	}
	switch {
	case !queried:
	case a.known.ACL == defaults.Unknown || a.known.Intentions == defaults.Unknown:
		a.retries++
		a.schedule(ctx, backoff.Delay(a.retries, firstRetry, cfg.Interval()))
	default:
		a.schedule(ctx, tick.Align(cfg.Interval()))
	}
}

// update publishes the settings that follow from the servers' policies, and saves the policies if they have changed.
func (a *inheritActor) update(ctx actor.Context) (changed bool) {
	servers := serversOf(a.cfg.LAN.Load(), a.responses)
	next := combine(a.known, servers)
	a.cfg.Current.Publish(settingsOf(a.cfg.Configured, a.cfg.Inherited, next, len(servers) > 0))
	if next == a.known {
		return false
	}
	a.known = next
	a.log.Info("learned the servers' default policies", zap.String("acl", string(next.ACL)), zap.String("intentions", string(next.Intentions)))
	a.save(ctx)
	return true
}

func (a *inheritActor) save(ctx actor.Context) {
	if self, dir, policies := mailbox.Self(ctx), a.cfg.DataDir, a.known; dir != "" {
		work.Of(ctx).Latest("saving the servers' default policies", func() { self.Tell(&saved{policies, save(dir, policies)}) })
	}
}

func (a *inheritActor) schedule(ctx actor.Context, delay time.Duration) {
	if !a.timer.Pending() {
		a.timer.Set(ctx, delay, &pollDue{})
	}
}
