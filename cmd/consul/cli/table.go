package cli

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	hcli "github.com/hashicorp/cli"

	"github.com/actor-consul/consul/actors/lib/util/nearest"
)

// subcommands returns, sorted, the last words of the commands directly below a group.
func (t Table) subcommands(group string) []string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(t)) {
		if sub, ok := strings.CutPrefix(name, group+" "); ok && !strings.Contains(sub, " ") {
			names = append(names, sub)
		}
	}
	return names
}

// globalFlags are the flags that the program accepts without a command.
var globalFlags = []string{"-autocomplete-install", "-autocomplete-uninstall", "-help", "-version"}

// missing are the commands of Consul that this program does not have. They are for its service mesh, for peerings, and for
// Consul Enterprise.
var missing = []string{
	"connect proxy", "license", "namespace", "operator area",
	"partition", "resource",
}

// missingMessage says of a command of Consul that it is not here. It returns "" for any other word.
func missingMessage(name string) string {
	if !slices.Contains(missing, name) {
		return ""
	}
	return fmt.Sprintf("Consul's command %q is not supported; docs/reference/compatibility.md lists what is missing", name)
}

// exitUnknown is the exit status for an unknown command, as in a shell.
const exitUnknown = 127

// Table maps the name of each command, such as "kv get", and of each group, such as "kv", to its constructor.
type Table map[string]func(UI) Command

// Merge returns one table with the commands of all tables.
func Merge(tables ...Table) Table {
	all := Table{}
	for _, t := range tables {
		maps.Copy(all, t)
	}
	return all
}

// Knows reports whether word is a top-level command of this program or of Consul.
func (t Table) Knows(word string) bool {
	_, ok := t[word]
	return ok || word == "help" || slices.Contains(missing, word)
}

// Run runs the command that args name and returns the exit status.
func (t Table) Run(args []string, stdout, stderr io.Writer) int {
	args = t.withHelpFlag(args)
	output := &checkedWriter{to: stdout}
	ui := &hcli.BasicUi{Writer: output, ErrorWriter: stderr}
	// For completion, the shell calls the program with arguments that are not a command line.
	factories, completing := t.factories(ui), os.Getenv("COMP_LINE") != ""
	if !completing {
		args = reserveArguments(args, factories)
	}
	app := &hcli.CLI{
		Name:         "consul",
		Args:         args,
		Commands:     factories,
		Autocomplete: true,
		HelpFunc:     hcli.BasicHelpFunc("consul"),
		HelpWriter:   stdout,
		ErrorWriter:  stderr,
	}
	if !completing {
		if app.IsVersion() {
			return t["version"](ui).Run(nil)
		}
		if message := t.checkKnown(app.Subcommand(), args); message != "" {
			fmt.Fprintln(stderr, message)
			fmt.Fprintln(stderr, "Run `consul -h` for the list of commands.")
			return exitUnknown
		}
	}
	status, err := app.Run()
	if err != nil {
		fmt.Fprintln(stderr, "consul:", err)
	}
	if failed := output.failed.Load(); failed != nil && slices.Contains(SavedOutput, app.Subcommand()) {
		fmt.Fprintf(stderr, "consul: the output is incomplete, so do not use it: %v\n", *failed)
		return max(status, 1)
	}
	return status
}

func (t Table) factories(ui UI) map[string]hcli.CommandFactory {
	all := make(map[string]hcli.CommandFactory, len(t))
	for name, create := range t {
		all[name] = func() (Command, error) {
			c := create(ui)
			if group, ok := c.(*Group); ok {
				group.table = t
			}
			return c, nil
		}
	}
	return all
}

// checkKnown returns an error message if the command does not exist, or, where args name
// no command, if a flag does not exist. It returns "" if there is no such error.
func (t Table) checkKnown(name string, args []string) string {
	if name != "" {
		if _, ok := t[name]; ok {
			return ""
		}
		if message := missingMessage(name); message != "" {
			return "consul: " + message
		}
		return unknownMessage("command", name, t.suggest("", name))
	}
	for _, arg := range args {
		flag := "-" + strings.TrimLeft(arg, "-")
		if !slices.Contains(globalFlags, flag) && flag != "-h" && flag != "-v" {
			return unknownMessage("flag", arg, nearest.Word(arg, globalFlags))
		}
	}
	return ""
}

func unknownMessage(what, word, near string) string {
	message := fmt.Sprintf("consul: unknown %s %q", what, word)
	if near != "" {
		message += fmt.Sprintf("; did you mean %q?", near)
	}
	return message
}
