package main

import (
	"cmp"
	"strings"

	"github.com/hashicorp/cli"

	"github.com/actor-consul/consul/cmd/consul/migration"
)

func newOperatorMigrateCommand(ui cli.Ui) cli.Command {
	return newGroupCommand(ui, usage{
		name:     "operator migrate",
		synopsis: "Provides tools for the way over from Consul",
		about: `
Says what stands in the way of moving a running cluster of Consul to this program.`,
		example: `
$ consul operator migrate check 10.0.0.1:8500`,
	})
}

// The exit statuses of migrate check, beside 0 for a cluster that can move, and 1 for one that
// could not be asked.
const (
	exitBlocked    = 2
	exitNotAllRead = 3
)

// migrateCheckCommand says what a cluster of Consul uses that this program lacks or does differently.
type migrateCheckCommand struct {
	httpCommand
	format  choice
	ignored string
}

func newMigrateCheckCommand(ui cli.Ui) cli.Command {
	c := &migrateCheckCommand{
		httpCommand: newHTTPCommand(ui, usage{
			name:     "operator migrate check",
			operands: "[ADDR]",
			synopsis: "Check whether a cluster of Consul can move to this program",
			about: `
Asks an agent of a running cluster what the cluster uses, and lists what this program
lacks or does differently, what happens to it, and what to do before the move. ADDR is
the address of the agent's HTTP API. The command only reads.

It exits with 0 if nothing stands in the way, with 2 if something does, with 3 if the
token may not read enough to say so, and with 1 if the agent does not answer.`,
			example: `
$ consul operator migrate check -token-file=management.token 10.0.0.1:8500
Consul 1.16.1, datacenter dc1

In the way:
  namespaces: team
    What happens: this program has none: ...
    Before:       give each a cluster of its own
...`,
		}),
		format: choice{word: "pretty", options: []string{"pretty", "json"}},
	}
	c.flags.Var(&c.format, "format", "print as `FORMAT`: pretty or json")
	const ignored = "has no effect: the check is about the whole cluster"
	c.flags.StringVar(&c.ignored, "namespace", "", ignored)
	c.flags.StringVar(&c.ignored, "partition", "", ignored)
	return c
}

// Run implements cli.Command.
func (c *migrateCheckCommand) Run(args []string) int {
	operands, ok := c.parse(args, 0, 1)
	if !ok {
		return 1
	}
	if len(operands) == 1 {
		c.http.addr = operands[0]
	}
	ctx, stop := signalContext()
	defer stop()
	report, err := migration.Check(ctx, c.http.config())
	if err != nil {
		return c.requestFailed("checking the cluster", err)
	}
	if c.format.word == "json" {
		c.ui.Output(toJSON(report))
	} else {
		c.ui.Output(migrationText(report))
	}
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
	migration.Blocks: "In the way", migration.Unchecked: "Not checked", migration.Differs: "Different", migration.Fine: "Fine",
}

// migrationText formats a report.
func migrationText(r *migration.Report) string {
	lines := []string{"Consul " + printable(cmp.Or(r.Version, "of an unknown version")) + ", datacenter " + printable(cmp.Or(r.Datacenter, "unknown"))}
	var last migration.Outcome
	for _, f := range r.Findings {
		if f.Outcome != last {
			lines = append(lines, "", outcomeTitles[f.Outcome]+":")
			last = f.Outcome
		}
		if f.Outcome == migration.Fine {
			lines = append(lines, "  "+printable(f.Subject+": "+f.Effect))
			continue
		}
		lines = append(lines, "  "+printable(f.Subject), "    What happens: "+printable(f.Effect))
		if f.Advice != "" {
			lines = append(lines, "    Before:       "+printable(f.Advice))
		}
	}
	summary := "Nothing stands in the way."
	switch {
	case r.Has(migration.Blocks):
		summary = "Do what is said under \"In the way\" before the move, and run this command again."
	case r.MayRefuse:
		summary = "Proxies may refuse traffic that flows today. Check the config entries under \"Different\" before the move."
	case r.Has(migration.Unchecked):
		summary = "Nothing that could be read stands in the way."
	}
	return strings.Join(append(lines, "", summary), "\n")
}
