package catalog

import (
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// catalogNodesCommand lists nodes.
type catalogNodesCommand struct {
	cli.HTTPCommand
	detailed              bool
	filter, near, service string
	meta                  cli.Pairs
}

func newCatalogNodesCommand(ui cli.UI) cli.Command {
	c := &catalogNodesCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "catalog nodes",
		Summary: "List the nodes in a datacenter",
		About: `
Lists the nodes in the catalog, optionally filtered by metadata or service.
Nodes are sorted by name, or by round-trip time with -near.`,
		Example: `
$ consul catalog nodes
Node   ID        Address   DC
web-1  1b662d97  10.4.5.3  dc1

$ consul catalog nodes -service=web -near=_agent -detailed`,
	})}
	c.ServerFlags()
	c.FormatFlag("detailed")
	c.Flags.BoolVar(&c.detailed, "detailed", false, "show full IDs, tagged addresses and metadata")
	c.Flags.StringVar(&c.filter, "filter", "", "filter `EXPRESSION`, such as 'Meta.rack == r1'")
	c.Flags.StringVar(&c.near, "near", "", "sort by round-trip time from the node `NAME`; _agent means the agent's node")
	c.Flags.Var(&c.meta, "node-meta", "list only nodes with the metadata `KEY=VALUE`; can be repeated")
	c.Flags.StringVar(&c.service, "service", "", "list only nodes that run the service `NAME`")
	return c
}

// Run implements cli.Command.
func (c *catalogNodesCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	nodes, err := c.nodes(agent.Catalog())
	if err != nil {
		return c.RequestFailed("listing nodes", err)
	}
	if len(nodes) == 0 {
		c.ShowJSON(nodes)
		return nothingMatches(&c.HTTPCommand, "nodes")
	}
	c.Show(nodes, nodeTable(nodes, c.detailed))
	return 0
}

func (c *catalogNodesCommand) nodes(catalog *api.Catalog) ([]*api.Node, error) {
	options := c.Query()
	options.Near, options.NodeMeta, options.Filter = c.near, c.meta, c.filter
	if c.service == "" {
		nodes, _, err := catalog.Nodes(options)
		return nodes, err
	}
	instances, _, err := catalog.Service(c.service, "", options)
	return nodesOf(instances), err
}

// nodesOf returns the nodes of service instances, each once, in the same order.
func nodesOf(instances []*api.CatalogService) []*api.Node {
	var nodes []*api.Node
	seen := map[string]bool{}
	for _, s := range instances {
		if seen[s.Node] {
			continue
		}
		seen[s.Node] = true
		nodes = append(nodes, &api.Node{
			ID: s.ID, Node: s.Node, Address: s.Address, Datacenter: s.Datacenter,
			TaggedAddresses: s.TaggedAddresses, Meta: s.NodeMeta,
		})
	}
	return nodes
}

// nodeTable has a line for each node.
func nodeTable(nodes []*api.Node, detailed bool) string {
	rows := [][]string{{"Node", "ID", "Address", "DC"}}
	if detailed {
		rows[0] = append(rows[0], "TaggedAddresses", "Meta")
	}
	for _, n := range nodes {
		id, _, _ := strings.Cut(n.ID, "-")
		row := []string{n.Node, id, n.Address, n.Datacenter}
		if detailed {
			row[1] = n.ID
			row = append(row, cli.JoinPairs(n.TaggedAddresses, ", "), cli.JoinPairs(n.Meta, ", "))
		}
		for i := range row {
			row[i] = cli.Printable(row[i])
		}
		rows = append(rows, row)
	}
	return cli.Align(rows)
}
