package cluster

import (
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// infoCommand prints statistics of the agent.
type infoCommand struct{ rpcOrHTTPCommand }

func newInfoCommand(ui cli.UI) cli.Command {
	c := &infoCommand{newRPCOrHTTPCommand(ui, cli.Usage{
		Name:    "info",
		Summary: "Show the agent's internal statistics",
		About: `
Shows the agent's role, Raft state, gossip pool sizes and runtime statistics.
Servers report more sections than client agents.`,
		Example: `
$ consul info
agent:
	check_monitors = 0
	check_ttls = 1
...`,
	})}
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *infoCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	agent, ok := c.dial()
	if !ok {
		return 1
	}
	defer agent.Close()
	stats, err := agent.Stats()
	if err != nil {
		return c.RequestFailed("querying agent", err)
	}
	c.Show(stats, infoText(stats))
	return 0
}

// infoText lists the groups, and the keys in each, sorted by name, as Consul does.
func infoText(stats map[string]map[string]string) string {
	var lines []string
	for _, group := range slices.Sorted(maps.Keys(stats)) {
		lines = append(lines, cli.Printable(group)+":")
		for _, key := range slices.Sorted(maps.Keys(stats[group])) {
			lines = append(lines, "\t"+cli.Printable(key+" = "+stats[group][key]))
		}
	}
	return strings.Join(lines, "\n")
}
