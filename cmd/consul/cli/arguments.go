package cli

import (
	"errors"
	"flag"
	"fmt"
	"slices"

	hcli "github.com/hashicorp/cli"
)

// reserveArguments hides a command's arguments from hashicorp/cli, which takes -h and -autocomplete-install for its own flags even in a
// value or a child's command line. It returns the rest of the command line, and makes the command's factory supply the arguments.
func reserveArguments(args []string, factories map[string]hcli.CommandFactory) []string {
	line := &hcli.CLI{Args: args, Commands: factories}
	name, own := line.Subcommand(), line.SubcommandArgs()
	create := factories[name]
	if create == nil {
		return args
	}
	command, err := create()
	if err != nil {
		return args
	}
	head := args[:len(args)-len(own)]
	if c, ok := command.(interface{ asksForHelp([]string) bool }); ok && c.asksForHelp(own) {
		return slices.Concat(head, []string{"-h"})
	}
	factories[name] = func() (Command, error) { return boundCommand{command, own}, nil }
	return head
}

// boundCommand is a command with its arguments.
type boundCommand struct {
	Command
	args []string
}

// Run implements cli.Command.
func (c boundCommand) Run([]string) int { return c.Command.Run(c.args) }

// asksForHelp reports whether args contain -h or -help in the position of a flag. It sets no flag.
func (c *Base) asksForHelp(args []string) bool {
	trial, ignore := *c, func(string) error { return nil }
	trial.Flags = NewBase(c.UI, c.Usage).Flags
	c.Flags.VisitAll(func(f *flag.Flag) {
		if isBoolean(f.Value) {
			trial.Flags.BoolFunc(f.Name, "", ignore)
		} else {
			trial.Flags.Func(f.Name, "", ignore)
		}
	})
	_, err := trial.split(args)
	return errors.Is(err, flag.ErrHelp)
}

// IsHelp reports whether an argument is spelled like a request for help.
func IsHelp(arg string) bool { return slices.Contains([]string{"-h", "-help", "--help"}, arg) }

// checkHelpAsValue rejects parsed flags in which -h became a value. After an empty shell variable, the command would otherwise run.
func checkHelpAsValue(flags []string) error {
	if i := slices.IndexFunc(flags, IsHelp); i > 0 {
		return fmt.Errorf("%[1]s has no value before %[2]s; write %[1]s=%[2]s if that is the value", flags[i-1], flags[i])
	}
	return nil
}

func isBoolean(v flag.Value) bool {
	b, ok := v.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}
