package kv

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/kvexport"
	"github.com/actor-consul/consul/messages/wire"
)

// kvExportCommand writes keys as JSON.
type kvExportCommand struct {
	keyCommand
	allowPartial bool
}

func newKVExportCommand(ui cli.UI) cli.Command {
	c := &kvExportCommand{}
	c.init(ui, cli.Usage{
		Name:     "kv export",
		Operands: "[PREFIX]",
		Summary:  "Export keys as JSON",
		About: `
Prints all keys with the prefix, with their flags and values, as JSON for
"consul kv import". Without a prefix, all keys are exported. Locks are not
included.

The command fails if ACLs hide any of the keys, or if a key's name is not valid
UTF-8. Agents do not tell an anonymous client whether keys are hidden, so
without a token it fails unless the rules allow every key with the prefix.`,
		Example: `
$ consul kv export app/
[
	{
		"key": "app/port",
		"flags": 0,
		"value": "ODA4MA=="
	}
]`,
	})
	c.JSONOnlyFlag()
	c.Flags.BoolVar(&c.allowPartial, "allow-partial", false, "omit the keys that cannot be exported, and fail only if ACLs hide all of them")
	return c
}

// Run implements cli.Command.
func (c *kvExportCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 0, 1)
	if !ok {
		return 1
	}
	cfg, prefix := c.HTTP.Config(), c.key(operands)
	agent, ok := c.connect(cfg, prefix)
	if !ok {
		return 1
	}
	cfg.HttpClient.Transport = cli.WithParameters(cfg.HttpClient.Transport, explainPath, url.Values{"resource": {"key"}, "access": {"read-prefix"}, "name": {prefix}})
	pairs, meta, err := agent.KV().List(prefix, c.Query())
	if err == nil && len(pairs) == 0 {
		err = noStore(&c.HTTPCommand, meta)
	}
	if err != nil {
		return c.RequestFailed("querying Consul agent", err)
	}
	if !c.allowPartial || len(pairs) == 0 {
		hidden := meta.ResultsFilteredByACLs
		if !hidden && (cfg.Token == "" || cfg.Token == wire.ACLTokenAnonymousSecret) {
			if hidden, err = c.mayHideSilently(agent, prefix); err != nil {
				return c.RequestFailed("checking that the export is complete", err)
			}
		}
		if hidden {
			return c.failedForACLs(prefix, len(pairs))
		}
	}
	entries := make([]kvexport.Entry, 0, len(pairs))
	for _, p := range pairs {
		switch {
		case !IsGarbled(agent, p, c.Query()):
			entries = append(entries, kvexport.Entry{Key: p.Key, Flags: p.Flags, Value: append([]byte{}, p.Value...)})
		case c.allowPartial:
			c.UI.Warn(fmt.Sprintf("Omitted the key %+q, which is not valid UTF-8.", p.Key))
		default:
			return c.Failed("Error exporting KV data: the key %+q is not valid UTF-8, so JSON cannot hold it. "+
				"Use \"consul snapshot save\" for an exact copy, or -allow-partial to omit the key.", p.Key)
		}
	}
	text, err := json.MarshalIndent(entries, "", "\t")
	if err != nil {
		return c.Failed("Error exporting KV data: %s", err)
	}
	c.UI.Output(string(text))
	return 0
}

func (c *kvExportCommand) failedForACLs(prefix string, readable int) int {
	remedy := fmt.Sprintf("Pass a token with the rule %s and no narrower deny rule, using -token, -token-file or %s.", cli.RuleFor("key_prefix", "read", prefix), api.HTTPTokenEnvName)
	if readable > 0 {
		remedy += " To export only the readable keys, use -allow-partial."
	}
	return c.Failed("Error exporting KV data: ACLs hide keys that may exist. %s", remedy)
}

// IsGarbled reports whether the agent's JSON has replaced invalid bytes in a key with U+FFFD. A key can also contain that character.
func IsGarbled(agent *api.Client, p *api.KVPair, q *api.QueryOptions) bool {
	if !strings.ContainsRune(p.Key, utf8.RuneError) {
		return false
	}
	check := &api.KVTxnOp{Verb: api.KVCheckIndex, Key: p.Key, Index: p.ModifyIndex}
	exists, _, _, _ := agent.Txn().Txn(api.TxnOps{{KV: check}}, q)
	return !exists
}

// mayHideSilently reports whether a list that was requested without a token may lack keys. Agents tell only clients that have a token,
// which can be the agent's default token.
func (c *kvExportCommand) mayHideSilently(agent *api.Client, prefix string) (bool, error) {
	if all, err := c.mayReadAll(agent, prefix); all || err != nil {
		return false, err
	}
	token, _, err := agent.ACL().TokenReadSelf(c.Query())
	return err != nil || token.AccessorID == wire.ACLTokenAnonymousID, nil
}

const explainPath = "/v1/acl/explain"

// mayReadAll reports whether ACLs allow reading every key with the prefix. Consul's agents cannot tell, so one arbitrary key decides there.
func (c *kvExportCommand) mayReadAll(agent *api.Client, prefix string) (bool, error) {
	var verdict wire.ACLExplanation
	if _, err := agent.Raw().Query(explainPath, &verdict, c.Query()); err == nil {
		return verdict.Allowed, nil
	}
	_, _, err := agent.KV().Get(prefix+"-kv-export-probe", c.Query())
	if status, ok := errors.AsType[api.StatusError](err); ok && status.Code == http.StatusForbidden {
		return false, nil
	}
	return err == nil, err
}
