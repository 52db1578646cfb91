package cluster

import (
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/agentrpc"
)

// monitorCommand streams the agent's log.
type monitorCommand struct {
	rpcOrHTTPCommand
	level  cli.Choice
	filter string
	json   bool
}

func newMonitorCommand(ui cli.UI) cli.Command {
	c := &monitorCommand{
		rpcOrHTTPCommand: newRPCOrHTTPCommand(ui, cli.Usage{
			Name:    "monitor",
			Summary: "Stream the agent's log",
			About: `
Shows the agent's recent log lines, then streams new ones until you press
Ctrl-C or the agent stops. The exit status is 1 if that stop was not graceful.
The level is independent of the agent's own log level. If the command cannot
keep up, the agent drops lines and reports how many.

-filter selects lines by the fields that -log-json shows, such as actor, node,
check, service (an instance's ID) and service_name. A line without the field
does not match.`,
			Example: `
$ consul monitor -filter 'node == "web-3"'
2026/03/04 05:06:07 [INFO] serf: EventMemberJoin: web-3 10.0.0.7
...`,
		}),
		level: cli.Choice{Word: "info", Options: []string{"trace", "debug", "info", "warn", "warning", "err", "error"}},
	}
	c.Flags.StringVar(&c.filter, "filter", "", "show only the lines whose fields match `EXPRESSION`")
	c.Flags.BoolVar(&c.json, "log-json", false, "print each line as a JSON object")
	c.Flags.Var(&c.level, "log-level", "minimum log `LEVEL`: trace, debug, info, warn or err")
	return c
}

// Run implements cli.Command.
func (c *monitorCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	agent, ok := c.dial()
	if !ok {
		return 1
	}
	defer agent.Close()
	ctx, stop := cli.SignalContext()
	defer stop()
	receive := func(line string) {
		if line == agentrpc.StopNotice {
			c.UI.Error(line) // standard output has only the log
			stop()
			return
		}
		c.show(line)
	}
	if err := agent.Monitor(ctx, c.level.Word, c.filter, c.json, receive); err != nil {
		return c.RequestFailed("monitoring the agent", err)
	}
	return 0
}

// show prints a line of the log. JSON stays unchanged: it is for programs, and contains no
// control characters.
func (c *monitorCommand) show(line string) {
	if !c.json {
		line = cli.Printable(line)
	}
	c.UI.Output(line)
}
