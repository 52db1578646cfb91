package kv

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/lib/identity"
	"github.com/actor-consul/consul/messages/lib/textfile"
)

// kvImportCommand sets keys from JSON or YAML.
type kvImportCommand struct {
	cli.HTTPCommand
	prefix string
}

func newKVImportCommand(ui cli.UI) cli.Command {
	c := &kvImportCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "kv import",
		Operands: "DATA",
		Summary:  "Import keys from JSON or YAML",
		About: `
Imports the output of "consul kv export", or plain JSON or YAML. DATA is the
text itself, @FILE, or - for standard input. All input is parsed before the
first key is written. Existing keys that are not in DATA are left unchanged.

In plain JSON or YAML, nested object names form the key: {"app": {"port": 80}}
sets app/port to 80. Strings are stored without quotes, numbers and booleans
as written, null as an empty value, and a list as a single JSON value. An
empty object becomes an empty key that ends in a slash.`,
		Example: `
$ consul kv import @app.json
Imported: app/port

$ consul kv import -prefix=shop/ @config.yaml
Imported: shop/port

$ consul kv export app/ | consul kv import -http-addr=10.0.0.9:8500 -`,
	})}
	c.ServerFlags()
	c.Flags.StringVar(&c.prefix, "prefix", "", "import the keys under `PREFIX`")
	return c
}

// Run implements cli.Command.
func (c *kvImportCommand) Run(args []string) int {
	agent, operands, ok := c.ParseAndConnect(args, 1, 1)
	if !ok {
		return 1
	}
	data, err := readImport(operands[0])
	if err != nil {
		return c.Failed("Error! %s", err)
	}
	pairs, err := parseImport(data)
	if err != nil {
		return c.Failed("Cannot unmarshal data: %s", cli.PrintableLines(err.Error()))
	}
	if err := jsonError(data); err != nil {
		c.UI.Warn("WARNING: the data is not valid JSON (" + cli.Printable(err.Error()) + "), so it is read as YAML; check the imported values")
	}
	for _, pair := range pairs {
		pair.Key = withPrefix(c.prefix, pair.Key)
	}
	if err := c.write(agent, pairs); err != nil {
		return c.Failed("Error! Failed writing data for key %s: %s", cli.Printable(err.key), c.HTTP.Explain(err.reason))
	}
	return 0
}

// maxImport limits the input, all of which is held in memory.
const maxImport = 1 << 30

func readImport(operand string) ([]byte, error) {
	data, err := cli.ReadOperandUpTo(operand, maxImport)
	if err != nil {
		return nil, err
	}
	return textfile.Decode(data)
}

// parseImport returns the keys of "consul kv export", whose JSON is a list, or those of plain JSON or YAML.
func parseImport(data []byte) ([]*api.KVPair, error) {
	if line, found := jsonComment(data); found {
		return nil, fmt.Errorf("line %d: JSON does not allow comments; remove the comment, or use YAML with # comments", line)
	}
	if !bytes.HasPrefix(bytes.TrimSpace(data), []byte("[")) {
		return parseTree(data)
	}
	var entries []struct {
		kvEntry
		Namespace, Partition string // from Consul Enterprise
	}
	if err := json.Unmarshal(data, &entries); err != nil {
		return nil, fmt.Errorf(`a list must be the output of "consul kv export": objects with key, flags and value (%w)`, err)
	}
	pairs := make([]*api.KVPair, len(entries))
	for i, e := range entries {
		if e.Key == "" {
			return nil, fmt.Errorf("entry %d has no key", i+1)
		}
		if err := identity.CheckTenancy(e.Namespace, e.Partition); err != nil {
			return nil, fmt.Errorf("entry %d: %w", i+1, err)
		}
		pairs[i] = &api.KVPair{Key: e.Key, Flags: e.Flags, Value: e.Value}
	}
	return pairs, nil
}

// jsonComment returns the line of a // or /* comment in data that is valid JSON up to there. The YAML parser would make the
// comment part of a key or value.
func jsonComment(data []byte) (line int, found bool) {
	syntax, isSyntax := errors.AsType[*json.SyntaxError](json.Unmarshal(data, new(json.RawMessage)))
	if !isSyntax || syntax.Offset == 0 {
		return 0, false
	}
	valid, rest := data[:syntax.Offset-1], data[syntax.Offset-1:]
	found = bytes.HasPrefix(rest, []byte("//")) || bytes.HasPrefix(rest, []byte("/*"))
	return 1 + bytes.Count(valid, []byte("\n")), found
}

// keyError says why a key was not written.
type keyError struct {
	key    string
	reason error
}

// write sets the keys. The largest value comes first: if the agent refuses it for its size, nothing was written.
func (c *kvImportCommand) write(agent *api.Client, pairs []*api.KVPair) *keyError {
	if len(pairs) == 0 {
		return nil
	}
	largest := slices.MaxFunc(pairs, func(a, b *api.KVPair) int { return cmp.Compare(len(a.Value), len(b.Value)) })
	if err := putOne(agent, largest); err != nil {
		return err
	}
	for batch := range importBatches(pairs) {
		if err := putBatch(agent, batch); err != nil {
			return err
		}
		for _, pair := range batch {
			c.UI.Output("Imported: " + cli.Printable(pair.Key))
		}
	}
	return nil
}

// The limits of a transaction of an import. Agents accept 128 operations and 512 KiB, in which values take a third more.
const (
	importBatchKeys  = 100
	importBatchBytes = 128 << 10
)

// importBatches yields the keys in their order, as many at once as fit into a transaction.
func importBatches(pairs []*api.KVPair) iter.Seq[[]*api.KVPair] {
	return func(yield func([]*api.KVPair) bool) {
		for begin := 0; begin < len(pairs); {
			end, size := begin, 0
			for end < len(pairs) && end-begin < importBatchKeys {
				size += len(pairs[end].Key) + len(pairs[end].Value)
				if end > begin && size > importBatchBytes {
					break
				}
				end++
			}
			if !yield(pairs[begin:end]) {
				return
			}
			begin = end
		}
	}
}

// putBatch sets keys in one transaction.
func putBatch(agent *api.Client, pairs []*api.KVPair) *keyError {
	if len(pairs) == 1 {
		return putOne(agent, pairs[0])
	}
	ops := make(api.TxnOps, len(pairs))
	for i, pair := range pairs {
		ops[i] = &api.TxnOp{KV: &api.KVTxnOp{Verb: api.KVSet, Key: pair.Key, Flags: pair.Flags, Value: pair.Value}}
	}
	ok, reply, _, err := agent.Txn().Txn(ops, nil)
	switch {
	case err != nil:
		return &keyError{pairs[0].Key, err}
	case !ok && len(reply.Errors) > 0:
		refused := reply.Errors[0]
		return &keyError{pairs[refused.OpIndex].Key, errors.New(refused.What)}
	}
	return nil
}

func putOne(agent *api.Client, pair *api.KVPair) *keyError {
	if _, err := agent.KV().Put(pair, nil); err != nil {
		return &keyError{pair.Key, err}
	}
	return nil
}

// withPrefix puts a key below a prefix, which may or may not end in a slash.
func withPrefix(prefix, key string) string {
	if prefix == "" {
		return key
	}
	return strings.Trim(prefix, "/") + "/" + key
}
