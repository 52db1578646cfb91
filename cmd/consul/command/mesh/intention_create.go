package mesh

import (
	"errors"
	"fmt"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// intentionCreateCommand allows or denies connections from one service to another.
type intentionCreateCommand struct {
	cli.HTTPCommand
	allow, deny, file, replace bool
	meta                       cli.Pairs
}

func newIntentionCreateCommand(ui cli.UI) cli.Command {
	c := &intentionCreateCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "intention create",
		Operands: "SOURCE DESTINATION | -file FILE...",
		Summary:  "Create an intention",
		About: `
Allows or denies connections from SOURCE to DESTINATION. If several intentions
match, the most specific one applies; an exact destination takes precedence
over an exact source.

With -file, each FILE (- for standard input) contains one intention in JSON or
HCL, with the fields SourceName, DestinationName, Action, Description and
Meta. All files are read before the first intention is created.`,
		Example: `
$ consul intention create -allow web db
Created: web => db (allow)

$ consul intention create -file web-db.json api-db.json`,
	})}
	c.ServerFlags()
	c.Flags.BoolVar(&c.allow, "allow", false, "allow connections (the default)")
	c.Flags.BoolVar(&c.deny, "deny", false, "deny connections")
	c.Flags.BoolVar(&c.file, "file", false, "read the intentions from files")
	c.Flags.Var(&c.meta, "meta", "add the metadata `KEY=VALUE`; can be repeated")
	c.Flags.BoolVar(&c.replace, "replace", false, "replace any existing intention with the same source and destination")
	return c
}

// Run implements cli.Command.
func (c *intentionCreateCommand) Run(args []string) int {
	agent, operands, ok := c.ParseAndConnect(args, 0, -1)
	switch {
	case !ok:
		return 1
	case !c.file && len(operands) != 2:
		return c.Failed("Error: Must specify two arguments: source and destination")
	}
	if err := c.checkFlags(operands); err != nil {
		return c.UsageError(err)
	}
	intentions, err := c.intentions(operands)
	if err != nil {
		return c.Failed("Error: %s", cli.PrintableLines(err.Error()))
	}
	for _, i := range intentions {
		if err := c.create(agent.Connect(), i); err != nil {
			return c.RequestFailed("creating intention "+cli.Printable(i.String()), err)
		}
		c.UI.Output("Created: " + cli.Printable(i.String()))
	}
	return 0
}

// checkFlags returns an error if the flags contradict each other or the operands.
func (c *intentionCreateCommand) checkFlags(operands []string) error {
	switch {
	case c.allow && c.deny:
		return errors.New("takes -allow or -deny, not both")
	case c.file && (c.allow || c.deny || len(c.meta) > 0):
		return errors.New("-file cannot be combined with -allow, -deny or -meta: set those in the files")
	case c.file && len(operands) == 0:
		return errors.New("-file needs at least one file")
	default:
		return nil
	}
}

// intentions returns the intentions to create: that of the operands, or those of the files.
func (c *intentionCreateCommand) intentions(operands []string) ([]*api.Intention, error) {
	if !c.file {
		i := &api.Intention{
			SourceName: operands[0], DestinationName: operands[1],
			SourceType: api.IntentionSourceConsul, Action: api.IntentionActionAllow, Meta: c.meta,
		}
		if c.deny {
			i.Action = api.IntentionActionDeny
		}
		return []*api.Intention{i}, nil
	}
	all := make([]*api.Intention, len(operands))
	for n, path := range operands {
		i := &api.Intention{SourceType: api.IntentionSourceConsul}
		if err := cli.ReadInto(path, i); err != nil {
			return nil, err
		}
		if len(i.Permissions) > 0 {
			return nil, fmt.Errorf("%s: L7 permissions must be set with `consul config write`, in a service-intentions entry", path)
		}
		i.ID = "" // that of the intention that was exported
		all[n] = fullSource(i)
	}
	return all, nil
}

// create creates an intention, or replaces the one for the same pair.
func (c *intentionCreateCommand) create(connect *api.Connect, i *api.Intention) error {
	source, err := wire.ParseIntentionSource(i.SourceName)
	peered := err == nil && source.Peer != "" // the API with IDs does not support a cluster peer's service
	if peered && len(i.Meta) > 0 {
		return errors.New("an intention for a cluster peer's service cannot have metadata")
	}
	was, _, err := connect.IntentionGetExact(i.SourceName, i.DestinationName, nil)
	switch {
	case err != nil:
		return err
	case peered && was != nil && wire.HasPeerPrefix(was.SourceName): // stored as a local name, without effect; the upsert replaces it
	case was != nil && !c.replace:
		return fmt.Errorf("the intention %s already exists; use -replace to replace it", fullSource(was))
	case was != nil && was.ID != "":
		i.ID = was.ID
		_, err = connect.IntentionUpdate(i, nil) //nolint:staticcheck // it keeps the ID
		return err
	case was == nil && !peered:
		_, _, err = connect.IntentionCreate(i, nil) //nolint:staticcheck // it gives an ID and a date
		if err == nil || len(i.Meta) > 0 {
			return err
		}
		// Servers of Consul refuse it where another intention for the destination has no ID.
	case len(i.Meta) > 0:
		return errors.New("the existing intention has no ID, so it cannot have metadata; delete it first")
	}
	_, err = connect.IntentionUpsert(i, nil)
	return err
}
