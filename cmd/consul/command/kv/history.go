package kv

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// kvHistoryCommand lists the recent changes to a key.
type kvHistoryCommand struct {
	keyCommand
	values bool
}

func newKVHistoryCommand(ui cli.UI) cli.Command {
	c := &kvHistoryCommand{}
	c.init(ui, cli.Usage{
		Name:     "kv history",
		Operands: "KEY",
		Summary:  "Show when and by whom a key was changed",
		About: `
Lists a key's recent changes, latest first, also after it was deleted. The
author is the token that made the change; seeing it requires acl:read.

The servers keep the last 10 changes in memory, and can lose them in a restart.
The exit status is 1 if the key does not exist and has no recorded changes.`,
		Example: `
$ consul kv history app/port
Time                  Change   Index  Size  Author
2026-03-02T09:14:07Z  changed  58     4     deploy (0b7c1f0e-5d52-4c1e-9f0a-3a1d6c2e8b44)
2026-03-01T16:40:31Z  created  21     4     alice (7e3a9c55-1b0d-4f6a-8c27-d94e0f5b6a13)`,
	})
	c.FormatFlag()
	c.Flags.BoolVar(&c.values, "values", false, "also show the values; requires key:write, and a prefix of the key in limits.kv_history_prefixes")
	return c
}

// Run implements cli.Command.
func (c *kvHistoryCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 1, 1)
	if !ok {
		return 1
	}
	key := c.key(operands)
	if key == "" {
		return c.Failed("Error! Missing KEY argument")
	}
	cfg := c.HTTP.Config()
	agent, ok := c.Connect(cfg)
	if !ok {
		return 1
	}
	const path = "/v1/kv-history"
	parameters := url.Values{"key": {key}}
	if c.values {
		parameters.Set("values", "")
	}
	cfg.HttpClient.Transport = cli.WithParameters(cfg.HttpClient.Transport, path, parameters)
	var versions []wire.KeyVersion
	_, err := agent.Raw().Query(path, &versions, c.Query())
	switch status, _ := errors.AsType[api.StatusError](err); {
	case status.Code == http.StatusNotFound || wire.IsUnknownMethod(err):
		return c.Failed("Error! The agent or a server keeps no key history; HashiCorp Consul does not have this feature")
	case err != nil:
		return c.RequestFailed("reading the key's history", err)
	case len(versions) == 0:
		return c.Failed("Error! No key exists at: %s, and the server has no record of a change to it", oneLine(key))
	}
	c.Show(versions, c.table(versions))
	return 0
}

// table formats one version on each line. Values are quoted, because they can have several lines or be binary.
func (c *kvHistoryCommand) table(versions []wire.KeyVersion) string {
	rows := [][]string{{"Time", "Change", "Index", "Size", "Author", "Value"}}
	for _, v := range versions {
		when, change, size, author, value := v.Time.UTC().Format(time.RFC3339), "changed", fmt.Sprint(v.Size), "-", fmt.Sprintf("%q", v.Value)
		switch {
		case v.Deleted:
			change, size, value = "deleted", "-", "-"
		case v.Created:
			change = "created"
		case v.Time.IsZero():
			when, change = "-", "oldest known"
		}
		if a := v.Author; a != nil && a.Description != "" {
			author = a.Description + " (" + a.AccessorID + ")"
		} else if a != nil {
			author = a.AccessorID
		}
		rows = append(rows, []string{when, change, fmt.Sprint(v.Index), size, cli.Printable(author), value})
	}
	for i := 0; i < len(rows) && !c.values; i++ {
		rows[i] = rows[i][:len(rows[i])-1]
	}
	return cli.Align(rows)
}
