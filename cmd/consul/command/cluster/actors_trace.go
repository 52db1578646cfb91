package cluster

import (
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/agentrpc"
)

// actorsTraceCommand streams the messages between an agent's actors.
type actorsTraceCommand struct {
	rpcOrHTTPCommand
	all bool
}

func newActorsTraceCommand(ui cli.UI) cli.Command {
	c := &actorsTraceCommand{rpcOrHTTPCommand: newRPCOrHTTPCommand(ui, cli.Usage{
		Name:     "actors trace",
		Operands: "[NAME...]",
		Summary:  "Stream the messages that the agent's actors handle",
		About: `
Prints a line for each message that an actor handles, until you press Ctrl-C
or the agent stops: the time, the sender, the receiver, the message's type, and
how long it took. The sender is "-" if the message came from a request or from
background work. A message's contents are never shown.

With names, it shows only the messages from or to these actors, including the
periodic ones such as check results. "consul actors" lists the names. If the
command cannot keep up, the agent drops lines and reports how many. It needs
agent:read.`,
		Example: `
$ consul actors trace leave
05:06:01.000000  the trace has begun
05:06:07.000104            - -> leave        messages.BeginLeave             95µs
05:06:07.000171        leave -> local        messages.Withdraw               40µs
...`,
	})}
	c.FormatFlagOf(cli.Choice{Word: "text", Options: []string{"text", "json"}}, "text, or json with one object per line and the duration in nanoseconds")
	c.Flags.BoolVar(&c.all, "all", false, "also show periodic messages, and those from an actor's own timers and background work")
	return c
}

// Run implements cli.Command.
func (c *actorsTraceCommand) Run(args []string) int {
	names, ok := c.Parse(args, 0, -1)
	if !ok {
		return 1
	}
	agent, ok := c.dial()
	if !ok {
		return 1
	}
	defer agent.Close()
	ctx, stop := cli.SignalContext()
	defer stop()
	request := agentrpc.TraceRequest{Actors: names, All: c.all, JSON: c.WantsJSON()}
	err := agent.Trace(ctx, request, func(line string) {
		switch {
		case line == agentrpc.StopNotice:
			c.UI.Error("The agent is stopping gracefully, so the trace ends here.")
			stop()
		case request.JSON:
			c.UI.Output(line)
		default:
			c.UI.Output(cli.Printable(line))
		}
	})
	if err != nil {
		return c.RequestFailed("tracing the actors", err)
	}
	return 0
}
