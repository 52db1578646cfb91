package cli

import (
	"errors"
	"fmt"
	"strings"

	hcli "github.com/hashicorp/cli"
)

// Group is the first part of the names of several commands, such as "kv" of
// "kv get" and "kv put". Without a subcommand it prints its help; package cli adds the
// list of subcommands there.
type Group struct {
	Base
	table Table // set by the table
}

// NewGroup returns a group of commands.
func NewGroup(ui UI, u Usage) Command {
	u.Operands = "COMMAND"
	g := &Group{Base: NewBase(ui, u)}
	g.FlagsFirst = true // -h after a misspelled command must not turn the error into a success
	return g
}

// Run implements cli.Command. Package cli calls it when the subcommand is missing or
// unknown.
func (c *Group) Run(args []string) int {
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		return hcli.RunResultHelp
	}
	if message := missingMessage(c.Name + " " + args[0]); message != "" {
		return c.UsageError(errors.New(message))
	}
	if near := c.table.suggest(c.Name, args[0]); near != "" {
		return c.UsageError(fmt.Errorf("unknown command %q; did you mean %q?", args[0], near))
	}
	return c.UsageError(fmt.Errorf("unknown command %q", args[0]))
}
