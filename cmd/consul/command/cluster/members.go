package cluster

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/agentrpc"
)

// mainTags are the tags that members prints without -detailed, in the order of Consul's
// documentation.
var mainTags = []string{"role", "dc", "vsn", "vsn_min", "vsn_max", "port", "bootstrap", "expect"}

// membersCommand lists the members of a gossip pool.
type membersCommand struct {
	rpcOrHTTPCommand
	detailed, wan               bool
	datacenter, filter, segment string
	status, role                cli.Pattern
}

func newMembersCommand(ui cli.UI) cli.Command {
	c := &membersCommand{rpcOrHTTPCommand: newRPCOrHTTPCommand(ui, cli.Usage{
		Name:    "members",
		Summary: "List the cluster's members",
		About: `
Lists the members of the gossip pool, as seen by this agent. Members that have
failed or left are listed until they are reaped. By default, the output is one
line of tags per member over RPC, as in Consul 0.x, and a table over HTTP.
With -detailed, agents that run actor-consul are identified by the tag
actor_consul.

The exit status is 2 if no member matches.`,
		Example: `
$ consul members
alder  10.1.10.38:8301  alive  role=consul,dc=dc1,vsn=2,…

$ consul members -status=failed -format=json`,
	})}
	c.Flags.BoolVar(&c.detailed, "detailed", false, "show all tags")
	c.Flags.StringVar(&c.datacenter, "datacenter", "", "list only members in the datacenter `NAME`")
	c.Flags.StringVar(&c.filter, "filter", "", "filter `EXPRESSION`; uses HTTP")
	c.onlyHTTP("filter")
	c.FormatFlagOf(cli.Choice{Options: []string{"line", "table", "json"}}, "line (the default over RPC), table (the default over HTTP) or json")
	c.Flags.Var(&c.role, "role", "list only members whose role tag matches `REGEXP`: consul for servers, node for clients")
	c.Flags.StringVar(&c.segment, "segment", "", "list only servers and members of the network segment `NAME`")
	c.Flags.Var(&c.status, "status", "list only members whose status matches `REGEXP`: alive, leaving, left or failed")
	c.Flags.BoolVar(&c.wan, "wan", false, "list the WAN pool: the servers of all datacenters")
	return c
}

// Run implements cli.Command.
func (c *membersCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	agent, ok := c.dial()
	if !ok {
		return 1
	}
	defer agent.Close()
	members, err := agent.Members(membersQuery{wan: c.wan, filter: c.filter})
	if err != nil {
		return c.RequestFailed("retrieving members", err)
	}
	members = slices.DeleteFunc(members, func(m agentrpc.Member) bool { return !c.wanted(m) })
	if len(members) == 0 {
		c.Failed("No members match")
		return cli.ExitNoMatch
	}
	slices.SortFunc(members, func(a, b agentrpc.Member) int { return cmp.Compare(a.Name, b.Name) })
	text := membersLines
	if _, overHTTP := agent.(httpAgent); c.Format.Word == "table" || c.Format.Word == "" && overHTTP {
		text = membersTable
	}
	if c.WantsJSON() {
		c.ShowJSON(membersJSON(members))
	} else {
		c.UI.Output(text(members, c.detailed))
	}
	return 0
}

// wanted reports whether a member matches the flags.
func (c *membersCommand) wanted(m agentrpc.Member) bool {
	return c.status.Matches(m.Status) && c.role.Matches(m.Tags["role"]) &&
		(c.datacenter == "" || m.Tags["dc"] == c.datacenter) &&
		(c.segment == "" || c.segment == api.AllSegments || m.Tags["role"] == "consul" || m.Tags["segment"] == c.segment)
}

// membersLines formats a line for each member: name, address, status and tags.
func membersLines(members []agentrpc.Member, detailed bool) string {
	rows := make([][]string, len(members))
	for i, m := range members {
		rows[i] = []string{cli.Printable(m.Name), memberAddr(m), m.Status, tagList(m.Tags, detailed)}
	}
	return cli.Align(rows)
}

// tagList formats the main tags in their order and, with all, the other tags by name.
func tagList(tags map[string]string, all bool) string {
	names := slices.Clone(mainTags)
	if all {
		for _, name := range slices.Sorted(maps.Keys(tags)) {
			if !slices.Contains(mainTags, name) {
				names = append(names, name)
			}
		}
	}
	var list []string
	for _, name := range names {
		if value, ok := tags[name]; ok {
			list = append(list, cli.Printable(name+"="+value))
		}
	}
	return strings.Join(list, ",")
}

// membersTable formats a table with the columns of Consul 1.x.
func membersTable(members []agentrpc.Member, detailed bool) string {
	rows := [][]string{{"Node", "Address", "Status", "Type", "Build", "Protocol", "DC", "Partition", "Segment"}}
	if detailed {
		rows = [][]string{{"Node", "Address", "Status", "Tags"}}
	}
	for _, m := range members {
		row := []string{m.Name, memberAddr(m), m.Status}
		if detailed {
			row = append(row, tagList(m.Tags, true))
		} else {
			row = append(row, memberColumns(m.Tags)...)
		}
		for i := range row {
			row[i] = cli.Printable(row[i])
		}
		rows = append(rows, row)
	}
	return cli.Align(rows)
}

// memberColumns returns the cells that come from tags: Type, Build, Protocol, DC, Partition
// and Segment.
func memberColumns(tags map[string]string) []string {
	kind, segment := "unknown", ""
	switch tags["role"] {
	case "consul":
		kind, segment = "server", "<all>"
	case "node":
		kind, segment = "client", cmp.Or(tags["segment"], "<default>")
	}
	build, _, _ := strings.Cut(tags["build"], ":") // 1.19.2:0123abcd
	return []string{kind, cmp.Or(build, "< 0.3"), tags["vsn"], tags["dc"], cmp.Or(tags["ap"], "default"), segment}
}

func memberAddr(m agentrpc.Member) string {
	return net.JoinHostPort(m.Addr.String(), strconv.Itoa(int(m.Port)))
}

// shownMember has the field names of the HTTP API. The status is a word, where the HTTP API has a number.
type shownMember struct {
	Name                                  string
	Addr                                  string
	Port                                  uint16
	Tags                                  map[string]string
	Status                                string
	ProtocolMin, ProtocolMax, ProtocolCur uint8
	DelegateMin, DelegateMax, DelegateCur uint8
}

func membersJSON(members []agentrpc.Member) []shownMember {
	list := make([]shownMember, len(members))
	for i, m := range members {
		list[i] = shownMember{
			Name: m.Name, Addr: m.Addr.String(), Port: m.Port, Tags: m.Tags, Status: m.Status,
			ProtocolMin: m.ProtocolMin, ProtocolMax: m.ProtocolMax, ProtocolCur: m.ProtocolCur,
			DelegateMin: m.DelegateMin, DelegateMax: m.DelegateMax, DelegateCur: m.DelegateCur,
		}
	}
	return list
}
