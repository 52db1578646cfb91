package automation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/backoff"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

var errNoChanges = errors.New("the agent does not support -changes, because it runs HashiCorp Consul; upgrade it, or omit -changes")

// watchChanges passes each page of changes to the handler, until ctx is canceled. client is the HTTP client that agent uses.
func (c *watchCommand) watchChanges(ctx context.Context, agent *api.Client, client *http.Client, handler []string) int {
	var previous wire.KeyChanges
	client.Transport = &cli.ChangingTransport{Next: client.Transport, Change: func(r *http.Request) {
		cli.SetParameters(r, url.Values{"recurse": {""}, "since": {previous.Cursor}})
	}}
	for failures := 0; ; {
		changes, index, err := c.readChanges(ctx, agent)
		switch {
		case ctx.Err() != nil:
			return 0
		case err != nil && (previous.Cursor == "" || len(handler) == 0):
			return c.RequestFailed("querying Consul agent", err)
		case err != nil:
			failures++
			c.UI.Warn(fmt.Sprintf("Error querying Consul agent, retrying: %s", c.HTTP.Explain(err)))
			_ = wallclock.Pause(ctx, backoff.Random(failures, time.Second, 30*time.Second)) // the next request notices Ctrl-C
			continue
		case !changes.Empty() || changes.More != previous.More:
			err = c.handle(ctx, handler, index, changes)
		}
		if err != nil {
			return c.Failed("Error executing handler: %s", err)
		}
		if len(handler) == 0 && !changes.More {
			return 0
		}
		previous, failures = changes, 0
	}
}

// readChanges waits for the next page. An agent that ignores ?since responds with a list, or with 404 if there are no keys.
func (c *watchCommand) readChanges(ctx context.Context, agent *api.Client) (changes wire.KeyChanges, index uint64, err error) {
	opts := c.Query().WithContext(ctx)
	opts.WaitTime = 5 * time.Minute
	meta, err := agent.Raw().Query("/v1/kv/"+strings.TrimPrefix(c.prefix, "/"), &changes, opts)
	var status api.StatusError
	if errors.As(err, new(*json.UnmarshalTypeError)) || errors.As(err, &status) && status.Code == http.StatusNotFound || err == nil && changes.Cursor == "" {
		err = errNoChanges
	}
	if err != nil {
		return changes, 0, err
	}
	return changes, meta.LastIndex, nil
}
