package kv

import (
	"errors"
	"fmt"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// kvDeleteCommand deletes keys.
type kvDeleteCommand struct {
	cli.HTTPCommand
	cas, recurse bool
	modifyIndex  uint64
}

func newKVDeleteCommand(ui cli.UI) cli.Command {
	c := &kvDeleteCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "kv delete",
		Operands: "[KEY_OR_PREFIX]",
		Summary:  "Delete a key or a prefix",
		About: `
Deletes a key or, with -recurse, all keys with a prefix. Deleting a key that
does not exist is not an error. An empty prefix requires -recurse, and deletes
all keys.

The key history keeps a deleted value only if the servers list a prefix of its
key, as in limits { kv_history_prefixes = ["app/"] }.`,
		Example: `
$ consul kv delete app/port
Success! Deleted key: app/port

$ consul kv delete -recurse app/
Success! Deleted keys with prefix: app/`,
	})}
	c.ServerFlags()
	c.Flags.BoolVar(&c.cas, "cas", false, "check-and-set: delete only if the key's ModifyIndex equals -modify-index")
	c.Flags.Uint64Var(&c.modifyIndex, "modify-index", 0, "expected ModifyIndex `N`, for -cas")
	c.Flags.BoolVar(&c.recurse, "recurse", false, "delete all keys with the prefix")
	return c
}

// Run implements cli.Command.
func (c *kvDeleteCommand) Run(args []string) int {
	agent, operands, ok := c.ParseAndConnect(args, 0, 1)
	if !ok {
		return 1
	}
	key := cli.KeyOf(operands)
	if err := c.checkFlags(key); err != nil {
		return c.UsageError(err)
	}
	if c.recurse {
		if _, err := agent.KV().DeleteTree(key, nil); err != nil {
			return c.Failed("Error! Did not delete prefix %s: %s", key, c.HTTP.Explain(err))
		}
		c.UI.Output("Success! Deleted keys with prefix: " + key)
		return 0
	}
	if err := c.remove(agent.KV(), key); err != nil {
		return c.Failed("Error! Did not delete key %s: %s", key, c.HTTP.Explain(err))
	}
	c.UI.Output("Success! Deleted key: " + key)
	return 0
}

// checkFlags returns an error if the flags contradict each other or the key.
func (c *kvDeleteCommand) checkFlags(key string) error {
	switch {
	case key == "" && !c.recurse:
		return errors.New("Missing KEY argument; to delete all keys, use -recurse")
	case c.cas && c.recurse:
		return errors.New("Cannot specify both -cas and -recurse!")
	case c.cas && c.modifyIndex == 0:
		return errors.New("Cannot delete a key that does not exist. Provide a -modify-index greater than 0.")
	case !c.cas && c.modifyIndex != 0:
		return errors.New("Cannot specify -modify-index without -cas!")
	default:
		return nil
	}
}

func (c *kvDeleteCommand) remove(kv *api.KV, key string) error {
	if !c.cas {
		_, err := kv.Delete(key, nil)
		return err
	}
	done, _, err := kv.DeleteCAS(&api.KVPair{Key: key, ModifyIndex: c.modifyIndex}, nil)
	if err == nil && !done {
		err = fmt.Errorf("CAS failed")
	}
	return err
}
