package catalog

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// The IDs of the checks that mark maintenance. serviceMaintenance is a prefix: the ID of the
// service follows.
const (
	nodeMaintenance    = "_node_maintenance"
	serviceMaintenance = "_service_maintenance:"
)

// maintCommand switches maintenance mode on or off, for the node or for a service.
type maintCommand struct {
	cli.HTTPCommand
	enable, disable bool
	reason, service string
}

func newMaintCommand(ui cli.UI) cli.Command {
	c := &maintCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "maint",
		Summary: "Enable or disable maintenance mode",
		About: `
Enables or disables maintenance mode for the agent's node or for one of its
services. Maintenance mode adds a critical check, so that service discovery no
longer returns the node or service. It persists across restarts.

Without flags, the command shows what is in maintenance mode.`,
		Example: `
$ consul maint -enable -service=web -reason="new disks"
Service maintenance is now enabled for "web"

$ consul maint
Service:
  ID:     web
  Reason: new disks`,
	})}
	c.FormatFlag("enable", "disable")
	c.Flags.BoolVar(&c.enable, "enable", false, "enable maintenance mode")
	c.Flags.BoolVar(&c.disable, "disable", false, "disable maintenance mode")
	c.Flags.StringVar(&c.reason, "reason", "", "`TEXT` that explains the maintenance; requires -enable")
	c.Flags.StringVar(&c.service, "service", "", "apply to the service with this `ID` instead of the node")
	return c
}

// Run implements cli.Command.
func (c *maintCommand) Run(args []string) int {
	client, _, ok := c.ParseAndConnect(args, 0, 0)
	switch {
	case !ok:
		return 1
	case c.enable && c.disable:
		return c.UsageError(errors.New("Only one of -enable or -disable may be provided"))
	case !c.enable && c.reason != "":
		return c.UsageError(errors.New("Reason may only be provided with -enable"))
	case !c.enable && !c.disable && c.service != "":
		return c.UsageError(errors.New("Service requires either -enable or -disable"))
	}
	agent := client.Agent()
	switch {
	case c.enable && c.service != "":
		return c.report(agent.EnableServiceMaintenance(c.service, c.reason), "Service", "enabled")
	case c.enable:
		return c.report(agent.EnableNodeMaintenance(c.reason), "Node", "enabled")
	case c.disable && c.service != "":
		return c.report(agent.DisableServiceMaintenance(c.service), "Service", "disabled")
	case c.disable:
		return c.report(agent.DisableNodeMaintenance(), "Node", "disabled")
	default:
		return c.show(client)
	}
}

// report prints the outcome of a change and returns the exit status.
func (c *maintCommand) report(err error, what, state string) int {
	if err != nil {
		return c.RequestFailed(strings.TrimSuffix(state, "ed")+"ing "+strings.ToLower(what)+" maintenance", err)
	}
	message := what + " maintenance is now " + state
	if c.service != "" {
		message += fmt.Sprintf(" for %q", c.service)
	}
	c.UI.Output(message)
	return 0
}

// show prints the node and the services that are under maintenance.
func (c *maintCommand) show(client *api.Client) int {
	self, err := cli.ReadAgentConfig(client)
	if err != nil {
		return c.RequestFailed("querying Consul agent", err)
	}
	checks, err := client.Agent().Checks()
	if err != nil {
		return c.RequestFailed("getting checks", err)
	}
	var shown []*api.AgentCheck
	var paragraphs []string
	for _, id := range slices.Sorted(maps.Keys(checks)) {
		check, subject := checks[id], "Node:\n  Name:   "+cli.Printable(self.NodeName)
		if strings.HasPrefix(check.CheckID, serviceMaintenance) {
			subject = "Service:\n  ID:     " + cli.Printable(check.ServiceID)
		} else if check.CheckID != nodeMaintenance {
			continue
		}
		shown, paragraphs = append(shown, check), append(paragraphs, subject+"\n  Reason: "+cli.Printable(check.Notes)+"\n")
	}
	c.Show(shown, strings.Join(paragraphs, "\n"))
	return 0
}
