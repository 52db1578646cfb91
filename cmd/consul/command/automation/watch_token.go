package automation

import (
	"errors"
	"net/http"
	"os"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/watchplan"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// lacksToken reports whether the token file is still empty. ACLs would then silently filter the handler's input.
func (c *watchCommand) lacksToken() bool {
	cfg := c.HTTP.Config()
	if info, err := os.Stat(cfg.TokenFile); cfg.Token != "" || err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return false
	}
	_, err := watchplan.ReadToken(cfg.TokenFile)
	return errors.Is(err, watchplan.ErrEmpty)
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
	disabled := func() (bool, error) { return watchplan.ACLsDisabled(ctx, t.anonymous) }
	if t.token == "" {
		t.token, _ = watchplan.ReadToken(t.path) // AwaitToken reports the error
	}
	for t.token == "" {
		resp, err := t.next.RoundTrip(r)
		if err != nil {
			return nil, err
		}
		if off, _ := disabled(); off { // AwaitToken reports the error
			return resp, nil
		}
		resp.Body.Close()
		if t.token, err = watchplan.AwaitToken(ctx, t.path, disabled, t.warn); err != nil {
			return nil, err
		}
	}
	r = r.Clone(ctx)
	r.Header.Set("X-Consul-Token", t.token)
	return t.next.RoundTrip(r)
}

// warn prints why the watch is waiting, unless it has just printed that.
func (t *tokenTransport) warn(reason error) {
	waiting := "Waiting for a token: " + reason.Error()
	if errors.Is(reason, watchplan.ErrEmpty) {
		waiting = "Waiting for a token in the empty file " + t.path
	}
	if waiting != t.warned {
		t.ui.Warn(waiting)
		t.warned = waiting
	}
}
