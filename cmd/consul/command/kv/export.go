package kv

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// kvEntry is a key in the JSON of export and import. The format is Consul's.
type kvEntry struct {
	Key   string `json:"key"`
	Flags uint64 `json:"flags"`
	Value []byte `json:"value"` // in base64
}

// kvExportCommand writes keys as JSON.
type kvExportCommand struct{ cli.HTTPCommand }

func newKVExportCommand(ui cli.UI) cli.Command {
	c := &kvExportCommand{cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "kv export",
		Operands: "[PREFIX]",
		Summary:  "Export keys as JSON",
		About: `
Prints all keys with the prefix, with their flags and values, as JSON for
"consul kv import". Without a prefix, all keys are exported. Locks are not
included. The command fails if ACLs hide every key. Without a token, it can
detect that only if there is no prefix.`,
		Example: `
$ consul kv export app/
[
	{
		"key": "app/port",
		"flags": 0,
		"value": "ODA4MA=="
	}
]`,
	})}
	c.ServerFlags()
	return c
}

// Run implements cli.Command.
func (c *kvExportCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 0, 1)
	if !ok {
		return 1
	}
	cfg, prefix := c.HTTP.Config(), cli.KeyOf(operands)
	agent, ok := c.Connect(cfg)
	if !ok {
		return 1
	}
	pairs, meta, err := agent.KV().List(prefix, c.Query())
	hidden := false
	if err == nil && len(pairs) == 0 {
		hidden, err = meta.ResultsFilteredByACLs, noStore(&c.HTTPCommand, meta)
		anonymous := cfg.Token == "" || cfg.Token == wire.ACLTokenAnonymousSecret
		if err == nil && !hidden && anonymous && (prefix == "" || cfg.TokenFile != "") { // a job with a token file expects a token
			hidden, err = c.deniesKeys(agent.KV(), prefix)
		}
	}
	if err != nil {
		return c.RequestFailed("querying Consul agent", err)
	}
	if hidden {
		return c.Failed("Error exporting KV data: ACLs hide every key that may exist. Pass a token with the rule %s, using -token, -token-file or %s.",
			cli.RuleFor("key_prefix", "read", prefix), api.HTTPTokenEnvName)
	}
	entries := make([]kvEntry, len(pairs))
	for i, p := range pairs {
		if strings.ContainsRune(p.Key, utf8.RuneError) { // the agent's JSON has already replaced the bytes
			c.UI.Warn(fmt.Sprintf("Warning: the key %+q is probably not valid UTF-8. JSON replaces such bytes with U+FFFD, so an import "+
				"would create a different key. Use \"consul snapshot save\" for an exact copy.", p.Key))
		}
		entries[i] = kvEntry{Key: p.Key, Flags: p.Flags, Value: append([]byte{}, p.Value...)}
	}
	text, err := json.MarshalIndent(entries, "", "\t")
	if err != nil {
		return c.Failed("Error exporting KV data: %s", err)
	}
	c.UI.Output(string(text))
	return 0
}

// deniesKeys reports whether ACLs deny the read of an arbitrary key. Agents do not tell an anonymous client that a list was filtered,
// and the default policy does not show what the anonymous token or the agent's default token may read.
func (c *kvExportCommand) deniesKeys(kv *api.KV, prefix string) (bool, error) {
	_, _, err := kv.Get(prefix+"-kv-export-probe", c.Query())
	if status, ok := errors.AsType[api.StatusError](err); ok && status.Code == http.StatusForbidden {
		return true, nil
	}
	return false, err
}
