package operator

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/statusrpc"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	exitMustNotStop = 2

	stopPollInterval = 250 * time.Millisecond
	// stopCheckTimeout limits one request, and the wait for healthy servers to report again and catch up.
	stopCheckTimeout = 15 * time.Second
)

// okToStopCommand checks whether a server may stop. It needs only a route that Consul has, so it works throughout an upgrade.
type okToStopCommand struct {
	cli.HTTPCommand
	wait time.Duration
}

func newOKToStopCommand(ui cli.UI) cli.Command {
	c := &okToStopCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "operator ok-to-stop",
		Operands: "NAME",
		Summary:  "Check whether a server can stop without losing the quorum",
		About: `
Checks whether the datacenter keeps its quorum if the server NAME stops now.
Another voter counts only if it responds after this command has started, is
healthy, and has caught up with the leader's log. The command reserves nothing,
so check and stop one server at a time.

It works through any agent, including Consul's. With ACLs, it needs
operator:read.

The exit status is 0 if the server may stop, 2 if it must not, and 1 if the
check failed, for example because there is no leader.`,
		Example: `
$ consul operator ok-to-stop -wait=5m server-2 && systemctl restart consul
server-2 may stop: 2 of 3 voters would keep working, and the quorum is 2.`,
	})}
	c.Flags.DurationVar(&c.wait, "wait", 0, "repeat the check for up to `DURATION`, until the server may stop")
	return c
}

// Run implements cli.Command.
func (c *okToStopCommand) Run(args []string) int {
	agent, operands, ok := c.ParseAndConnect(args, 1, 1)
	switch {
	case !ok:
		return 1
	case operands[0] == "":
		return c.UsageError(errors.New("NAME must not be empty"))
	case c.wait < 0:
		return c.UsageError(errors.New("-wait must not be negative"))
	}
	verdict, err := c.await(context.Background(), agent, operands[0])
	switch {
	case err != nil:
		return c.RequestFailed("checking the servers", err)
	case !verdict.ok:
		c.UI.Error(cli.PrintableLines(verdict.text))
		return exitMustNotStop
	}
	c.UI.Output(cli.PrintableLines(verdict.text))
	return 0
}

// await also repeats a check that has failed, because the agent may be restarting, or the servers electing a leader.
func (c *okToStopCommand) await(ctx context.Context, agent *api.Client, name string) (stopVerdict, error) {
	deadline, shown := time.Now().Add(c.wait), ""
	for {
		verdict, err := checkStop(ctx, agent, name)
		denied := wire.Matches(err, wire.ErrPermissionDenied) // unlike an unknown token, which a starting server may not have loaded yet
		if verdict.ok || denied || !time.Now().Before(deadline) {
			return verdict, err
		}
		if err != nil {
			verdict.text = c.HTTP.Explain(err).Error()
		}
		if verdict.text != shown {
			shown = verdict.text
			c.UI.Warn("Waiting: " + cli.PrintableLines(shown))
		}
		wallclock.Pause(ctx, min(time.Second, time.Until(deadline)))
	}
}

// checkStop collects new evidence until it is conclusive.
func checkStop(ctx context.Context, agent *api.Client, name string) (stopVerdict, error) {
	deadline := time.Now().Add(stopCheckTimeout)
	var evidence stopEvidence
	for {
		sample, err := sampleServers(ctx, agent)
		if err != nil {
			return stopVerdict{}, err
		}
		evidence.add(sample)
		if verdict := evidence.verdict(name); !verdict.pending || time.Now().After(deadline) {
			return verdict, nil
		}
		wallclock.Pause(ctx, stopPollInterval)
	}
}

func sampleServers(ctx context.Context, agent *api.Client) (sample serversSample, err error) {
	ctx, cancel := context.WithTimeout(ctx, stopCheckTimeout)
	defer cancel()
	options := new(api.QueryOptions).WithContext(ctx)
	var status statusrpc.Status
	_, err = agent.Raw().Query("/v1/operator/status", &status, options)
	var rejected api.StatusError
	if err != nil && (!errors.As(err, &rejected) || rejected.Code != http.StatusNotFound) { // Consul lacks the route
		return sample, err
	}
	for _, s := range status.Servers {
		if !s.Working {
			sample.disabled = append(sample.disabled, s.Name)
		}
	}
	_, err = agent.Raw().Query("/v1/operator/autopilot/state", &sample, options)
	if errors.Is(err, context.DeadlineExceeded) { // the agent itself has just responded
		err = errors.New("the agent got no response from the servers; try again, or point -http-addr at the leader")
	}
	return sample, err
}
