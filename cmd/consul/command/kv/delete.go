package kv

import (
	"errors"
	"fmt"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// kvDeleteCommand deletes keys.
type kvDeleteCommand struct {
	keyCommand
	all, cas, recurse bool
	modifyIndex       uint64
}

func newKVDeleteCommand(ui cli.UI) cli.Command {
	c := &kvDeleteCommand{}
	c.init(ui, cli.Usage{
		Name:     "kv delete",
		Operands: "[KEY_OR_PREFIX]",
		Summary:  "Delete a key or a prefix",
		About: `
Deletes a key or, with -recurse, all keys with a prefix. Deleting a key that
does not exist is not an error. An empty prefix or / is rejected, because it
may come from an unset variable. To delete every key, use -all.

The key history keeps a deleted value only if the servers list a prefix of its
key, as in limits { kv_history_prefixes = ["app/"] }.`,
		Example: `
$ consul kv delete app/port
Success! Deleted key: app/port

$ consul kv delete -recurse app/
Success! Deleted keys with prefix: app/`,
	})
	c.Flags.BoolVar(&c.all, "all", false, "delete every key in the store")
	c.Flags.BoolVar(&c.cas, "cas", false, "check-and-set: delete only if the key's ModifyIndex equals -modify-index")
	c.Flags.Uint64Var(&c.modifyIndex, "modify-index", 0, "expected ModifyIndex `N`, for -cas")
	c.Flags.BoolVar(&c.recurse, "recurse", false, "delete all keys with the prefix")
	return c
}

// Run implements cli.Command.
func (c *kvDeleteCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 0, 1)
	if !ok {
		return 1
	}
	key := c.key(operands)
	if err := c.checkFlags(key); err != nil {
		return c.UsageError(err)
	}
	agent, ok := c.connect(c.HTTP.Config(), key)
	if !ok {
		return 1
	}
	if c.recurse || c.all {
		c.KeyIsPrefix = true
		if _, err := agent.KV().DeleteTree(key, nil); err != nil {
			return c.Failed("Error! Did not delete prefix %s: %s", key, c.HTTP.Explain(err))
		}
		if c.all {
			c.UI.Output("Success! Deleted all keys")
		} else {
			c.UI.Output("Success! Deleted keys with prefix: " + key)
		}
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
	case c.all && (key != "" || c.cas):
		return errors.New("-all deletes every key, so it takes no KEY_OR_PREFIX and no -cas")
	case !c.all && key == "":
		return errors.New("Missing KEY argument; check for an unset variable, or use -all to delete every key")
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
