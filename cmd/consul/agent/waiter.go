package agent

import (
	"context"
	"fmt"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// waiter holds back the start of an agent that first needs a response from the servers.
type waiter struct {
	ui      cli.UI
	signals *signals
	manager serviceManager
}

// retry repeats an attempt until it succeeds, its error is final, or INT or TERM arrives. It prints each new error after the headline.
func (w waiter) retry(headline string, maxDelay time.Duration, attempt func(context.Context) (final bool, err error)) error {
	ctx, cancel := w.signals.untilStop(context.Background())
	defer cancel()
	last := ""
	for failures := 1; ctx.Err() == nil; failures++ {
		w.manager.stillStarting()
		final, err := attempt(ctx)
		if ctx.Err() != nil {
			break
		}
		if err == nil || final {
			return err
		}
		if text := err.Error(); text != last {
			w.ui.Error("==> " + headline + "; retrying: " + text)
			last = text
		}
		wallclock.Pause(ctx, backoff.Delay(failures, time.Second, maxDelay))
	}
	return fmt.Errorf("Error starting agent: %w", context.Cause(ctx))
}
