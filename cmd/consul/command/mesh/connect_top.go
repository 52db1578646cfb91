package mesh

import (
	"context"
	"errors"
	"net/url"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// topRefresh is how often `connect top` redraws a terminal.
const topRefresh = 2 * time.Second

// The ANSI sequences that redraw a terminal without flicker.
const (
	clearScreen = "\x1b[2J"
	cursorHome  = "\x1b[H"
	cursorUp    = "\x1b[A"
	eraseLine   = "\x1b[K"
	eraseBelow  = "\x1b[J"
)

// connectTopCommand shows the traffic between services.
type connectTopCommand struct {
	cli.HTTPCommand
	order  cli.Choice
	window time.Duration
	once   bool
}

func newConnectTopCommand(ui cli.UI) cli.Command {
	c := &connectTopCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "connect top",
		Operands: "[SERVICE]",
		Summary:  "Show the traffic between services",
		About: `
Shows the rate, errors, denials and latency for each pair of caller and callee,
or connections and bytes for TCP. Failing pairs come first. With SERVICE, it
shows only that service's pairs, and each subset of a callee.

On a terminal, the table is refreshed every 2 seconds until you press Ctrl-C.
Otherwise it is printed once.`,
		Example: `
$ consul connect top -once
Traffic in the last 1m (data since 2026-03-04T05:06:07Z)

Caller    Callee  Rate       Errors  Denied  p50     p95     p99     Failing for
checkout  tax     12 req/s   100%    0       1.2 ms  2.5 ms  4 ms    2m10s
web       api     140 req/s  0%      0       3.1 ms  12 ms   31 ms`,
	})}
	c.DatacenterFlag()
	c.FormatFlag()
	c.order = cli.Choice{Word: "errors", Options: []string{"errors", "rate", "denied", "latency", "bytes", "name"}}
	c.Flags.Var(&c.order, "sort", "sort by `COLUMN`: errors, rate, denied, latency (p99), bytes or name")
	c.Flags.DurationVar(&c.window, "window", time.Minute, "`DURATION` that the figures cover, at most 1h")
	c.Flags.BoolVar(&c.once, "once", false, "print the table once, even on a terminal")
	return c
}

// Run implements cli.Command.
func (c *connectTopCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 0, 1)
	if !ok {
		return 1
	}
	if c.window < time.Second || c.window > time.Hour {
		return c.UsageError(errors.New("-window must be between 1s and 1h"))
	}
	view, parameters := &topView{order: c.order.Word}, url.Values{"window": {c.window.String()}}
	if len(operands) > 0 {
		view.service = operands[0]
		parameters.Set("service", view.service)
	}
	client, err := newTrafficClient(c.HTTP, parameters)
	if err == nil {
		err = view.update(context.Background(), client)
	}
	switch {
	case err != nil:
		return c.RequestFailed("reading the traffic figures", err)
	case c.ShowJSON(view.Traffic):
		if view.filtered {
			c.UI.Warn(filteredNote)
		}
	case c.once || !isTerminal(os.Stdout) || os.Getenv("TERM") == "dumb":
		c.UI.Output(strings.Join(view.lines(unlimited, unlimited), "\n"))
	default:
		c.watch(view, client)
	}
	return 0
}

// watch redraws the terminal until the user interrupts it. After a failed request it keeps the last figures, and shows the error.
func (c *connectTopCommand) watch(view *topView, client *trafficClient) {
	ctx, stop := cli.SignalContext()
	defer stop()
	for start := clearScreen; ctx.Err() == nil; start = "" {
		width, height, err := term.GetSize(int(os.Stdout.Fd()))
		if err != nil || width == 0 || height == 0 {
			width, height = 80, 24
		}
		lines := view.lines(width, height-1) // the cursor rests on the last line
		c.UI.Output(start + cursorHome + eraseLine + strings.Join(lines, "\n"+eraseLine) + "\n" + eraseBelow + cursorUp)
		if wallclock.Pause(ctx, topRefresh) {
			view.failure = c.HTTP.Explain(view.update(ctx, client))
		}
	}
}
