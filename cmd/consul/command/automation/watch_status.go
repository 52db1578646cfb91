package automation

import (
	"context"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/request/statuswatch"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// watchStatus passes the status's events to the handler, until ctx is canceled or the handler fails. Without a handler, it prints the
// current problems.
func (c *watchCommand) watchStatus(ctx context.Context, agent *api.Client, hold time.Duration, handler []string) (exit int) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	read := func() (statusrpc.Status, error) { return statuswatch.Read(ctx, agent) }
	deliver := func(events []statuswatch.Event) bool {
		if err := c.handle(ctx, handler, 0, events); err != nil {
			exit = c.Failed("Error executing handler: %s", err)
			stop()
		}
		return exit == 0
	}
	if len(handler) > 0 {
		statuswatch.State{}.Run(ctx, hold, read, deliver)
	} else if status, err := read(); err != nil {
		return c.RequestFailed("reading the status", err)
	} else {
		deliver(statuswatch.Current(status))
	}
	return exit
}
