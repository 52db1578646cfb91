package kv

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/cmd/consul/cli"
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
empty object becomes an empty key that ends in a slash.

Input that could not be stored as written is rejected, such as a repeated name
or a YAML tag. Quote a YAML value that begins with !, &, # or {.

Up to 128 keys and about 350 KiB are written in one transaction: all or none.
A larger import needs several. If one fails, the "Imported:" lines list the
keys that were written.`,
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
	pairs, err := Parse(data, c.prefix)
	if err != nil {
		return c.Failed("Cannot unmarshal data: %s", cli.PrintableLines(err.Error()))
	}
	written, failure := c.write(agent, pairs)
	if failure == nil {
		return 0
	}
	c.Failed("Error! Failed writing data for key %s: %s", cli.Printable(failure.key), c.HTTP.Explain(failure.reason))
	for _, pair := range failure.uncertain {
		c.UI.Error("Possibly imported: " + cli.Printable(pair.Key))
	}
	if written+len(failure.uncertain) == 0 {
		return c.Failed("Nothing was imported.")
	}
	return c.Failed("The import is incomplete: %d of %d keys are known to be written. Run it again when the error is fixed.", written, len(pairs))
}

// MaxImport limits the input, all of which is held in memory.
const MaxImport = 1 << 30

func readImport(operand string) ([]byte, error) {
	data, err := cli.ReadOperandUpTo(operand, MaxImport)
	if err != nil {
		return nil, err
	}
	return textfile.Decode(data)
}

// Parse returns the keys of an import, below a prefix.
func Parse(text []byte, prefix string) ([]*api.KVPair, error) {
	pairs, err := parseImport(text)
	for _, pair := range pairs {
		pair.Key = withPrefix(prefix, pair.Key)
	}
	return pairs, err
}

// parseImport returns the keys of "consul kv export", whose JSON is a list, or those of plain JSON or YAML.
func parseImport(data []byte) ([]*api.KVPair, error) {
	if bytes.ContainsRune(data, 0) {
		return nil, errors.New("the text contains a NUL byte; save the file as UTF-8")
	}
	if line, found := jsonComment(data); found {
		return nil, fmt.Errorf("line %d: JSON does not allow comments; remove the comment, or use YAML with # comments", line)
	}
	if err := checkJSON(data); err != nil {
		return nil, err
	}
	if !bytes.HasPrefix(bytes.TrimSpace(data), []byte("[")) {
		return parseTree(data)
	}
	return parseExport(data)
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

// withPrefix puts a key below a prefix, which may or may not end in a slash.
func withPrefix(prefix, key string) string {
	if prefix == "" {
		return key
	}
	return strings.Trim(prefix, "/") + "/" + key
}
