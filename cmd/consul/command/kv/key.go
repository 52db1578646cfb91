package kv

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// keyCommand is a command whose first operand is a key or a prefix.
type keyCommand struct {
	cli.HTTPCommand
	literal bool
}

func (c *keyCommand) init(ui cli.UI, u cli.Usage) {
	c.HTTPCommand = cli.NewHTTPCommand(ui, u)
	c.ServerFlags()
	c.Flags.BoolVar(&c.literal, "literal", false, "keep leading slashes, for a key that was stored with them")
}

// key returns the key or prefix that the operands name.
func (c *keyCommand) key(operands []string) string {
	if c.literal && len(operands) > 0 {
		return operands[0]
	}
	return cli.KeyOf(operands)
}

// connect returns a client for requests about key. The official client cannot name a key that begins with a slash, so the transport
// puts the key's leading slashes into each KV request.
func (c *keyCommand) connect(cfg *api.Config, key string) (*api.Client, bool) {
	agent, ok := c.Connect(cfg)
	slashes := strings.TrimSuffix(key, strings.TrimLeft(key, "/"))
	if ok && slashes != "" {
		cfg.HttpClient.Transport = &cli.ChangingTransport{Next: cfg.HttpClient.Transport, Change: func(r *http.Request) {
			if before, rest, found := strings.Cut(r.URL.Path, kvPath); found {
				route, name := url.URL{Path: before + kvPath}, slashes+strings.TrimLeft(rest, "/")
				r.URL.Path, r.URL.RawPath = route.Path+name, route.EscapedPath()+url.PathEscape(name)
			}
		}}
	}
	return agent, ok
}

const kvPath = "/v1/kv/"
