package apply

import (
	"context"
	"fmt"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

const exitDifferent = 2

// diffCommand prints the differences between a source and the cluster.
type diffCommand struct {
	sourceCommand
	hideValues bool
}

func newDiffCommand(ui cli.UI) cli.Command {
	c := &diffCommand{}
	c.init(ui, cli.Usage{
		Name:     "diff",
		Operands: "SOURCE",
		Summary:  "Compare the cluster with a directory or a snapshot",
		About: `
Validates SOURCE, and prints what "consul apply" would create (+), update (~)
and delete (-). It writes nothing. SOURCE is a directory in the layout that
"consul export -h" describes, or a snapshot.

The exit status is 0 if nothing differs, 2 if something does, and 1 after an
error.`,
		Example: `
$ consul diff cluster
~ kv/shop/port
    -80
    +8080
0 to create, 1 to update, 0 to delete.`,
	})
	c.FormatFlag()
	c.Flags.BoolVar(&c.hideValues, "hide-values", false, "print only the paths that differ")
	return c
}

// Run implements cli.Command.
func (c *diffCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 1, 1)
	if !ok {
		return 1
	}
	defer c.disconnect()
	p, err := c.plan(context.Background(), operands[0])
	if err != nil {
		return c.fail(err)
	}
	if c.WantsJSON() {
		c.ShowJSON(c.report(p.differences))
	} else {
		c.UI.Output(c.text(p.differences))
	}
	if len(p.differences) > 0 {
		return exitDifferent
	}
	return 0
}

// summary counts differences.
type summary struct{ Create, Update, Delete int }

func summarize(differences []difference) summary {
	counts := map[cli.Sign]int{}
	for _, d := range differences {
		counts[d.sign]++
	}
	return summary{counts[cli.Added], counts[cli.Changed], counts[cli.Removed]}
}

func (c *diffCommand) text(differences []difference) string {
	if len(differences) == 0 {
		return "No differences."
	}
	var out strings.Builder
	for _, d := range differences {
		fmt.Fprintf(&out, "%s %s\n", d.sign, cli.Printable(d.path))
		if !c.hideValues {
			writeLines(&out, d.before, d.after)
		}
	}
	s := summarize(differences)
	return fmt.Sprintf("%s%d to create, %d to update, %d to delete.", &out, s.Create, s.Update, s.Delete)
}

// writeLines writes a unified diff without its header and line numbers. It mentions a final newline only if one side lacks it.
func writeLines(out *strings.Builder, before, after string) {
	const noNewline, headerLines = "\n\\ No newline at end of file", 4
	note := ""
	if before != "" && after != "" && strings.HasSuffix(before, "\n") != strings.HasSuffix(after, "\n") {
		note = " (no trailing newline)"
	}
	text := strings.ReplaceAll(string(diff.Diff("", []byte(before), "", []byte(after))), noNewline, note)
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	for _, line := range lines[min(headerLines, len(lines)):] {
		if strings.HasPrefix(line, "@@") {
			line = " …"
		}
		fmt.Fprintf(out, "    %s\n", cli.Printable(strings.ReplaceAll(line, "\t", "    ")))
	}
}

// report is the output of -format=json.
type report struct {
	Changes []reportedChange
	Summary summary
}

type reportedChange struct {
	Action, Path  string
	File          string  `json:",omitempty"`
	Before, After *string `json:",omitempty"`
}

var actions = map[cli.Sign]string{cli.Added: "create", cli.Changed: "update", cli.Removed: "delete"}

func (c *diffCommand) report(differences []difference) report {
	r := report{Changes: []reportedChange{}, Summary: summarize(differences)}
	for _, d := range differences {
		change := reportedChange{Action: actions[d.sign], Path: d.path, File: d.file}
		if d.sign != cli.Added && !c.hideValues {
			change.Before = &d.before
		}
		if d.sign != cli.Removed && !c.hideValues {
			change.After = &d.after
		}
		r.Changes = append(r.Changes, change)
	}
	return r
}
