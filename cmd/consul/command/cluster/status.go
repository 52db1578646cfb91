package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// The exit codes of `consul status`, as Nagios plugins and script checks use them.
const (
	exitPassing = iota
	exitWarning
	exitCritical
	exitUnknown
)

// statusTimeout keeps a monitoring system from waiting for a hung agent.
const statusTimeout = 20 * time.Second

// servicesTimeout limits how long the count of services can delay the status.
const servicesTimeout = 3 * time.Second

// statusCommand shows what is wrong with a datacenter.
type statusCommand struct {
	cli.HTTPCommand
	detailed bool
}

func newStatusCommand(ui cli.UI) cli.Command {
	c := &statusCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "status",
		Summary: "Show the cluster's problems and their remedies",
		About: `
Shows the leader, the failure tolerance, versions, the last backup, and the
problems of all agents, grouped by cause with the worst first. Requires
operator:read. Without a leader, it shows what the queried agent can find out.

Exits with 0 if there are no problems, 1 for warnings, 2 for critical problems,
and 3 if the status cannot be read. It also counts the services that are down,
which affect the exit code only if their service-defaults declare min-instances:
see "consul health". Advice about recent errors and risky settings does not
affect it.`,
		Example: `
$ consul status

$ consul status -datacenter=dc2 -format=json`,
	})}
	c.DatacenterFlag()
	c.FormatFlag()
	c.Flags.BoolVar(&c.detailed, "detailed", false, "list up to 100 entries for each cause, each with its own remedy")
	return c
}

// Run implements cli.Command.
func (c *statusCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return exitUnknown
	}
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	status := new(statusrpc.Status)
	if _, err := agent.Raw().Query("/v1/operator/status", status, c.Query().WithContext(ctx)); err != nil {
		if response, ok := errors.AsType[api.StatusError](err); ok && response.Code == http.StatusNotFound {
			c.Failed("The agent runs HashiCorp Consul: point -http-addr at an upgraded agent")
		} else {
			c.RequestFailed("reading the status", err)
		}
		if errors.Is(err, platform.ErrConnRefused) || errors.Is(err, fs.ErrNotExist) {
			c.UI.Error("An agent with a join token opens its ports only after it has enrolled. " +
				"If it is running, look for \"Cannot join yet\" in its log.")
		}
		return exitUnknown
	}
	if !c.ShowJSON(status) {
		c.UI.Output(statusText(status, c.services(status), c.detailed, time.Now()))
	}
	switch status.Health {
	case statusrpc.Passing:
		return exitPassing
	case statusrpc.Warning:
		return exitWarning
	case statusrpc.Critical:
		return exitCritical
	default:
		return exitUnknown
	}
}

// servicesLine is the status header's line about services.
type servicesLine struct {
	text string // empty: unknown
	down int
}

// services counts the services that are down.
func (c *statusCommand) services(status *statusrpc.Status) servicesLine {
	if status.Leader == "" {
		return servicesLine{}
	}
	report, err := readHealth(c.HTTP, healthQuery{}, servicesTimeout)
	switch {
	case err != nil:
		return servicesLine{text: "unknown; run `consul health`"}
	case report.empty() && report.partial():
		return servicesLine{text: "unknown; the token needs service:read and node:read"}
	}
	text := fmt.Sprintf("%d of %d down", report.down(), len(report.services))
	if report.partial() {
		text += ", as far as the token can read"
	}
	return servicesLine{text, report.down()}
}
