package cluster

import (
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/consul/api"
	"github.com/hashicorp/serf/coordinate"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/identity"
)

// rttCommand estimates the round-trip time between two nodes.
type rttCommand struct {
	cli.HTTPCommand
	wan bool
}

func newRTTCommand(ui cli.UI) cli.Command {
	c := &rttCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "rtt",
		Summary:  "Estimate the round-trip time between two nodes",
		Operands: "NODE1 [NODE2]",
		About: `
Estimates the round-trip time between two nodes from their network
coordinates. NODE2 defaults to the agent's node. With -wan, both nodes are
servers, written as NAME.DATACENTER.`,
		Example: `
$ consul rtt n1 n2
Estimated n1 <-> n2 rtt: 0.610 ms (using LAN coordinates)

$ consul rtt -wan s1.dc1 s2.dc2`,
	})}
	c.FormatFlag()
	c.Flags.BoolVar(&c.wan, "wan", false, "use WAN coordinates, to compare servers")
	return c
}

// Run implements cli.Command.
func (c *rttCommand) Run(args []string) int {
	nodes, ok := c.Parse(args, 0, -1)
	if !ok {
		return 1
	}
	if n := len(nodes); n < 1 || n > 2 { // not left to parse, so that the text is Consul's
		return c.UsageError(errors.New("One or two node names must be specified"))
	}
	agent, ok := c.Client()
	if !ok {
		return 1
	}
	if len(nodes) == 1 {
		own, err := c.ownNode(agent)
		if err != nil {
			return c.Failed("Unable to look up agent info: %s", c.HTTP.Explain(err))
		}
		nodes = append(nodes, own)
	}
	query, source := lanCoordinates, "LAN"
	if c.wan {
		query, source = wanCoordinates, "WAN"
		for _, n := range nodes {
			if len(strings.Split(n, ".")) != 2 {
				return c.Failed("Node names must be specified as <node name>.<datacenter> with -wan")
			}
		}
	}
	known, err := query(agent)
	if err != nil {
		return c.Failed("Error getting coordinates: %s", c.HTTP.Explain(err))
	}
	from, to := commonSegment(known[identity.Fold(nodes[0])], known[identity.Fold(nodes[1])])
	for i, coord := range []*coordinate.Coordinate{from, to} {
		if coord == nil {
			return c.Failed("Could not find a coordinate for node %q", nodes[i])
		}
	}
	if !from.IsCompatibleWith(to) {
		return c.Failed("The coordinates of %q and %q cannot be compared", nodes[0], nodes[1])
	}
	estimate := struct {
		From, To, Pool string
		Milliseconds   float64
	}{nodes[0], nodes[1], source, from.DistanceTo(to).Seconds() * 1000}
	c.Show(estimate, cli.Printable(fmt.Sprintf("Estimated %s <-> %s rtt: %.3f ms (using %s coordinates)", nodes[0], nodes[1], estimate.Milliseconds, source)))
	return 0
}

// ownNode returns the name of the agent's node, and with -wan the datacenter after it.
func (c *rttCommand) ownNode(agent *api.Client) (string, error) {
	self, err := cli.ReadAgentConfig(agent)
	if err != nil {
		return "", err
	}
	name := self.NodeName
	if c.wan {
		name += "." + self.Datacenter
	}
	return name, nil
}

// coordinates has the coordinates of a node by network segment or, in the WAN pool, by area.
type coordinates map[string]*coordinate.Coordinate

// commonSegment returns the coordinates of two nodes in a segment that they share. If there is
// none, to is nil; if a is empty, both are nil.
func commonSegment(a, b coordinates) (from, to *coordinate.Coordinate) {
	for segment, coord := range a {
		from = coord
		if other := b[segment]; other != nil {
			return coord, other
		}
	}
	return from, nil
}

func (c coordinates) with(segment string, coord *coordinate.Coordinate) coordinates {
	if c == nil {
		c = coordinates{}
	}
	c[segment] = coord
	return c
}

// lanCoordinates returns the coordinates of the datacenter's nodes, by name in lower case.
func lanCoordinates(agent *api.Client) (map[string]coordinates, error) {
	entries, _, err := agent.Coordinate().Nodes(nil)
	known := map[string]coordinates{}
	for _, e := range entries {
		name := identity.Fold(e.Node)
		known[name] = known[name].with(e.Segment, e.Coord)
	}
	return known, err
}

// wanCoordinates returns the coordinates of the servers of all datacenters, by
// "name.datacenter" in lower case.
func wanCoordinates(agent *api.Client) (map[string]coordinates, error) {
	dcs, err := agent.Coordinate().Datacenters()
	known := map[string]coordinates{}
	for _, dc := range dcs {
		for _, e := range dc.Coordinates {
			name := identity.Fold(e.Node + "." + dc.Datacenter)
			known[name] = known[name].with(dc.AreaID, e.Coord)
		}
	}
	return known, err
}
