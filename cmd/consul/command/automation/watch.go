package automation

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/go-hclog"

	"github.com/actor-consul/consul/actors/lib/rules/watchplan"
	"github.com/actor-consul/consul/actors/lib/util/child"
	"github.com/actor-consul/consul/actors/lib/util/spool"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// watchTypes are the values of -type.
var watchTypes = []string{"key", "keyprefix", "services", "nodes", "service", "checks", "event", watchplan.StatusType}

const (
	// finishGrace is how long a running handler may continue after a signal has stopped the watch.
	finishGrace = 3 * time.Second
	// exitInterrupted is the status of a process that SIGINT has killed, and signalDelay how much later the watch may notice that signal.
	exitInterrupted, signalDelay = 130, time.Second
)

// watchCommand runs a program each time the result of a query changes.
type watchCommand struct {
	cli.HTTPCommand
	kind                                      cli.Choice
	key, prefix, service, state, name, filter string
	passing                                   *bool // nil unless -passingonly is given
	notCritical, onCritical, changes          bool
	tags                                      cli.List
	shell                                     bool
	hold                                      time.Duration
}

func newWatchCommand(ui cli.UI) cli.Command {
	c := &watchCommand{
		HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
			Name:     "watch",
			Operands: "[COMMAND...]",
			Summary:  "Run a command whenever data changes",
			About: `
Runs COMMAND with the current data and again on every change, until you press
Ctrl-C or COMMAND fails. COMMAND receives the data as JSON on standard input,
and the index of the change in CONSUL_INDEX. Without COMMAND, the data is
printed once.

With -oncritical, COMMAND runs only when a check becomes critical, and at
startup if a check is already critical. Recoveries and changes in check output
do not trigger it.

With -changes, COMMAND receives all keys once, in pages, and then only the keys
that were changed or deleted. If the field Reset is true, a complete listing
begins, and replaces all earlier data.

With -type=status, COMMAND runs only when a problem of "consul status" begins or
ends, and receives its cause and remedy. A status that cannot be read is also a
problem. Without COMMAND, the current problems are printed regardless of -for.

COMMAND runs in a shell unless -shell=false is set, and also receives Ctrl-C.
When the watch stops, a running COMMAND gets 3 seconds to finish. It then
receives SIGTERM, together with all processes that it has started, followed by
SIGKILL after 5 seconds.`,
			Example: `
$ consul watch -type=checks -service=web -oncritical 'systemctl restart web'

$ consul watch -type=service -service=web ./reload-proxy.sh

$ consul watch -type=key -key=app/port
{
    "Key": "app/port",
    ...
}`,
		}),
		kind: cli.Choice{Options: watchTypes},
	}
	c.FlagsFirst = true // COMMAND has flags of its own
	c.Spaced = "passingonly"
	c.ServerFlags()
	c.Flags.Var(&c.kind, "type", "`TYPE` of watch: "+strings.Join(watchTypes, ", "))
	c.Flags.StringVar(&c.key, "key", "", "`KEY` to watch (type key)")
	c.Flags.StringVar(&c.prefix, "prefix", "", "key `PREFIX` to watch (type keyprefix)")
	c.Flags.BoolVar(&c.changes, "changes", false, "pass only the changed and deleted keys (type keyprefix)")
	c.Flags.StringVar(&c.service, "service", "", "`NAME` of the service (types service and checks)")
	c.Flags.Var(&c.tags, "tag", "include only instances with this `TAG`; can be repeated (type service)")
	c.Flags.BoolFunc("passingonly", "include only instances whose checks pass (type service)", c.setPassing)
	c.Flags.BoolVar(&c.notCritical, "notcritical", false, "include only instances without a critical check (type service)")
	c.Flags.BoolVar(&c.onCritical, "oncritical", false, "run COMMAND only when something becomes critical, and pass it only those items (types service and checks)")
	c.Flags.StringVar(&c.state, "state", "", "include only checks in `STATE`: any, passing, warning or critical (type checks)")
	c.Flags.StringVar(&c.name, "name", "", "include only events called `NAME` (type event)")
	c.Flags.StringVar(&c.filter, "filter", "", "filter `EXPRESSION`, for types that return a list")
	c.Flags.DurationVar(&c.hold, "for", watchplan.DefaultHold, "report a problem or a recovery once it has lasted for `DURATION` (type status)")
	c.Flags.BoolVar(&c.shell, "shell", true, "run COMMAND in $SHELL")
	return c
}

func (c *watchCommand) setPassing(text string) error {
	only, err := strconv.ParseBool(text)
	if err != nil {
		return fmt.Errorf("must be true or false")
	}
	c.passing = &only
	return nil
}

// Run implements cli.Command.
func (c *watchCommand) Run(args []string) int {
	handler, ok := c.Parse(args, 0, -1)
	if !ok {
		return 1
	}
	if c.kind.Word == "" {
		return c.UsageError(fmt.Errorf("needs -type, one of %s", strings.Join(watchTypes, ", ")))
	}
	plan, err := watchplan.Parse(c.params())
	if err != nil {
		return c.UsageError(fmt.Errorf("-type=%s: %w", c.kind.Word, err))
	}
	ctx, stop := cli.SignalContext()
	defer stop()
	if c.changes && c.kind.Word != "keyprefix" {
		return c.UsageError(fmt.Errorf("-changes needs -type=keyprefix"))
	}
	cfg, waits := c.HTTP.Config(), len(handler) > 0 && c.lacksToken()
	agent, ok := c.Connect(cfg)
	if !ok {
		return 1
	}
	if waits {
		anonymous, ok := c.Client()
		if !ok {
			return 1
		}
		cfg.HttpClient.Transport = &tokenTransport{next: cfg.HttpClient.Transport, anonymous: anonymous, path: cfg.TokenFile, ui: c.UI}
	}
	if plan.Type == watchplan.StatusType {
		return c.watchStatus(ctx, agent, plan.Hold, handler)
	}
	if c.changes {
		return c.watchChanges(ctx, agent, cfg.HttpClient, handler)
	}
	if _, err := agent.Status().LeaderWithQueryOptions(new(api.QueryOptions).WithContext(ctx)); err != nil {
		return c.RequestFailed("querying Consul agent", err)
	}
	status := 0 // only the plan's goroutine writes it, until follow returns
	plan.Handle(func(index uint64, data any) {
		if err := c.handle(ctx, handler, index, data); err != nil {
			status = c.Failed("Error executing handler: %s", err)
		} else if len(handler) > 0 {
			return
		}
		plan.Stop()
	})
	if err := c.follow(ctx, agent, plan); err != nil {
		return c.RequestFailed("querying Consul agent", err)
	}
	return status
}

// follow runs the plan until it stops, or ctx is canceled.
func (c *watchCommand) follow(ctx context.Context, agent *api.Client, plan *watchplan.Plan) error {
	defer context.AfterFunc(ctx, plan.Stop)()
	var stderr spool.Spool
	defer spool.Flush(&stderr)
	return plan.RunWithClientAndHclog(agent, hclog.New(&hclog.LoggerOptions{
		Name: "watch", Level: hclog.Warn, Output: stderr.Writer(os.Stderr), // for requests that fail and are retried
	}))
}

// params returns the flags as parameters for the client's watch package.
func (c *watchCommand) params() map[string]any {
	params := map[string]any{"type": c.kind.Word}
	for key, value := range map[string]string{
		"datacenter": c.HTTP.Datacenter, "key": c.key, "prefix": c.prefix, "service": c.service,
		"state": c.state, "name": c.name, "filter": c.filter,
	} {
		if value != "" {
			params[key] = value
		}
	}
	if len(c.tags) > 0 {
		params["tag"] = []string(c.tags)
	}
	if c.HTTP.Stale {
		params["stale"] = true
	}
	if c.passing != nil {
		params["passingonly"] = *c.passing
	}
	if cli.IsGiven(c.Flags, "for") {
		params["for"] = c.hold.String()
	}
	if c.notCritical {
		params["notcritical"] = true
	}
	if c.onCritical {
		params["oncritical"] = true
	}
	return params
}

// handle passes the new result to the handler, or prints it if there is no handler.
func (c *watchCommand) handle(ctx context.Context, handler []string, index uint64, data any) error {
	if len(handler) == 0 {
		text, err := json.MarshalIndent(data, "", "    ")
		if err == nil {
			c.UI.Output(string(text))
		}
		return err
	}
	var input bytes.Buffer
	if err := json.NewEncoder(&input).Encode(data); err != nil {
		return err
	}
	cmd := childCommand(handler, c.shell, "CONSUL_INDEX="+strconv.FormatUint(index, 10))
	cmd.Input, cmd.Daemons = &input, true
	overdue, terminate := context.WithCancel(context.WithoutCancel(ctx))
	defer terminate()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(finishGrace, terminate) })()
	exit, err := child.Run(overdue, cmd)
	if exit.Stopped {
		return fmt.Errorf("terminated, because it did not finish within %s after the watch was stopped", finishGrace)
	}
	if exit.Code == exitInterrupted && !wallclock.Pause(ctx, signalDelay) { // Ctrl-C has reached both processes
		return nil
	}
	return cmp.Or(err, exit.Err())
}
