package operator

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/migration"
)

func newOperatorMigrateCommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "operator migrate",
		Summary: "Prepare a migration from Consul",
		About:   "Checks whether a running Consul cluster can be migrated to actor-consul.",
		Example: `
$ consul operator migrate check 10.0.0.1:8500
$ consul operator migrate rehearse 10.0.0.1:8500`,
	})
}

// The exit statuses of migrate check and rehearse, beside 0 for a cluster that can move, and 1 for one that
// could not be asked.
const (
	exitBlocked          = 2
	exitNotAllRead       = 3
	exitSameMachinesOnly = 4
)

// migrateCheckCommand says what a cluster of Consul uses that this program lacks or does differently.
type migrateCheckCommand struct {
	cli.HTTPCommand
	ignored string
}

func newMigrateCheckCommand(ui cli.UI) cli.Command {
	c := &migrateCheckCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "operator migrate check",
		Operands: "[ADDR]",
		Summary:  "Check whether a Consul cluster can be migrated",
		About: `
Inspects a running cluster through the HTTP API at ADDR, and lists the
features in use that actor-consul lacks or implements differently, the effect
of each, and what to do before migrating. The command makes no changes.

The exit status is 0 if nothing blocks the migration, 2 if something does, 3
if the token lacks permission for a complete check, and 1 if the agent does
not respond.`,
		Example: `
$ consul operator migrate check -token-file=management.token 10.0.0.1:8500
Consul 1.16.1, datacenter dc1

Blockers:
  namespaces: team
    Effect: not supported: ...
    Action: move each to a separate cluster
...`,
	})}
	c.FormatFlag()
	const ignored = "ignored: the check covers the whole cluster"
	c.Flags.StringVar(&c.ignored, "namespace", "", ignored)
	c.Flags.StringVar(&c.ignored, "partition", "", ignored)
	return c
}

// Run implements cli.Command.
func (c *migrateCheckCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 0, 1)
	if !ok {
		return 1
	}
	if len(operands) == 1 {
		c.HTTP.Addr = operands[0]
	}
	ctx, stop := cli.SignalContext()
	defer stop()
	report, err := migration.Check(ctx, c.HTTP.Config())
	if err != nil {
		return c.RequestFailed("checking the cluster", err)
	}
	c.Show(report, migrationText(report))
	switch {
	case report.Has(migration.Blocks):
		return exitBlocked
	case report.Has(migration.Unchecked):
		return exitNotAllRead
	}
	return 0
}

// outcomeTitles are the headings of a report.
var outcomeTitles = map[migration.Outcome]string{
	migration.Blocks: "Blockers", migration.Unchecked: "Not checked", migration.Differs: "Different", migration.Fine: "Fine",
}

// migrationText formats a report.
func migrationText(r *migration.Report) string {
	lines := []string{"Consul " + cli.Printable(cmp.Or(r.Version, "of an unknown version")) + ", datacenter " + cli.Printable(cmp.Or(r.Datacenter, "unknown"))}
	var last migration.Outcome
	for _, f := range r.Findings {
		if f.Outcome != last {
			lines = append(lines, "", outcomeTitles[f.Outcome]+":")
			last = f.Outcome
		}
		if f.Outcome == migration.Fine {
			lines = append(lines, "  "+cli.Printable(f.Subject+": "+f.Effect))
			continue
		}
		lines = append(lines, "  "+cli.Printable(f.Subject), "    Effect: "+cli.Printable(f.Effect))
		if f.Advice != "" {
			lines = append(lines, "    Action: "+cli.Printable(f.Advice))
		}
	}
	summary := "Nothing blocks the migration."
	switch {
	case r.Has(migration.Blocks):
		summary = "Resolve the blockers before migrating, then run this command again."
	case r.MayRefuse:
		summary = `Proxies may reject traffic that is allowed today. Check the config entries under "Different" before migrating.`
	case r.Has(migration.Unchecked):
		summary = "No blockers were found in the parts that could be checked."
	}
	return strings.Join(append(lines, "", summary), "\n")
}

// migrateRehearseCommand reports what a migration by snapshot would lose.
type migrateRehearseCommand struct{ cli.HTTPCommand }

func newMigrateRehearseCommand(ui cli.UI) cli.Command {
	c := &migrateRehearseCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "operator migrate rehearse",
		Operands: "[ADDR]",
		Summary:  "Check whether a Consul snapshot restores without loss",
		About: `
Saves a snapshot of the cluster at ADDR, restores it in this process's memory,
and compares the two through the HTTP API. It also lists the record types and
fields in the snapshot that actor-consul does not know, and the objects that
would be restored but stop working. The cluster may keep taking writes. The
command makes no changes, writes no file, and prints no secret or value. With
ACLs, use a management token.

The exit status is 0 if nothing would be lost, 2 if something would, 3 if the
comparison is incomplete, 4 if something would be lost only on new machines,
and 1 if no snapshot could be saved.`,
		Example: `
$ consul operator migrate rehearse -token-file=management.token 10.0.0.1:8500`,
	})}
	c.FormatFlag()
	return c
}

// Run implements cli.Command. A signal may kill it at any time, because there is nothing to clean up.
func (c *migrateRehearseCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 0, 1)
	if !ok {
		return 1
	}
	if len(operands) == 1 {
		c.HTTP.Addr = operands[0]
	}
	last := time.Now()
	verdict, err := migration.Rehearse(context.Background(), c.HTTP.Config(), func(step string) {
		if time.Since(last) >= 2*time.Second { // a small state needs no progress
			c.UI.Warn(step + "...")
			last = time.Now()
		}
	})
	if err != nil {
		return c.RequestFailed("rehearsing the migration", err)
	}
	text, status := verdictText(verdict)
	c.Show(verdict, text)
	return status
}

// verdictText formats a verdict, and returns its exit status.
func verdictText(v *migration.Verdict) (text string, status int) {
	lines := []string{fmt.Sprintf("Compared %d objects with the snapshot at index %d (%d changed since).", v.Total, v.Index, v.Changed)}
	summary := "Nothing would be lost."
	if len(v.ServerBound) > 0 {
		lines = append(lines, "", "Lost if the servers move to new machines:")
		summary = "Cut over on the same machines, or first move these services and sessions to client agents."
		status = exitSameMachinesOnly
	}
	for _, loss := range v.ServerBound {
		lines = append(lines, "  "+cli.Printable(loss.String()))
	}
	if len(v.Unchecked) > 0 {
		lines = append(lines, "", "Not checked:")
		summary, status = "The comparison is incomplete, so a loss cannot be ruled out.", exitNotAllRead
	}
	for _, reason := range v.Unchecked {
		lines = append(lines, "  "+cli.Printable(reason))
	}
	if len(v.Losses)+len(v.Broken) > 0 {
		lines = append(lines, "", "Losses:")
		summary, status = "A migration would lose the data above. Stop using it, or make sure that you do not need it.", exitBlocked
	}
	for _, loss := range v.Losses {
		lines = append(lines, "  "+cli.Printable(loss.String()))
	}
	for _, f := range v.Broken {
		lines = append(lines, "  "+cli.Printable(f.Subject+": "+f.Effect))
	}
	return strings.Join(append(lines, "", summary), "\n"), status
}
