package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"

	hcli "github.com/hashicorp/cli"
	"github.com/posener/complete"

	"github.com/actor-consul/consul/actors/lib/util/nearest"
)

// UI is where a command writes its output.
type UI = hcli.Ui

// Command is what a Table runs.
type Command = hcli.Command

// Usage is the text of a command's help. Required and Operands are optional.
type Usage struct {
	Name     string // the command as the user types it, without "consul"
	Required string // the flags that must be given, for the usage line: "-name NAME"
	Operands string // the arguments after the options, for the usage line: "KEY [DATA]"
	Summary  string // one line for the list of commands
	About    string // what the command does, in paragraphs that Help rewraps unless they are indented
	Example  string // one or more calls, each with "$ " in front and its output below
}

// Base is the part that all commands have in common. A command embeds it and adds a
// Run method. Help builds the help text from usage and flags, so that it lists every flag.
type Base struct {
	Usage
	UI    UI
	Flags *flag.FlagSet

	// FlagsFirst makes the first operand end the flags. It is for commands whose operands
	// may begin with a dash, such as a command line to run.
	FlagsFirst bool

	// Spaced names a boolean flag whose value may also be the next argument, as in "-passingonly true".
	Spaced string

	// FlagHint returns why a flag that users may expect does not exist for this command,
	// or "" for any other flag. It may be nil.
	FlagHint func(flag string) string

	// ConnectionFlags names the flags that select the agent and the token. Help lists them after the command's own flags.
	ConnectionFlags []string

	Format   *Choice  // the value of -format, or nil if the command lacks that flag
	textOnly []string // the flags that -format=json excludes
}

// NewBase returns a command without flags.
func NewBase(ui UI, u Usage) Base {
	flags := flag.NewFlagSet(u.Name, flag.ContinueOnError)
	flags.SetOutput(io.Discard) // parse prints the errors
	return Base{Usage: u, UI: ui, Flags: flags}
}

// Synopsis implements cli.Command.
func (c *Base) Synopsis() string { return c.Summary }

// AutocompleteFlags implements cli.CommandAutocomplete.
func (c *Base) AutocompleteFlags() complete.Flags {
	predictors := complete.Flags{}
	c.Flags.VisitAll(func(f *flag.Flag) {
		predictors["-"+f.Name] = predictor(f.Value)
	})
	return predictors
}

// AutocompleteArgs implements cli.CommandAutocomplete.
func (c *Base) AutocompleteArgs() complete.Predictor { return complete.PredictNothing }

// predictor returns the completions for the value of a flag. It is nil for a boolean flag,
// which has no value: the shell then completes the next argument.
func predictor(v flag.Value) complete.Predictor {
	if isBoolean(v) {
		return nil
	}
	if c, ok := v.(*Choice); ok {
		return complete.PredictSet(c.Options...)
	}
	return complete.PredictAnything
}

// ignoreOperands lists the commands that ignore stray operands, as in Consul. Consul's commands that write do so as well, but that is not
// safe: `consul maint -enable web` would put the whole node into maintenance.
var ignoreOperands = []string{
	"info", "keygen", "members", "monitor", "reload", "version",
	"acl auth-method list", "acl binding-rule list", "acl policy list", "acl role list", "acl token list",
	"acl auth-method read", "acl binding-rule read", "acl policy read", "acl role read", "acl token read",
	"config list", "config read", "connect ca get-config", "intention list", "peering list", "peering read",
	"operator autopilot get-config", "operator autopilot state", "operator raft list-peers",
	"troubleshoot ports", "troubleshoot proxy", "troubleshoot upstreams",
}

// Parse reads the command line and returns the operands. Flags may stand before, between
// and after the operands, unless FlagsFirst is set. The number of operands must be from
// least to most; a negative most means no limit. If ok is false, parse has printed the
// error, and Run must return 1.
func (c *Base) Parse(args []string, least, most int) (operands []string, ok bool) {
	operands, err := c.split(args)
	switch {
	case err != nil:
	case len(operands) < least:
		err = fmt.Errorf("needs %s", c.Operands)
	case most == 0 && len(operands) > 0 && slices.Contains(ignoreOperands, c.Name):
		c.UI.Warn(fmt.Sprintf("consul %s: takes no arguments; ignoring %q", c.Name, strings.Join(operands, " ")))
		operands = nil
	case most == 0 && len(operands) > 0:
		err = fmt.Errorf("takes no arguments, but was given %q", operands[0])
	case most > 0 && len(operands) > most && c.FlagsFirst && strings.HasPrefix(operands[most], "-"):
		err = fmt.Errorf("takes only %s, but was also given %q: flags must come first", c.Operands, operands[most])
	case most > 0 && len(operands) > most:
		err = fmt.Errorf("takes only %s, but was also given %q", c.Operands, operands[most])
	default:
		err = CommandSelectors[c.Name].check(c.Flags, operands)
	}
	if err = cmp.Or(err, c.checkFormat()); err != nil {
		c.UsageError(err)
		return nil, false
	}
	return operands, true
}

// UsageError prints an error in the command line, and returns the exit status for Run.
func (c *Base) UsageError(err error) int {
	c.UI.Error(fmt.Sprintf("consul %s: %s", c.Name, err))
	c.UI.Error(fmt.Sprintf("Run `consul %s -h` for its usage.", c.Name))
	return 1
}

// split separates flags from operands. Everything after "--" is an operand.
func (c *Base) split(args []string) (operands []string, err error) {
	for {
		if err := c.Flags.Parse(args); err != nil {
			return nil, c.explainFlag(err)
		}
		rest := c.Flags.Args()
		if err := checkFlagAsValue(c.Flags, args[:len(args)-len(rest)]); err != nil {
			return nil, err
		}
		if c.isSpaced(args, rest) {
			if err := c.Flags.Set(c.Spaced, rest[0]); err != nil {
				return nil, err
			}
			args = rest[1:]
			continue
		}
		if len(rest) == 0 || c.FlagsFirst {
			return append(operands, rest...), nil
		}
		if n := len(args) - len(rest); n > 0 && args[n-1] == "--" {
			return append(operands, rest...), nil
		}
		operands, args = append(operands, rest[0]), rest[1:]
	}
}

// isSpaced reports whether the first of the arguments that are left is the value of the flag before it.
func (c *Base) isSpaced(args, rest []string) bool {
	before := len(args) - len(rest) - 1
	if c.Spaced == "" || len(rest) == 0 || before < 0 || strings.TrimLeft(args[before], "-") != c.Spaced {
		return false
	}
	_, err := strconv.ParseBool(rest[0])
	return err == nil
}

// explainFlag adds a hint, or the most similar flag, to the error about an unknown flag.
func (c *Base) explainFlag(err error) error {
	name, unknown := strings.CutPrefix(err.Error(), "flag provided but not defined: -")
	if !unknown {
		return explainDuration(c.Flags, err)
	}
	if c.FlagHint != nil {
		if why := c.FlagHint(name); why != "" {
			return errors.New(why)
		}
	}
	var names []string
	c.Flags.VisitAll(func(f *flag.Flag) { names = append(names, f.Name) })
	if near := nearest.Word(name, names); near != "" {
		return fmt.Errorf("unknown flag -%s; did you mean -%s?", name, near)
	}
	return fmt.Errorf("unknown flag -%s", name)
}

// Failed prints an error and returns the exit status for Run.
func (c *Base) Failed(format string, args ...any) int {
	c.UI.Error(fmt.Sprintf(format, args...))
	return 1
}

// EndSignals are the signals that end a command: Ctrl-C, Ctrl-\, the end of the terminal or the
// connection, and kill.
var EndSignals = []os.Signal{os.Interrupt, syscall.SIGQUIT, syscall.SIGHUP, syscall.SIGTERM}

// SignalContext returns a context that ends with one of EndSignals. A command that waits, writes
// files or runs a child uses it, so that it can clean up before the program ends. A signal that
// the caller ignores, as nohup does with HUP, stays ignored.
func SignalContext() (context.Context, context.CancelFunc) {
	return signal.NotifyContext(context.Background(), slices.DeleteFunc(slices.Clone(EndSignals), signal.Ignored)...)
}
