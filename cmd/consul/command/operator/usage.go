package operator

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

func newOperatorUsageCommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "operator usage",
		Summary: "Show usage statistics",
		About:   "Shows usage statistics for the catalog.",
		Example: `
$ consul operator usage instances`,
	})
}

// usageInstancesCommand counts services and their instances.
type usageInstancesCommand struct {
	cli.HTTPCommand
	all, billable, connect bool
}

func newUsageInstancesCommand(ui cli.UI) cli.Command {
	c := &usageInstancesCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "operator usage instances",
		Summary: "Count services and their instances",
		About: `
Counts a datacenter's services and instances, and its service mesh instances
by kind. "Billable" is Consul's term for all instances except proxies,
gateways and the servers themselves.`,
		Example: `
$ consul operator usage instances
Billable Service Instances Total: 3
dc1 Billable Service Instances: 3

Billable Services
Services      Service instances
2             3

Connect Services
Type                     Service instances
api-gateway              0
connect-native           0
connect-proxy            1
...`,
	})}
	c.ServerFlags()
	c.FormatFlag("billable", "connect")
	c.Flags.BoolVar(&c.all, "all-datacenters", false, "include all datacenters")
	c.Flags.BoolVar(&c.billable, "billable", false, "show only billable services")
	c.Flags.BoolVar(&c.connect, "connect", false, "show only service mesh services")
	return c
}

// Run implements cli.Command.
func (c *usageInstancesCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	switch {
	case !ok:
		return 1
	case c.billable && c.connect:
		return c.UsageError(errors.New("takes -billable or -connect, not both"))
	}
	options := c.Query()
	options.Global = c.all
	answer, _, err := agent.Operator().Usage(options)
	if err != nil {
		return c.RequestFailed("fetching usage information", err)
	}
	var parts []string
	if !c.connect {
		parts = append(parts, billableTotals(answer.Usage), "Billable Services\n"+billableTable(answer.Usage, c.all))
	}
	if !c.billable {
		parts = append(parts, "Connect Services\n"+meshTable(answer.Usage, c.all))
	}
	c.Show(answer, strings.Join(parts, "\n\n"))
	return 0
}

// billableTotals has a line for all datacenters together and one for each.
func billableTotals(usage map[string]api.ServiceUsage) string {
	total, lines := 0, []string{""}
	for _, dc := range slices.Sorted(maps.Keys(usage)) {
		n := usage[dc].BillableServiceInstances
		total += n
		lines = append(lines, fmt.Sprintf("%s Billable Service Instances: %d", cli.Printable(dc), n))
	}
	lines[0] = fmt.Sprintf("Billable Service Instances Total: %d", total)
	return strings.Join(lines, "\n")
}

// billableTable has a row for each datacenter.
func billableTable(usage map[string]api.ServiceUsage, datacenters bool) string {
	rows := [][]string{{"Datacenter", "Services", "Service instances"}}
	services, instances := 0, 0
	for _, dc := range slices.Sorted(maps.Keys(usage)) {
		u := usage[dc]
		rows = append(rows, []string{cli.Printable(dc), strconv.Itoa(u.Services), strconv.Itoa(u.BillableServiceInstances)})
		services, instances = services+u.Services, instances+u.BillableServiceInstances
	}
	return usageTable(rows, []string{"Total", strconv.Itoa(services), strconv.Itoa(instances)}, datacenters)
}

// meshTable has a row for each kind of service in each datacenter.
func meshTable(usage map[string]api.ServiceUsage, datacenters bool) string {
	rows := [][]string{{"Datacenter", "Type", "Service instances"}}
	instances := 0
	for _, dc := range slices.Sorted(maps.Keys(usage)) {
		kinds := usage[dc].ConnectServiceInstances
		for _, kind := range slices.Sorted(maps.Keys(kinds)) {
			rows = append(rows, []string{cli.Printable(dc), cli.Printable(kind), strconv.Itoa(kinds[kind])})
			instances += kinds[kind]
		}
	}
	return usageTable(rows, []string{"Total", "", strconv.Itoa(instances)}, datacenters)
}

// usageTable formats rows, with the total below them, or without both the total and the first
// column if there is one datacenter only.
func usageTable(rows [][]string, total []string, datacenters bool) string {
	if datacenters {
		return cli.AlignWith(cli.WideGap, append(rows, nil, total))
	}
	for i := range rows {
		rows[i] = rows[i][1:]
	}
	return cli.AlignWith(cli.WideGap, rows)
}
