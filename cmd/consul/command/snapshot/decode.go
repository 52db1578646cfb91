package snapshot

import (
	"encoding/json"
	"io"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/raft"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/migration"
	"github.com/actor-consul/consul/messages/archive"
	"github.com/actor-consul/consul/messages/wire"
)

// snapshotDecodeCommand prints the records of a snapshot as JSON.
type snapshotDecodeCommand struct {
	cli.Base
	opener *Opener
}

func newSnapshotDecodeCommand(ui cli.UI) cli.Command {
	c := &snapshotDecodeCommand{Base: cli.NewBase(ui, cli.Usage{
		Name:     "snapshot decode",
		Operands: "FILE",
		Summary:  "Print a snapshot's records as JSON",
		About: `
Prints each record in a snapshot as one line of JSON, with its Type and Data.
KV values are in base64. FILE is an archive from "consul snapshot save", - for
standard input, or a server's own state.bin with its meta.json in the same
directory. No agent is required.

The output contains every secret in the snapshot, including the private key of
the service mesh CA, and a secure cluster's agent CA key and gossip keys.`,
		Example: `
$ consul snapshot decode backup.snap
{"Data":{"Version":1,"ID":"2-13-1602222343947","Index":13,...},"Type":"SnapshotHeader"}
{"Data":{"LockIndex":0,"Key":"app/port","Flags":0,"Value":"ODA4MA==",...},"Type":"KVS"}
...`,
	})}
	c.opener = NewOpener(&c.Base)
	return c
}

// Run implements cli.Command.
func (c *snapshotDecodeCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 1, 1)
	if !ok {
		return 1
	}
	if err := c.decode(operands[0]); err != nil {
		return c.Failed("Error decoding snapshot: %s: %s", cli.Printable(operands[0]), err)
	}
	return 0
}

func (c *snapshotDecodeCommand) decode(path string) error {
	f, err := c.opener.open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if strings.EqualFold(filepath.Base(path), archive.StateFile) {
		meta, err := raftMeta(path)
		if err != nil {
			return err
		}
		return c.print(meta, f)
	}
	return unpack(f, c.print)
}

// unpack calls use with the description and the state.bin of an archive, after the whole archive was checked. A pipe can be
// read only once, so the archive is stored meanwhile.
func unpack(archived io.Reader, use func(meta *raft.SnapshotMeta, state io.Reader) error) error {
	var meta *raft.SnapshotMeta
	file, err := spool(archived, func(r io.Reader) (err error) { meta, err = archive.Verify(r, archive.Limits{}); return err })
	if err != nil {
		return err
	}
	defer file.Close()
	state, err := archive.State(file)
	if err != nil {
		return err
	}
	return use(meta, state)
}

// print prints the description of a snapshot and the records of its state.bin.
func (c *snapshotDecodeCommand) print(meta *raft.SnapshotMeta, state io.Reader) error {
	line := func(name string, data any) error {
		text, err := json.Marshal(struct {
			Data any
			Type string
		}{data, name})
		if err == nil {
			c.UI.Output(string(text))
		}
		return err
	}
	if err := line("SnapshotHeader", meta); err != nil {
		return err
	}
	return migration.EachRecord(state, func(t wire.MessageType, record []byte) error {
		data, err := recordData(t, record)
		if err != nil {
			return err
		}
		return line(t.String(), data)
	})
}

// recordValues makes the values for records whose fields are not all text and numbers: some
// have times or bytes.
var recordValues = map[wire.MessageType]func() any{
	wire.RegisterRequestType:       func() any { return new(wire.RegisterRequest) },
	wire.SessionRequestType:        func() any { return new(wire.Session) },
	wire.KVSRequestType:            func() any { return new(wire.DirEntry) },
	wire.PreparedQueryRequestType:  func() any { return new(wire.PreparedQuery) },
	wire.AutopilotRequestType:      func() any { return new(wire.AutopilotConfig) },
	wire.ConnectCARequestType:      func() any { return new(wire.CARoot) },
	wire.ConfigEntryRequestType:    func() any { return new(wire.ConfigEntryRequest) },
	wire.CoordinateBatchUpdateType: func() any { return new(wire.Coordinates) },
}

// recordData decodes a record. A record of a newer Consul may not fit the type that this program
// has for it: it is shown by its own fields then.
func recordData(t wire.MessageType, record []byte) (any, error) {
	if value := recordValues[t]; value != nil {
		v := value()
		if err := wire.Decode(record, migration.MaxRecord, v); err == nil {
			if entry, ok := v.(*wire.ConfigEntryRequest); ok {
				return entry.Entry, nil
			}
			return v, nil
		}
	}
	var v any
	err := wire.Decode(record, migration.MaxRecord, &v)
	return withBytes(v), err
}

// withBytes replaces texts that are not UTF-8 by their bytes, which JSON shows in base64: msgpack
// has one format for both.
func withBytes(value any) any {
	switch v := value.(type) {
	case string:
		if !utf8.ValidString(v) {
			return []byte(v)
		}
	case []any:
		for i := range v {
			v[i] = withBytes(v[i])
		}
	case map[string]any:
		for key := range v {
			v[key] = withBytes(v[key])
		}
	}
	return value
}
