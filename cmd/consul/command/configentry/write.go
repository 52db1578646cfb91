package configentry

import (
	"fmt"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// configWriteCommand sets a config entry.
type configWriteCommand struct {
	cli.HTTPCommand
	cas         bool
	modifyIndex uint64
}

func newConfigWriteCommand(ui cli.UI) cli.Command {
	c := &configWriteCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "config write",
		Operands: "FILE",
		Summary:  "Create or update a config entry",
		About: `
Writes the config entry in FILE (HCL or JSON), or from standard input for -.
With -cas, the write succeeds only if the entry has not changed since
-modify-index.`,
		Example: `
$ consul config write web.hcl
Config entry written: service-defaults/web`,
	})}
	c.ServerFlags()
	c.Flags.BoolVar(&c.cas, "cas", false, "check-and-set: write only if the entry's ModifyIndex equals -modify-index")
	c.Flags.Uint64Var(&c.modifyIndex, "modify-index", 0, "expected ModifyIndex `N`, for -cas; 0 for a new entry")
	return c
}

// Run implements cli.Command.
func (c *configWriteCommand) Run(args []string) int {
	agent, operands, ok := c.ParseAndConnect(args, 1, 1)
	if !ok {
		return 1
	}
	if err := cli.CheckModifyIndex(c.Flags, c.cas, c.modifyIndex); err != nil {
		return c.UsageError(err)
	}
	entry, err := readEntry(operands[0])
	if err != nil {
		return c.Failed("%s", cli.PrintableLines(err.Error()))
	}
	name := entryName{entry.GetKind(), entry.GetName()}
	done, entries := false, agent.ConfigEntries()
	if c.cas {
		done, _, err = entries.CAS(configentry.ForRequest(entry), c.modifyIndex, nil)
	} else {
		done, _, err = entries.Set(configentry.ForRequest(entry), nil)
	}
	switch {
	case err != nil:
		return c.RequestFailed("writing config entry "+name.String(), err)
	case !done:
		return c.Failed("Error writing config entry %s: CAS failed, it has changed since index %d", &name, c.modifyIndex)
	}
	c.UI.Output("Config entry written: " + cli.Printable(name.String()))
	if name.kind == api.ProxyDefaults {
		warnOfBroken(&c.HTTPCommand, agent)
	}
	if e, ok := entry.(*api.ServiceIntentionsConfigEntry); ok {
		var intentions []*api.Intention
		for _, s := range e.Sources {
			intentions = append(intentions, &api.Intention{SourceName: s.Name, DestinationName: e.Name, Permissions: s.Permissions})
		}
		c.WarnOfUnmatchable(agent, intentions...)
	}
	return 0
}

// readEntry reads a config entry from a file, or from standard input if path is -.
func readEntry(path string) (api.ConfigEntry, error) {
	raw, err := cli.ReadObject(path)
	if err != nil {
		return nil, fmt.Errorf("Error: %w", err)
	}
	entry, err := configentry.Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("Failed to decode config entry input: %w", err)
	}
	return entry, nil
}
