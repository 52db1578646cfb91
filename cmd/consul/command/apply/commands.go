// Package apply implements `consul export`, `consul diff` and `consul apply`, which keep a cluster's data in files. They use only the
// HTTP API and keep no state.
//
//	directory or snapshot ──load──▶ source ──┐
//	                                         ├──plan──▶ differences, and the steps that remove them
//	HTTP API ──────────────read───▶ cluster ─┴──files─▶ an exported directory
//
// Each top-level directory of the layout is a section, with its own file: keys.go, entries.go, acl.go, queries.go and nodes.go.
package apply

import (
	"context"
	"fmt"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot"
)

// Commands lists the commands of this package.
var Commands = cli.Table{
	"apply":  newApplyCommand,
	"diff":   newDiffCommand,
	"export": newExportCommand,
}

// command holds what all three commands share.
type command struct {
	cli.HTTPCommand
	only   cli.List
	client *api.Config // set by read
}

func (c *command) init(ui cli.UI, u cli.Usage) {
	c.HTTPCommand = cli.NewHTTPCommand(newProgressUI(ui), u)
	c.DatacenterFlag()
	c.Flags.Var(&c.only, "only", "select only `PATH` of the layout, such as kv/billing/; can be repeated")
}

func (c *command) progress() *progressUI { return c.UI.(*progressUI) }

func (c *command) disconnect() {
	if c.client != nil {
		c.client.Transport.CloseIdleConnections()
	}
}

// fail prints an error, and returns the exit status.
func (c *command) fail(err error) int { return c.Failed("Error: %s", c.HTTP.Explain(err)) }

// read connects to the agent, and reads the part of the cluster that a scope needs.
func (c *command) read(ctx context.Context, sc *scope, sections []section) (*cluster, error) {
	c.client = c.HTTP.Config()
	cl, err := connect(ctx, c.client, c.progress())
	if err != nil {
		return nil, err
	}
	for _, s := range sections {
		if err := s.read(ctx, cl, sc); err != nil {
			return nil, fmt.Errorf("reading %s: %w", s.dir(), c.HTTP.Explain(err))
		}
	}
	return cl, nil
}

// sourceCommand is a command that compares a source with the cluster.
type sourceCommand struct {
	command
	prune  bool
	opener *snapshot.Opener
}

func (c *sourceCommand) init(ui cli.UI, u cli.Usage) {
	c.command.init(ui, u)
	c.Flags.BoolVar(&c.prune, "prune", false, "delete the objects that SOURCE lacks, in the key prefixes and kinds that it has")
	c.opener = snapshot.NewOpener(&c.Base)
}

// plan compares a source with the cluster, and validates the changes. It writes nothing.
func (c *sourceCommand) plan(ctx context.Context, source string) (*plan, error) {
	sc, err := newScope(c.only, c.prune)
	if err != nil {
		return nil, err
	}
	sections, err := loadSource(source, c.opener, sc, c.progress())
	if err != nil {
		return nil, err
	}
	cl, err := c.read(ctx, sc, sections)
	if err != nil {
		return nil, err
	}
	p := &plan{scope: sc, cluster: cl}
	for _, s := range sections {
		if err := s.plan(ctx, p); err != nil {
			p.problems.add(err)
		}
	}
	if err := p.problems.err(); err != nil {
		return nil, err
	}
	for _, note := range p.notes {
		c.UI.Warn(cli.Printable(note))
	}
	return p, nil
}
