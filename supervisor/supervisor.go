package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/leave"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/actorkit/mailbox"
	"github.com/actor-consul/consul/actors/lib/actorkit/msgtrace"
	"github.com/actor-consul/consul/actors/lib/actorkit/work"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// Name is the name of the root actor, and the first part of every PID.
const Name = "agent"

const purpose = "the supervisor: starts, restarts and stops the actors"

// deadLetterInterval is short, because the framework keeps a goroutine for this long after a message to a stopped actor.
const deadLetterInterval = 10 * time.Millisecond

// NewSystem returns the actor system for an agent. The framework logs to log. A process
// has one system.
func NewSystem(log *slog.Logger) *actor.ActorSystem {
	sys := ask.NewSystem(
		actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return log }),
		actor.WithDeadLetterThrottleCount(3),
		actor.WithDeadLetterThrottleInterval(deadLetterInterval),
		actor.WithDeadLetterRequestLogging(false),
	)
	work.Enable(sys)
	return sys
}

// Agent is a running tree of actors.
type Agent struct {
	sys    *actor.ActorSystem
	root   ask.Address[messages.Supervisor]
	leave  ask.Address[messages.Leave]
	done   chan struct{}
	result result // valid after done is closed

	lan         *messages.Published[messages.PoolView]
	replacement func(context.Context) string        // see awaitReplacement
	registered  func(context.Context) (bool, error) // nil for proxies
	gossipCalls *sync.WaitGroup                     // nil for proxies
}

// Encrypted reports whether the agent's gossip is encrypted, with a key from the
// configuration or from the keyring file.
func (a *Agent) Encrypted() bool {
	view := a.lan.Load()
	return view != nil && view.Encrypted
}

// treeOptions are the arguments of startTree, except for the children.
type treeOptions struct {
	log       *zap.Logger
	reload    func(context.Context) (*messages.Reconfigure, messages.ReloadReport, error)
	trace     func(Event)
	tracer    *msgtrace.Tracer // optional
	server    serverRole       // optional
	onStopped func()           // called after all actors have stopped; optional

	conditions *messages.Published[[]statusrpc.Condition] // optional
}

// startTree spawns the children one after the other, each when the one before it is
// ready. If one of them cannot start, startTree stops the others again and returns the
// reason. If ctx ends, the start is cancelled.
func startTree(ctx context.Context, sys *actor.ActorSystem, children []child, opts treeOptions) (*Agent, error) {
	startResult, ended := make(chan error, 1), make(chan result, 1)
	r := &root{
		log:         opts.log,
		children:    children,
		reload:      opts.reload,
		trace:       opts.trace,
		tracer:      cmp.Or(opts.tracer, msgtrace.New(Name)),
		server:      opts.server,
		conditions:  conditionTable{},
		published:   opts.conditions,
		startResult: startResult,
		result:      ended,
		lifecycle:   newLifecycle(len(children)),
		states:      make([]childState, len(children)),
		indexByPID:  make(map[string]int, len(children)),
	}
	var names []string
	for _, c := range children {
		names = append(names, c.name)
	}
	r.tracer.SetActors(names)
	ask.DeadLetters(sys) // this stays in place until the process ends, so that requests after the stop get an error, too
	a := &Agent{sys: sys, done: make(chan struct{}), replacement: func(context.Context) string { return "" }}
	props := mailbox.Props(func() actor.Actor { return r },
		actor.WithMailbox(func() actor.Mailbox { return newMailbox() }),
		actor.WithGuardian(actor.NewOneForOneStrategy(0, 0, actor.DefaultDecider)))
	pid, err := sys.Root.SpawnNamed(props, Name)
	if err != nil {
		return nil, fmt.Errorf("supervisor: %w", err)
	}
	a.root = ask.At[messages.Supervisor](sys, pid)
	a.leave = ask.At[messages.Leave](sys, sys.NewLocalPID(path(leave.Name)))
	go a.await(ended, opts.onStopped)

	select {
	case err := <-startResult:
		if err == nil {
			return a, nil
		}
		<-a.done
		return nil, mainReason(err)
	case <-ctx.Done():
		a.Stop()
		<-a.done
		return nil, context.Cause(ctx)
	}
}

// mainReason removes errStopped from an error that has a better reason.
func mainReason(err error) error {
	if j, ok := err.(interface{ Unwrap() []error }); ok && len(j.Unwrap()) > 1 {
		return j.Unwrap()[0]
	}
	return err
}

func (a *Agent) await(ended <-chan result, onStopped func()) {
	a.result = <-ended
	if onStopped != nil {
		onStopped()
	}
	close(a.done)
}

// Leave starts the leave plan on behalf of a signal. The agent leaves the cluster and
// then stops. messages.LeaveBegun describes how to follow the progress.
func (a *Agent) Leave(ctx context.Context, why string) (messages.LeaveBegun, error) {
	return ask.Do(ctx, a.leave, &messages.BeginLeave{Why: why, Signal: true})
}

// Interrupt is Leave for Ctrl-C: a server rejoins its peers at its next start.
func (a *Agent) Interrupt(ctx context.Context, why string) (messages.LeaveBegun, error) {
	return ask.Do(ctx, a.leave, &messages.BeginLeave{Why: why, Signal: true, Returns: true})
}

// Drain starts the steps of the leave plan that protect clients, and then stops the actors. The
// agent stays a member of the cluster, unless it is a single server whose replacement is running.
func (a *Agent) Drain(ctx context.Context, why string) (messages.LeaveBegun, error) {
	name := a.replacement(ctx)
	if name != "" {
		return a.Interrupt(ctx, fmt.Sprintf("%s; %q is also in bootstrap mode, and continues as the single server", why, name))
	}
	return ask.Do(ctx, a.leave, &messages.BeginLeave{Why: why, Signal: true, Stay: true})
}

// Stop starts to stop the actors in order, without leaving the cluster. It does not wait.
func (a *Agent) Stop() { a.root.Unchecked[any]().Tell(&stopAgent{}) }

// Done is closed when the agent has ended, for whatever reason. It then writes no more files, unless Err names unfinished work.
func (a *Agent) Done() <-chan struct{} { return a.done }

// AwaitGoroutines waits for Done, and then for the gossip broadcasts that the stop has interrupted, which time out after 5 s.
// A process that exits with its agent does not need it.
func (a *Agent) AwaitGoroutines() {
	<-a.done
	if a.gossipCalls != nil {
		a.gossipCalls.Wait()
	}
	wallclock.Pause(context.Background(), 2*deadLetterInterval)
}

// Err returns why the agent has ended. It is valid after Done is closed. It is nil if the
// agent was told to end and every actor stopped in time.
func (a *Agent) Err() error {
	var late error
	if len(a.result.unstopped) > 0 {
		late = fmt.Errorf("did not stop in time: %s", strings.Join(a.result.unstopped, ", "))
	}
	return errors.Join(a.result.err, late)
}

// Reload reads the configuration again and reports what has changed for each key.
func (a *Agent) Reload(ctx context.Context) (messages.ReloadReport, error) {
	return ask.Do(ctx, a.root, &messages.Reload{})
}

// Actors returns the status of all actors, in start order.
func (a *Agent) Actors(ctx context.Context) ([]messages.ActorInfo, error) {
	return ask.Do(ctx, a.root, &messages.ListActors{})
}

// Running returns the names of the actors that have not stopped. It is for the last
// message of a process that must end at once. It returns nil if ctx ends first.
func (a *Agent) Running(ctx context.Context) []string {
	var names []string
	actors, err := a.Actors(ctx)
	if err != nil {
		return nil // the root has stopped, and so have all actors
	}
	for _, info := range actors {
		if info.State != messages.ActorStopped {
			names = append(names, info.Name)
		}
	}
	return names
}

// Unresponsive returns the names of the hung actors, or the root's name if it does not respond before ctx ends.
func (a *Agent) Unresponsive(ctx context.Context) []string {
	actors, err := a.Actors(ctx)
	if err != nil {
		select {
		case <-a.done: // nobody answers any more
			return nil
		default:
		}
		if ctx.Err() != nil {
			return []string{Name}
		}
		return nil // the root has stopped, and so have all actors
	}
	var names []string
	for _, info := range actors {
		if info.State == messages.ActorHung {
			names = append(names, info.Name)
		}
	}
	return names
}

// path returns the ID of a child's PID.
func path(name string) string {
	if name == Name {
		return Name
	}
	return Name + "/" + name
}
