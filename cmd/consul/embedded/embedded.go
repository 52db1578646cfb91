// Package embedded runs an agent inside a Go program, such as a test. It is this module's only public package.
//
// The agent has the configuration of `consul agent -dev`, with free ports and a unique node name, so several can run in one process.
// It leaves the process's signals, memory limit and metrics registry alone.
package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/cmd/consul/agent"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages"
)

// Options configures Start. The zero value is an in-memory server that logs nothing.
type Options struct {
	// Args holds further flags of `consul agent -dev`, such as {"-server=false", "-join", other.LANAddr}.
	Args []string
	// Logger receives the log until the agent has stopped. It must not block.
	Logger *zap.Logger
}

// Agent is a running agent. Call Leave or Stop to release it.
type Agent struct {
	Name string // of the node

	// The addresses of its listeners, as host:port or a unix:// path. A disabled listener has none.
	HTTPAddr, HTTPSAddr, DNSAddr, GRPCAddr string
	LANAddr, WANAddr                       string // for -join and -join-wan

	running *agent.InProcess
}

// portAttempts limits the starts that fail because another program has taken a port since it was found free.
const portAttempts = 5

// registrationTimeout fails a start that has joined a cluster without a leader.
const registrationTimeout = 30 * time.Second

// Start starts an agent. For a server that creates a cluster, and for an agent with -join, it also waits until the catalog lists the
// node, so that sessions and locks work immediately. ctx limits only the start.
func Start(ctx context.Context, o Options) (*Agent, error) {
	for attempt := 1; ; attempt++ {
		a, err := start(ctx, o)
		if err == nil {
			return a, nil
		}
		if !listener.Taken(err) || attempt == portAttempts {
			return nil, fmt.Errorf("start an embedded agent: %w", err)
		}
	}
}

func start(ctx context.Context, o Options) (*Agent, error) {
	flags, err := completeFlags(o.Args)
	if err != nil {
		return nil, err
	}
	running, err := agent.StartInProcess(ctx, flags, cmp.Or(o.Logger, zap.NewNop()))
	if err != nil {
		return nil, err
	}
	rt := running.Config
	a := &Agent{
		Name: rt.NodeName, LANAddr: rt.LAN.Advertise.String(), running: running,
		HTTPAddr: first(rt.HTTPListeners), HTTPSAddr: first(rt.HTTPSListeners),
		DNSAddr: first(rt.DNSListeners), GRPCAddr: first(rt.GRPCListeners),
	}
	if rt.Server && rt.WAN.Bind.IsValid() {
		a.WANAddr = rt.WAN.Advertise.String()
	}
	if !expectsLeader(rt) {
		return a, nil
	}
	ctx, cancel := context.WithTimeout(ctx, registrationTimeout)
	defer cancel()
	if err := running.AwaitRegistration(ctx); err != nil {
		return nil, errors.Join(err, a.Stop())
	}
	return a, nil
}

// expectsLeader reports whether the agent gets a leader without further help from its caller.
func expectsLeader(rt *config.Runtime) bool {
	return !rt.AwaitRestore && (rt.ElectsItself() || len(rt.LAN.Join) > 0)
}

func first(listeners []messages.Listener) string {
	switch {
	case len(listeners) == 0:
		return ""
	case listeners[0].Network == "unix":
		return "unix://" + listeners[0].Address
	default:
		return listeners[0].Address
	}
}

// Leave leaves the cluster gracefully, so that the peers see the node as left, and waits until the agent has stopped.
// Each step has a timeout. The error names the steps that failed. If the agent has already stopped, Leave is the same as Stop.
func (a *Agent) Leave() error {
	begun, err := a.running.Leave(context.Background(), "requested by the embedding program")
	if err != nil { // the actors are already stopping
		return a.Stop()
	}
	for step := range begun.Progress {
		if step.Err != "" {
			err = errors.Join(err, fmt.Errorf("could not %s: %s", step.Step, step.Err))
		}
	}
	begun.Delivered()
	return errors.Join(err, a.running.Wait())
}

// Stop stops the agent without leaving, so that the peers see the node as failed, and waits for that. It can be called repeatedly.
func (a *Agent) Stop() error {
	a.running.Stop()
	return a.running.Wait()
}
