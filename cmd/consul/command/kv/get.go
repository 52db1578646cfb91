package kv

import (
	"encoding/base64"
	"fmt"
	"strings"
	"unicode"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// kvGetCommand shows keys and their values.
type kvGetCommand struct {
	keyCommand
	base64, detailed, keys, recurse bool
	separator                       string
}

func newKVGetCommand(ui cli.UI) cli.Command {
	c := &kvGetCommand{}
	c.init(ui, cli.Usage{
		Name:     "kv get",
		Operands: "[KEY_OR_PREFIX]",
		Summary:  "Read a key, or list keys",
		About: `
Prints a key's value, followed by a newline. With -recurse, it prints all keys
with the prefix and their values. With -keys, it lists the next level of keys
under the prefix, or all of them if -recurse is also set.

The exit status is 1 if the key does not exist. A prefix without keys prints
nothing. Control characters in a key are escaped, as in \n. With -format=json,
values are in base64, as in the HTTP API.`,
		Example: `
$ consul kv get app/port
8080

$ consul kv get -recurse app/
app/name:shop
app/port:8080

$ consul kv get -keys app
app/`,
	})
	c.FormatFlag("base64", "detailed")
	c.Flags.BoolVar(&c.base64, "base64", false, "print values in base64, which is safe for binary data")
	c.Flags.BoolVar(&c.detailed, "detailed", false, "also show each key's indexes, flags and lock session")
	c.Flags.BoolVar(&c.keys, "keys", false, "list keys without their values")
	c.Flags.BoolVar(&c.recurse, "recurse", false, "include all keys with the prefix")
	c.Flags.StringVar(&c.separator, "separator", "/", "with -keys, list keys only up to the next `SEPARATOR`")
	return c
}

// Run implements cli.Command.
func (c *kvGetCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 0, 1)
	if !ok {
		return 1
	}
	key := c.key(operands)
	agent, ok := c.connect(c.HTTP.Config(), key)
	if !ok {
		return 1
	}
	switch {
	case c.recurse && c.keys && c.WantsJSON():
		return c.listKeys(agent.KV(), key, "")
	case c.recurse:
		return c.list(agent.KV(), key)
	case c.keys:
		return c.listKeys(agent.KV(), key, c.separator)
	case key == "":
		return c.Failed("Error! Missing KEY argument")
	default:
		return c.get(agent.KV(), key)
	}
}

func (c *kvGetCommand) get(kv *api.KV, key string) int {
	pair, meta, err := kv.Get(key, c.Query())
	if err == nil && pair == nil {
		err = noStore(&c.HTTPCommand, meta)
	}
	switch {
	case err != nil:
		return c.RequestFailed("querying Consul agent", err)
	case pair == nil:
		return c.Failed("Error! No key exists at: %s", key)
	case c.ShowJSON(pair):
	case c.detailed:
		c.UI.Output(c.details(pair))
	default:
		c.UI.Output(c.value(pair))
	}
	return 0
}

func (c *kvGetCommand) listKeys(kv *api.KV, prefix, separator string) int {
	keys, meta, err := kv.Keys(prefix, separator, c.Query())
	if err == nil && len(keys) == 0 {
		err = noStore(&c.HTTPCommand, meta)
	}
	if err != nil {
		return c.RequestFailed("querying Consul agent", err)
	}
	if !c.ShowJSON(keys) {
		printEach(c.UI, keys, func(_ int, key string) string { return oneLine(key) })
	}
	return 0
}

func (c *kvGetCommand) list(kv *api.KV, prefix string) int {
	pairs, meta, err := kv.List(prefix, c.Query())
	if err == nil && len(pairs) == 0 {
		err = noStore(&c.HTTPCommand, meta)
	}
	if err != nil {
		return c.RequestFailed("querying Consul agent", err)
	}
	if c.ShowJSON(pairs) {
		return 0
	}
	printEach(c.UI, pairs, func(i int, pair *api.KVPair) string {
		switch {
		case c.detailed && i > 0:
			return "\n" + c.details(pair)
		case c.detailed:
			return c.details(pair)
		case c.keys:
			return oneLine(pair.Key)
		default:
			return oneLine(pair.Key) + ":" + c.value(pair)
		}
	})
	return 0
}

// printEach prints a line for each item. It collects up to about 64 KiB of lines for each write.
func printEach[T any](ui cli.UI, items []T, line func(int, T) string) {
	var text []byte
	for i, item := range items {
		if text = append(text, line(i, item)...); len(text) < 64<<10 && i < len(items)-1 {
			text = append(text, '\n')
			continue
		}
		ui.Output(string(text))
		text = text[:0]
	}
}

// oneLine escapes a key that contains a line break or another control character, which a script would take for several keys
// and a terminal for a command. Any other key keeps its exact bytes.
func oneLine(key string) string {
	if strings.ContainsFunc(key, func(r rune) bool { return r != '\t' && unicode.IsControl(r) }) {
		return cli.Printable(key)
	}
	return key
}

// value returns the value as it is printed. Without -base64 it is unchanged, even if it is
// binary: it may be a file that the user redirects to disk.
func (c *kvGetCommand) value(pair *api.KVPair) string {
	if c.base64 {
		return base64.StdEncoding.EncodeToString(pair.Value)
	}
	return string(pair.Value)
}

// details formats all fields of a key, one a line.
func (c *kvGetCommand) details(pair *api.KVPair) string {
	session := pair.Session
	if session == "" {
		session = "-"
	}
	rows := [][]string{
		{"CreateIndex", fmt.Sprint(pair.CreateIndex)},
		{"Flags", fmt.Sprint(pair.Flags)},
		{"Key", oneLine(pair.Key)},
		{"LockIndex", fmt.Sprint(pair.LockIndex)},
		{"ModifyIndex", fmt.Sprint(pair.ModifyIndex)},
		{"Session", session},
	}
	if !c.keys {
		rows = append(rows, []string{"Value", c.value(pair)})
	}
	return cli.AlignWith(cli.WideGap, rows)
}
