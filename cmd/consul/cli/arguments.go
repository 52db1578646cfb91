package cli

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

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

// checkFlagAsValue rejects parsed arguments in which a flag became the value of the flag before it. After an empty shell variable, the
// command would otherwise run without that flag, which may be -dry-run or -h.
func checkFlagAsValue(flags *flag.FlagSet, parsed []string) error {
	for i := 0; i+1 < len(parsed); i++ {
		f := lookup(flags, parsed[i])
		if f == nil || isBoolean(f.Value) {
			continue
		}
		i++
		next, _, _ := strings.Cut(parsed[i], "=") // the rest may be a secret
		if IsHelp(next) || lookup(flags, next) != nil {
			return fmt.Errorf("-%[1]s has no value before %[2]s; check for an unset variable, or write -%[1]s=VALUE", f.Name, next)
		}
	}
	return nil
}

// lookup returns the flag that an argument names with one or two dashes, or nil.
func lookup(flags *flag.FlagSet, arg string) *flag.Flag {
	name, dashed := strings.CutPrefix(arg, "-")
	if !dashed {
		return nil
	}
	return flags.Lookup(strings.TrimPrefix(name, "-"))
}

func isBoolean(v flag.Value) bool {
	b, ok := v.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}
