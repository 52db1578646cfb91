package credentials

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/credentialrpc"
	"github.com/actor-consul/consul/messages/identity"
)

const (
	// The status lists every node, so large clusters are polled less often.
	pollInterval, pollIntervalPerNode = time.Second, time.Millisecond

	retryInterval  = time.Second
	requestTimeout = 30 * time.Second
	// outageTimeout is how long a command retries while the agent or the leader is unavailable.
	outageTimeout = 2 * time.Minute
	// explainAfter is how long a rotation may make no progress before the awaited nodes are named.
	explainAfter = 5 * time.Second
)

// watchingCommand is a command that causes a rotation and shows its progress.
type watchingCommand struct {
	command
	detach  bool
	removed string // a node that the outcome omits, because it looks alive until gossip notices
	reached bool   // the agent has responded, so a connection error does not mean that its address is wrong
}

func (c *watchingCommand) init(ui cli.UI, usage cli.Usage) {
	c.command = newCommand(ui, usage)
	c.Flags.BoolVar(&c.detach, "detach", false, "do not wait for the rotation to complete")
}

// write sends a request that is safe to repeat.
func (c *watchingCommand) write(ctx context.Context, agent *api.Client, path string, body, reply any) error {
	err := c.retry(ctx, func(ctx context.Context) error {
		_, err := agent.Raw().Write(path, body, reply, new(api.WriteOptions).WithContext(ctx))
		return err
	})
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted; `consul credentials list` shows whether the request took effect")
	}
	return err
}

// retry repeats a request during an election or a restart of the agent.
func (c *watchingCommand) retry(ctx context.Context, request func(context.Context) error) error {
	for began, warned := time.Now(), false; ; warned = true {
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		err := request(attempt)
		cancel()
		response, responded := errors.AsType[api.StatusError](err)
		c.reached = c.reached || responded || err == nil
		if err == nil || ctx.Err() != nil || !c.reached || responded && !isTemporary(response.Code) || time.Since(began) > outageTimeout {
			return err
		}
		if !warned {
			c.UI.Warn("The agent or the leader is unavailable; retrying: " + cli.Printable(err.Error()))
		}
		wallclock.Pause(ctx, retryInterval)
	}
}

func isTemporary(status int) bool {
	return status == http.StatusTooManyRequests || status >= http.StatusInternalServerError && status != http.StatusNotImplemented
}

// watch prints the progress until the keys are neither being rotated nor queued, and returns the exit status.
func (c *watchingCommand) watch(ctx context.Context, agent *api.Client, keys credentialrpc.Keys) int {
	if c.detach {
		c.UI.Output("The leader is rotating the " + keys.Names() + "; `consul credentials list` shows the progress.")
		return 0
	}
	var printed, explained string
	for changed := time.Now(); ; {
		var s credentialrpc.Status
		err := c.retry(ctx, func(ctx context.Context) error {
			_, err := agent.Raw().Query(credentialsPath, &s, new(api.QueryOptions).WithContext(ctx))
			return err
		})
		if err != nil {
			if ctx.Err() == nil {
				c.requestFailed("reading the progress", err)
			}
			return c.Failed("The rotation continues. Check it with `consul credentials list`, or resume with `%s`.", rotateCommandLine(keys))
		}
		if !overlap(keys, s.Rotation.Keys) && !overlap(keys, s.Rotation.Queued) {
			s.Nodes = slices.DeleteFunc(s.Nodes, func(n credentialrpc.NodeStatus) bool { return identity.Equal(n.Node, c.removed) })
			c.UI.Output(formatOutcome(&s, keys))
			return 0
		}
		if line := formatProgress(&s, keys); line != printed && s.Rotation.Step != "" {
			c.UI.Output(line)
			printed, changed = line, time.Now()
		}
		if text := formatAwaited(&s, keys); text != "" && text != explained && time.Since(changed) >= explainAfter {
			c.UI.Warn(text)
			explained = text
		}
		wallclock.Pause(ctx, pollInterval+time.Duration(len(s.Nodes))*pollIntervalPerNode)
	}
}
