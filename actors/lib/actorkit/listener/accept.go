package listener

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

// Accept passes each connection of a socket to admit, until the socket is closed or ctx ends. If the system cannot accept
// a connection, mostly because too many files are open, Accept tries again after a pause.
func Accept(ctx context.Context, ln net.Listener, log *zap.Logger, admit func(net.Conn)) {
	const shortest, longest = 5 * time.Millisecond, time.Second
	failures := 0
	for {
		nc, err := ln.Accept()
		switch {
		case err == nil:
			failures = 0
			admit(nc)
		case errors.Is(err, net.ErrClosed):
			return
		default:
			if failures++; failures == 1 {
				log.Error("failed to accept a connection; retrying", zap.Error(err))
			}
			if !wallclock.Pause(ctx, backoff.Delay(failures, shortest, longest)) {
				return
			}
		}
	}
}

// acceptRetryDelay keeps Next from spinning while the process is out of files or memory.
const acceptRetryDelay = 50 * time.Millisecond

// Next returns a socket's next connection, for a server that stops at the first error. It fails only if the socket itself is closed
// or broken, not because of a single connection or a shortage.
func Next(ln net.Listener) (net.Conn, error) {
	for {
		nc, err := ln.Accept()
		var errno syscall.Errno
		if !errors.As(err, &errno) || platform.NotListening(errno) {
			return nc, err
		}
		<-time.After(acceptRetryDelay)
	}
}
