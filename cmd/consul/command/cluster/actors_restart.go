package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/rpcclient"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/agentrpc"
)

// A listener that restarts has closed the command's connection, so the command polls it.
const listenerPoll, listenerTimeout = 50 * time.Millisecond, 30 * time.Second

// errRestarting is for a listener that another client restarts. It closes its connections before it can say so itself.
var errRestarting = errors.New("it was already restarting; see `consul actors`")

// actorsRestartCommand restarts one actor of a running agent.
type actorsRestartCommand struct{ rpcOrHTTPCommand }

func newActorsRestartCommand(ui cli.UI) cli.Command {
	return &actorsRestartCommand{newRPCOrHTTPCommand(ui, cli.Usage{
		Name:     "actors restart",
		Operands: "NAME",
		Summary:  "Restart one of the agent's actors",
		About: `
Makes the supervisor restart an actor as if it had failed, and returns when the
actor is ready. The rest of the agent keeps running. Requests that the actor is
serving can fail, and a listener closes its connections. The restart counts
under "Restarts" in "consul actors", but not as a failure. It needs agent:write.

If the actor cannot start again, the command prints the reason, and the agent
keeps retrying. It rejects the request for raft and a server's catalog, for a
hung actor, and while it is stopping.`,
		Example: `
$ consul actors restart gossip-lan
Restarted the actor gossip-lan`,
	})}
}

// Run implements cli.Command.
func (c *actorsRestartCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 1, 1)
	if !ok {
		return 1
	}
	agent, ok := c.dial()
	if !ok {
		return 1
	}
	defer agent.Close()
	name := operands[0]
	if err := c.restart(agent, name); err != nil {
		return c.RequestFailed("restarting the actor "+cli.Printable(name), err)
	}
	c.UI.Output("Restarted the actor " + name)
	return 0
}

func (c *actorsRestartCommand) restart(agent agentClient, name string) error {
	list, listener := agent.Actors, "http"
	if _, ok := agent.(rpcAgent); ok {
		list, listener = c.listOnNewConnection, "rpc"
	}
	if name != listener {
		return agent.RestartActor(name)
	}
	before, err := agent.Actors()
	if connectionFailed(err) {
		wallclock.Pause(context.Background(), listenerPoll)
		if _, still := list(); still == nil {
			return errRestarting
		}
	}
	if err != nil {
		return err
	}
	if actorNamed(before, name).State == string(messages.ActorRestarting) {
		return errRestarting
	}
	err = agent.RestartActor(name)
	if !connectionFailed(err) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), listenerTimeout)
	defer cancel()
	for wallclock.Pause(ctx, listenerPoll) {
		after, _ := list() // it fails until the listener is back
		if now := actorNamed(after, name); now.Restarts > actorNamed(before, name).Restarts && now.State == string(messages.ActorRunning) {
			return nil
		}
	}
	return fmt.Errorf("the listener has not returned within %v; read the agent's log: %w", listenerTimeout, err)
}

// connectionFailed reports whether a request has failed without a response from the agent.
func connectionFailed(err error) bool {
	return err != nil && !errors.Is(err, rpcclient.ErrUnsupported) && !errors.As(err, new(rpcclient.RemoteError)) && !errors.As(err, new(api.StatusError))
}

func (c *actorsRestartCommand) listOnNewConnection() ([]agentrpc.Actor, error) {
	client, err := c.dialRPC()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return client.Actors()
}

func actorNamed(actors []agentrpc.Actor, name string) agentrpc.Actor {
	if i := slices.IndexFunc(actors, func(a agentrpc.Actor) bool { return a.Name == name }); i >= 0 {
		return actors[i]
	}
	return agentrpc.Actor{}
}
