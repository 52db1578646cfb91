package automation

import (
	"context"
	"net/http"
	"os"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/watchplan"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// lacksToken reports whether the token file is still empty. ACLs would then silently filter the handler's input.
func (c *watchCommand) lacksToken() bool {
	cfg := c.HTTP.Config()
	if info, err := os.Stat(cfg.TokenFile); cfg.Token != "" || err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return false
	}
	token, err := textfile.ReadToken(cfg.TokenFile)
	return err == nil && token == ""
}

// tokenTransport delays a watch's requests until the token file has been written, and then adds the token. Requests go ahead without
// one while ACLs are disabled. A watch sends one request at a time, and none has a body.
type tokenTransport struct {
	next      http.RoundTripper
	anonymous *api.Client
	path      string
	ui        cli.UI

	token  string
	warned string
}

// RoundTrip implements http.RoundTripper. ACLs can be enabled while a query blocks, so it checks them after the response.
func (t *tokenTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx := r.Context()
	for t.readToken(); t.token == ""; {
		resp, err := t.next.RoundTrip(r)
		if err != nil {
			return nil, err
		}
		if disabled, _ := watchplan.ACLsDisabled(ctx, t.anonymous); disabled { // await reports the error
			return resp, nil
		}
		resp.Body.Close()
		if err := t.await(ctx); err != nil {
			return nil, err
		}
	}
	r = r.Clone(ctx)
	r.Header.Set("X-Consul-Token", t.token)
	return t.next.RoundTrip(r)
}

// readToken reads the file unless the token is known, and returns a message that says why it is still missing.
func (t *tokenTransport) readToken() (waiting string) {
	var err error
	if t.token == "" {
		t.token, err = textfile.ReadToken(t.path)
	}
	if err != nil {
		return "Waiting for a token: " + err.Error()
	}
	return "Waiting for a token in the empty file " + t.path
}

// await waits until there is a token, ACLs are disabled, or the agent is unreachable.
func (t *tokenTransport) await(ctx context.Context) error {
	for waiting := t.readToken(); t.token == ""; waiting = t.readToken() {
		if disabled, err := watchplan.ACLsDisabled(ctx, t.anonymous); disabled || err != nil {
			return err
		}
		if waiting != t.warned {
			t.ui.Warn(waiting)
			t.warned = waiting
		}
		if !wallclock.Pause(ctx, time.Second) {
			return context.Cause(ctx)
		}
	}
	return nil
}
