package operator

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/toprpc"
)

// topCommand shows the heaviest clients and the largest data.
type topCommand struct{ cli.HTTPCommand }

func newTopCommand(ui cli.UI) cli.Command {
	c := &topCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "operator top",
		Summary: "Show the heaviest clients and the largest data",
		About: `
Shows the tokens, addresses and routes that caused the most work in the last
30 to 60 seconds, the largest key prefixes and services, and the fullest
quotas. Requires operator:read, and works without a leader.

The figures cover all servers and the queried agent. A forwarded request is
counted at each of them that handles it, but not for the address of a server
that forwards it. Cost is an estimate of CPU time.`,
		Example: `
$ consul operator top

$ consul operator top -datacenter=dc2 -format=json`,
	})}
	c.DatacenterFlag()
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *topCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	top := new(toprpc.Top)
	if _, err := agent.Raw().Query("/v1/operator/top", top, c.Query()); err != nil {
		var status api.StatusError
		if errors.As(err, &status) && status.Code == http.StatusNotFound {
			return c.Failed("The agent runs HashiCorp Consul: point -http-addr at an upgraded agent")
		}
		return c.RequestFailed("fetching top usage", err)
	}
	c.Show(top, topText(top))
	for _, warning := range top.Warnings() {
		c.UI.Warn(cli.Printable(warning))
	}
	return 0
}

func topText(top *toprpc.Top) string {
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	load := func(l toprpc.RequestLoad) []string {
		return []string{l.Name, l.CostText(), number(l.Requests), number(l.Rejected), l.Size(), l.Description}
	}
	text := fmt.Sprintf("Requests in the last %ds at %s", top.WindowSeconds, cli.Printable(top.Sources())) +
		topTable("Token Cost Requests Rejected Traffic Description", top.Tokens, load) +
		topTable("Address Cost Requests Rejected Traffic", top.Addresses, load) +
		topTable("Route Cost Requests Rejected Traffic", top.Routes, load)
	s := top.Storage
	if s == nil {
		return text
	}
	stored := func(d toprpc.StoredData) []string { return []string{d.Title(), d.Size(), number(d.Count)} }
	return text + fmt.Sprintf("\n\nStored data at %s: %s", cli.Printable(s.Server), s.Size()) +
		topTable("Kind Size Objects", s.Kinds, stored) +
		topTable("Prefix Size Keys", s.Prefixes, stored) +
		topTable("Service Size Instances", s.Services, stored) +
		topTable("Quota Used Size Count", s.Quotas, func(q toprpc.QuotaUsage) []string {
			return []string{q.Title(), number(q.Percent()) + "%", q.Size(), q.CountText()}
		})
}

// topTable returns a blank line and a table, or "" if there are no items. It shortens long cells, which would widen every row.
func topTable[T any](header string, items []T, cells func(T) []string) string {
	const maxCell = 80
	if len(items) == 0 {
		return ""
	}
	rows := [][]string{strings.Fields(header)}
	for _, item := range items {
		row := cells(item)[:len(rows[0])]
		for i, cell := range row {
			if runes := []rune(cell); len(runes) > maxCell {
				cell = string(runes[:maxCell]) + "..."
			}
			row[i] = cli.Printable(cell)
		}
		rows = append(rows, row)
	}
	return "\n\n" + cli.Align(rows)
}
