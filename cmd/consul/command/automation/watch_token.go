package automation

import (
	"context"
	"net/http"
	"os"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/lib/textfile"
	"github.com/actor-consul/consul/messages/lib/wallclock"
	"github.com/actor-consul/consul/messages/watchplan"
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

	token        string
	aclsDisabled bool
	warned       string
}

// RoundTrip implements http.RoundTripper. ACLs can be enabled while a query blocks, so it checks them again after the response.
func (t *tokenTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx := r.Context()
	for {
		if err := t.await(ctx); err != nil {
			return nil, err
		}
		if t.token != "" {
			r = r.Clone(ctx)
			r.Header.Set("X-Consul-Token", t.token)
			return t.next.RoundTrip(r)
		}
		resp, err := t.next.RoundTrip(r)
		if t.aclsDisabled = err == nil && watchplan.ACLsDisabled(ctx, t.anonymous); t.aclsDisabled || err != nil {
			return resp, err
		}
		resp.Body.Close()
	}
}

// await waits until there is a token, or ACLs are known to be disabled.
func (t *tokenTransport) await(ctx context.Context) error {
	for t.token == "" {
		var err error
		if t.token, err = textfile.ReadToken(t.path); t.token != "" || t.aclsDisabled || watchplan.LacksACLs(ctx, t.anonymous) {
			break
		}
		text := "Waiting for a token in the empty file " + t.path
		if err != nil {
			text = "Waiting for a token: " + err.Error()
		}
		if text != t.warned {
			t.ui.Warn(text)
			t.warned = text
		}
		if !wallclock.Pause(ctx, time.Second) {
			return context.Cause(ctx)
		}
	}
	return nil
}
