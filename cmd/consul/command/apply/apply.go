package apply

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/util/plural"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/command/kv"
)

// applyCommand makes the cluster equal to a source.
type applyCommand struct{ sourceCommand }

func newApplyCommand(ui cli.UI) cli.Command {
	c := &applyCommand{}
	c.init(ui, cli.Usage{
		Name:     "apply",
		Operands: "SOURCE",
		Summary:  "Write a directory or a snapshot to the cluster",
		About: `
Makes the changes that "consul diff" shows. SOURCE is a directory in the layout
that "consul export -h" describes, or a snapshot.

Everything is validated before the first write. A write fails if another client
has changed the object since it was compared. Each written object is printed.
After a failure or Ctrl-C, run the command again to finish.

Nothing is deleted without -prune. It deletes only keys below the first-level
directories of kv/, and objects of the kinds that SOURCE has at least one of.
Locked keys, agents' nodes and built-in policies are never deleted.`,
		Example: `
$ consul apply cluster
Updated kv/shop/port
0 created, 1 updated, 0 deleted.

$ consul apply -only kv/billing/ backup.snap`,
	})
	return c
}

// Run implements cli.Command.
func (c *applyCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 1, 1)
	if !ok {
		return 1
	}
	defer c.disconnect()
	p, err := c.plan(context.Background(), operands[0])
	if err != nil {
		return c.stop(err, nil)
	}
	steps := slices.Concat(p.steps, p.lastSteps)
	if len(steps) > 1 {
		rehearse := func(ctx context.Context, _ int, s step) error { return s.rehearse(ctx) }
		if err := each(context.Background(), c.progress(), "Validating", steps, rehearse); err != nil {
			return c.stop(err, nil)
		}
	}
	interrupted, restoreSignals := cli.SignalContext()
	defer restoreSignals()
	context.AfterFunc(interrupted, restoreSignals) // a second signal does not wait for the write in flight
	if status := c.run(interrupted, steps); status != 0 {
		return status
	}
	if s := summarize(p.differences); len(steps) > 0 {
		c.UI.Output(fmt.Sprintf("%d created, %d updated, %d deleted.", s.Create, s.Update, s.Delete))
	} else {
		c.UI.Output("No differences.")
	}
	return 0
}

// run makes the writes in order. An interruption lets the write in flight finish, so that the output lists exactly what was written.
func (c *applyCommand) run(interrupted context.Context, steps []step) int {
	var written []write
	for i, s := range steps {
		if interrupted.Err() != nil {
			return c.stop(errors.New("interrupted"), written)
		}
		c.progress().show("Writing", i, len(steps))
		if err := s.run(context.Background()); err != nil {
			if _, definite := errors.AsType[notWritten](err); !definite && kv.MayBeApplied(err) {
				return c.stop(err, written, s.writes...)
			}
			return c.stop(err, written)
		}
		c.UI.Output(describe("", s.writes))
		written = append(written, s.writes...)
	}
	return 0
}

// stop prints why the command ends early and what state it leaves, and returns the exit status.
func (c *applyCommand) stop(err error, written []write, uncertain ...write) int {
	c.fail(err)
	if len(uncertain) > 0 {
		c.UI.Error(describe("Possibly ", uncertain))
	} else if len(written) == 0 {
		return c.Failed("Nothing was written.")
	}
	temporary := map[string]bool{}
	for _, w := range written {
		temporary[w.path] = w.temporary
	}
	for _, path := range slices.Sorted(maps.Keys(temporary)) {
		if temporary[path] {
			c.UI.Error(cli.Printable(path) + " still has a temporary version, which may deny or misroute traffic.")
		}
	}
	return c.Failed("Stopped after %s. When the cause is fixed, run the command again to finish.", plural.Count(len(written), "confirmed write"))
}

var verbs = map[cli.Sign]string{cli.Added: "created", cli.Changed: "updated", cli.Removed: "deleted"}

// describe returns a line for each write, such as "Created kv/app/port".
func describe(adverb string, writes []write) string {
	lines := make([]string, len(writes))
	for i, w := range writes {
		line := adverb + verbs[w.sign] + " " + cli.Printable(w.path)
		if w.temporary {
			line += " (temporarily)"
		}
		lines[i] = strings.ToUpper(line[:1]) + line[1:]
	}
	return strings.Join(lines, "\n")
}
