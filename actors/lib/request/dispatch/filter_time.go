package dispatch

import (
	"context"
	"time"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
)

// maxFilterTime is the timeout for evaluating one request's filters. The message of endpoint.ErrFilterTime repeats the value.
const maxFilterTime = 5 * time.Second

// FilterTime returns an endpoint.Env.Ended function that fails once maxFilterTime has passed or ctx is done.
func FilterTime(ctx context.Context) func() error {
	until := time.Now().Add(maxFilterTime)
	return func() error {
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case time.Until(until) <= 0: // reads one clock instead of two
			return endpoint.ErrFilterTime
		default:
			return nil
		}
	}
}
