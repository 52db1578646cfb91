package operator

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

func newOperatorFeatureCommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "operator feature",
		Summary: "Inspect and set feature gates",
		About: `
Feature gates switch on the experimental features of Consul 2.1. This agent
implements none of those features, so its gates are always disabled.`,
		Example: `
$ consul operator feature list`,
	})
}

// featureCommand holds the flags and the output format that the subcommands share.
type featureCommand struct{ cli.HTTPCommand }

func (c *featureCommand) init(ui cli.UI, usage cli.Usage) {
	c.HTTPCommand = cli.NewHTTPCommand(ui, usage)
	c.ServerFlags()
	c.FormatFlag()
}

func (c *featureCommand) print(gates ...api.FeatureGate) int {
	rows := [][]string{{"Name", "Stage", "Desired", "Effective", "Eligible", "Source", "Reason", "Min Version", "Policy Index", "Status Index"}}
	for _, g := range gates {
		rows = append(rows, []string{
			cli.Printable(g.Name), cli.Printable(g.Stage),
			strconv.FormatBool(g.DesiredEnabled), strconv.FormatBool(g.EffectiveEnabled), strconv.FormatBool(g.Eligible),
			cli.Printable(g.Source), cli.Printable(g.Reason), cli.Printable(g.MinVersion),
			strconv.FormatUint(g.PolicyIndex, 10), strconv.FormatUint(g.StatusIndex, 10),
		})
	}
	c.Show(gates, cli.Align(rows))
	return 0
}

type featureListCommand struct{ featureCommand }

func newFeatureListCommand(ui cli.UI) cli.Command {
	c := &featureListCommand{}
	c.init(ui, cli.Usage{
		Name:    "operator feature list",
		Summary: "List the feature gates",
		About:   "Lists the datacenter's feature gates, with their desired and effective states.",
		Example: `
$ consul operator feature list`,
	})
	return c
}

// Run implements cli.Command.
func (c *featureListCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	gates, _, err := agent.Operator().FeatureGateList(c.Query())
	if err != nil {
		return c.RequestFailed("listing feature gates", err)
	}
	return c.print(gates...)
}

type featureGetCommand struct{ featureCommand }

func newFeatureGetCommand(ui cli.UI) cli.Command {
	c := &featureGetCommand{}
	c.init(ui, cli.Usage{
		Name:     "operator feature get",
		Operands: "NAME",
		Summary:  "Show a feature gate",
		About:    "Shows one feature gate. The JSON format includes its description.",
		Example: `
$ consul operator feature get -format=json localized-dns`,
	})
	return c
}

// Run implements cli.Command.
func (c *featureGetCommand) Run(args []string) int {
	agent, operands, ok := c.ParseAndConnect(args, 1, 1)
	if !ok {
		return 1
	}
	gate, _, err := agent.Operator().FeatureGateGet(operands[0], c.Query())
	if err != nil {
		return c.RequestFailed("reading the feature gate", err)
	}
	return c.print(*gate)
}

type featureSetCommand struct {
	featureCommand
	cas string
}

func newFeatureSetCommand(ui cli.UI) cli.Command {
	c := &featureSetCommand{}
	c.init(ui, cli.Usage{
		Name:     "operator feature set",
		Operands: "NAME enabled|disabled",
		Summary:  "Set a feature gate",
		About:    "Sets a feature gate. The agent rejects enabling a feature that it does not have.",
		Example: `
$ consul operator feature set localized-dns disabled`,
	})
	c.Flags.StringVar(&c.cas, "cas", "", "apply the change only if the policy index equals this `index`")
	return c
}

var gateStates = map[string]bool{"enabled": true, "true": true, "disabled": false, "false": false}

// Run implements cli.Command.
func (c *featureSetCommand) Run(args []string) int {
	agent, operands, ok := c.ParseAndConnect(args, 2, 2)
	if !ok {
		return 1
	}
	enabled, ok := gateStates[strings.ToLower(operands[1])]
	if !ok {
		return c.UsageError(fmt.Errorf("takes enabled or disabled, not %q", operands[1]))
	}
	if c.cas == "null" { // jq prints this for a missing index
		c.cas = ""
	}
	index, err := strconv.ParseUint(cmp.Or(c.cas, "0"), 10, 64)
	if err != nil {
		return c.UsageError(fmt.Errorf("takes a policy index for -cas, not %q", c.cas))
	}
	result, err := agent.Operator().FeatureGateSet(operands[0], enabled, index, nil)
	if err != nil {
		return c.RequestFailed("setting the feature gate", err)
	}
	if !result.Applied {
		return c.Failed("Feature gate was not updated because policy index %d did not match", index)
	}
	return c.print(result.Feature)
}
