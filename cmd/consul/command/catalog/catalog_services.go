package catalog

import (
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// catalogServicesCommand lists services.
type catalogServicesCommand struct {
	cli.HTTPCommand
	node string
	meta cli.Pairs
	tags bool
}

func newCatalogServicesCommand(ui cli.UI) cli.Command {
	c := &catalogServicesCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "catalog services",
		Summary: "List the services in a datacenter",
		About: `
Lists the service names in the catalog in alphabetical order, optionally
filtered by node or node metadata.`,
		Example: `
$ consul catalog services
consul
web

$ consul catalog services -node=web-1 -tags
web      blue,v1`,
	})}
	c.ServerFlags()
	c.FormatFlag()
	c.Flags.StringVar(&c.node, "node", "", "list only services on the node `NAME_OR_ID`")
	c.Flags.Var(&c.meta, "node-meta", "list only services on nodes with the metadata `KEY=VALUE`; can be repeated")
	c.Flags.BoolVar(&c.tags, "tags", false, "show each service's tags")
	return c
}

// Run implements cli.Command.
func (c *catalogServicesCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	services, err := c.services(agent.Catalog())
	if err != nil {
		return c.RequestFailed("listing services", err)
	}
	if text := serviceLines(services, c.tags); c.tags {
		c.Show(services, text)
	} else {
		c.Show(slices.Sorted(maps.Keys(services)), text)
	}
	if len(services) == 0 {
		return nothingMatches(&c.HTTPCommand, "services")
	}
	return 0
}

// services returns the tags of services by name.
func (c *catalogServicesCommand) services(catalog *api.Catalog) (map[string][]string, error) {
	options := c.Query()
	options.NodeMeta = c.meta
	if c.node == "" {
		services, _, err := catalog.Services(options)
		return services, err
	}
	node, _, err := catalog.Node(c.node, options)
	if err != nil || node == nil {
		return map[string][]string{}, err
	}
	services := map[string][]string{}
	for _, s := range node.Services {
		tags := slices.Concat(services[s.Service], s.Tags)
		slices.Sort(tags)
		services[s.Service] = append([]string{}, slices.Compact(tags)...)
	}
	return services, nil
}

func serviceLines(services map[string][]string, tags bool) string {
	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(services)) {
		row := []string{cli.Printable(name)}
		if tags {
			row = append(row, cli.Printable(strings.Join(services[name], ",")))
		}
		rows = append(rows, row)
	}
	return cli.AlignWith(cli.WideGap, rows)
}
