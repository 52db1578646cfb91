package kv

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// kvPutCommand sets a key.
type kvPutCommand struct {
	keyCommand
	base64, cas, acquire, release bool
	keyFlags, modifyIndex         uint64
	session                       string
}

func newKVPutCommand(ui cli.UI) cli.Command {
	c := &kvPutCommand{}
	c.init(ui, cli.Usage{
		Name:     "kv put",
		Operands: "KEY [DATA]",
		Summary:  "Write a key",
		About: `
Sets a key to DATA: the text itself, @FILE, or - for standard input. Without
DATA, the value is empty.

With -cas, the write succeeds only if the key has not changed since
-modify-index, which "kv get -detailed" shows; 0 means that the key must not
exist. -acquire and -release lock and unlock the key for a session. These three
flags cannot be combined.

Flags must come before KEY. If DATA looks like a flag, put -- before KEY.`,
		Example: `
$ consul kv put app/port 8080
Success! Data written to: app/port

$ consul kv put app/config @config.json

$ consul kv put -cas -modify-index=844 app/port 8081`,
	})
	c.FlagsFirst = true // data may begin with a dash
	c.Flags.BoolVar(&c.acquire, "acquire", false, "lock the key for -session")
	c.Flags.BoolVar(&c.base64, "base64", false, "decode DATA from base64")
	c.Flags.BoolVar(&c.cas, "cas", false, "check-and-set: write only if the key's ModifyIndex equals -modify-index")
	c.Flags.Uint64Var(&c.keyFlags, "flags", 0, "`NUMBER` to store with the key, for the application's own use")
	c.Flags.Uint64Var(&c.modifyIndex, "modify-index", 0, "expected ModifyIndex `N`, for -cas; 0 for a new key")
	c.Flags.BoolVar(&c.release, "release", false, "release the lock that -session holds on the key")
	c.Flags.StringVar(&c.session, "session", "", "session `ID`, for -acquire and -release")
	return c
}

// Run implements cli.Command.
func (c *kvPutCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 1, 2)
	if !ok {
		return 1
	}
	if len(operands) == 2 && !slices.Contains(args, "--") {
		if name, isFlag := c.flagIn(operands[1]); isFlag {
			return c.UsageError(fmt.Errorf("-%s follows KEY, so nothing was written; put flags before KEY, or put -- before KEY if this is the value", name))
		}
	}
	if err := c.checkFlags(); err != nil {
		return c.UsageError(err)
	}
	pair, err := c.pair(operands)
	if err != nil {
		return c.Failed("Error! %s", err)
	}
	agent, ok := c.connect(c.HTTP.Config(), pair.Key)
	if !ok {
		return 1
	}
	done, message, err := c.write(agent.KV(), pair)
	switch {
	case err != nil && c.cas:
		return c.Failed("Error! Did not write to %s: %s", pair.Key, c.HTTP.Explain(err))
	case err != nil:
		return c.Failed("Error! Failed writing data: %s", c.HTTP.Explain(err))
	case !done:
		return c.Failed("Error! %s", message)
	}
	c.UI.Output("Success! " + message)
	return 0
}

// flagIn returns the name of the flag that data looks like. It omits the flag's value, which may be a token.
func (c *kvPutCommand) flagIn(data string) (name string, isFlag bool) {
	name, _, _ = strings.Cut(strings.TrimLeft(data, "-"), "=")
	return name, cli.IsHelp(data) || strings.HasPrefix(data, "-") && c.Flags.Lookup(name) != nil
}

// checkFlags returns an error if the write would ignore a flag.
func (c *kvPutCommand) checkFlags() error {
	switch {
	case c.cas && (c.acquire || c.release) || c.acquire && c.release:
		return errors.New("takes only one of -cas, -acquire and -release; to combine them, use a transaction (/v1/txn)")
	case c.session != "" && !c.acquire && !c.release:
		return errors.New("-session needs -acquire or -release; without them, the write would neither take nor check the lock")
	default:
		return cli.CheckModifyIndex(c.Flags, c.cas, c.modifyIndex)
	}
}

// pair returns the key with its new value, or an error in the command line.
func (c *kvPutCommand) pair(operands []string) (*api.KVPair, error) {
	pair := &api.KVPair{Key: c.key(operands), Flags: c.keyFlags, ModifyIndex: c.modifyIndex, Session: c.session}
	switch {
	case pair.Key == "":
		return nil, errors.New("Missing KEY argument")
	case (c.acquire || c.release) && c.session == "":
		return nil, errors.New("Missing -session (required with -acquire and -release)")
	case len(operands) == 1:
		return pair, nil
	}
	if !c.base64 {
		var err error
		pair.Value, err = cli.ReadOperand(operands[1])
		return pair, err
	}
	text, err := cli.ReadText(operands[1])
	if err != nil {
		return nil, err
	}
	if pair.Value, err = base64.StdEncoding.DecodeString(string(text)); err != nil {
		return nil, fmt.Errorf("Cannot base 64 decode data: %w", err)
	}
	return pair, nil
}

// write sets the key. It returns whether the servers accepted the change, and a message
// about the outcome.
func (c *kvPutCommand) write(kv *api.KV, pair *api.KVPair) (done bool, message string, err error) {
	sent := *pair
	sent.Key = strings.TrimLeft(pair.Key, "/") // the client rejects leading slashes; the transport restores them
	switch {
	case c.cas:
		done, _, err = kv.CAS(&sent, nil)
		message = fmt.Sprintf("Did not write to %s: CAS failed", pair.Key)
		if c.modifyIndex == 0 {
			message = fmt.Sprintf("Did not write to %s: CAS performed with index=0 and key already exists.", pair.Key)
		}
	case c.acquire:
		done, _, err = kv.Acquire(&sent, nil)
		if message = "Did not acquire lock"; done {
			return done, "Lock acquired on: " + pair.Key, nil
		}
	case c.release:
		done, _, err = kv.Release(&sent, nil)
		if message = "Did not release lock"; done {
			return done, "Lock released on: " + pair.Key, nil
		}
	default:
		_, err = kv.Put(&sent, nil)
		done = err == nil
	}
	if done {
		message = "Data written to: " + pair.Key
	}
	return done, message, err
}
