package operator

import (
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// autopilotGetCommand shows the autopilot configuration.
type autopilotGetCommand struct{ cli.HTTPCommand }

func newAutopilotGetCommand(ui cli.UI) cli.Command {
	c := &autopilotGetCommand{cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "operator autopilot get-config",
		Summary: "Show the Autopilot configuration",
		About: `
Shows the Autopilot configuration, which controls when new servers become
voters and when failed servers are removed.`,
		Example: `
$ consul operator autopilot get-config
CleanupDeadServers = true
LastContactThreshold = 200ms
MaxTrailingLogs = 250
MinQuorum = 0
ServerStabilizationTime = 10s
RedundancyZoneTag = ""
DisableUpgradeMigration = false
UpgradeVersionTag = ""`,
	})}
	c.ServerFlags()
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *autopilotGetCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	agent, ok := c.Client()
	if !ok {
		return 1
	}
	config, err := agent.Operator().AutopilotGetConfiguration(&api.QueryOptions{AllowStale: c.HTTP.Stale})
	if err != nil {
		return c.Failed("Error querying Autopilot configuration: %s", c.HTTP.Explain(err))
	}
	c.Show(config, autopilotConfigText(config))
	return 0
}

// autopilotConfigText formats the configuration, one setting a line.
func autopilotConfigText(c *api.AutopilotConfiguration) string {
	return strings.Join([]string{
		fmt.Sprintf("CleanupDeadServers = %v", c.CleanupDeadServers),
		fmt.Sprintf("LastContactThreshold = %v", c.LastContactThreshold),
		fmt.Sprintf("MaxTrailingLogs = %v", c.MaxTrailingLogs),
		fmt.Sprintf("MinQuorum = %v", c.MinQuorum),
		fmt.Sprintf("ServerStabilizationTime = %v", c.ServerStabilizationTime),
		fmt.Sprintf("RedundancyZoneTag = %q", c.RedundancyZoneTag),
		fmt.Sprintf("DisableUpgradeMigration = %v", c.DisableUpgradeMigration),
		fmt.Sprintf("UpgradeVersionTag = %q", c.UpgradeVersionTag),
	}, "\n")
}

// autopilotSetCommand changes the autopilot configuration.
type autopilotSetCommand struct {
	cli.HTTPCommand
	wanted api.AutopilotConfiguration
}

func newAutopilotSetCommand(ui cli.UI) cli.Command {
	c := &autopilotSetCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "operator autopilot set-config",
		Summary: "Update the Autopilot configuration",
		About: `
Updates the Autopilot configuration, which controls when new servers become
voters and when failed servers are removed. Settings without a flag are kept.`,
		Example: `
$ consul operator autopilot set-config -server-stabilization-time=30s -cleanup-dead-servers=false
Configuration updated!`,
	})}
	c.ServerFlags()
	w := &c.wanted
	w.LastContactThreshold, w.ServerStabilizationTime = new(api.ReadableDuration), new(api.ReadableDuration)
	c.Flags.BoolVar(&w.CleanupDeadServers, "cleanup-dead-servers", false, "remove failed servers once they have been replaced")
	c.Flags.Uint64Var(&w.MaxTrailingLogs, "max-trailing-logs", 0, "a server is unhealthy if its log is more than `N` entries behind the leader's")
	c.Flags.UintVar(&w.MinQuorum, "min-quorum", 0, "do not remove a failed server if fewer than `N` voters would remain")
	c.Flags.Var((*duration)(w.LastContactThreshold), "last-contact-threshold", "a server is unhealthy after `DURATION` without contact with the leader, such as 200ms")
	c.Flags.Var((*duration)(w.ServerStabilizationTime), "server-stabilization-time", "a new server must be healthy for `DURATION` before it becomes a voter")
	c.Flags.StringVar(&w.RedundancyZoneTag, "redundancy-zone-tag", "", "node_meta key `TAG` that defines redundancy zones, each with one voter and any number of standbys; empty disables zones")
	c.Flags.StringVar(&w.UpgradeVersionTag, "upgrade-version-tag", "", "node_meta key `TAG` that holds the version for upgrade migrations, in which new servers replace the old ones together; empty disables them")
	c.Flags.BoolVar(&w.DisableUpgradeMigration, "disable-upgrade-migration", false, "let new servers become voters without waiting for an upgrade migration")
	return c
}

// duration is the value of a flag that takes a duration of 0 or more.
type duration api.ReadableDuration

// String implements flag.Value. The flag package also calls it on a nil pointer.
func (d *duration) String() string {
	if d == nil || *d == 0 {
		return ""
	}
	return time.Duration(*d).String()
}

// Set implements flag.Value.
func (d *duration) Set(text string) error {
	parsed, err := time.ParseDuration(text)
	if err == nil && parsed < 0 {
		err = errors.New("must not be negative")
	}
	*d = duration(parsed)
	return err
}

// Run implements cli.Command.
func (c *autopilotSetCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	if !c.applyFlags(&api.AutopilotConfiguration{}) {
		return c.UsageError(errors.New("needs at least one setting to change"))
	}
	agent, ok := c.Client()
	if !ok {
		return 1
	}
	config, err := agent.Operator().AutopilotGetConfiguration(nil)
	if err != nil {
		return c.Failed("Error querying Autopilot configuration: %s", c.HTTP.Explain(err))
	}
	c.applyFlags(config)
	switch done, err := agent.Operator().AutopilotCASConfiguration(config, nil); {
	case err != nil:
		return c.Failed("Error setting Autopilot configuration: %s", c.HTTP.Explain(err))
	case !done:
		return c.Failed("Configuration could not be atomically updated, please try again: it was changed by another client in the meantime")
	}
	c.UI.Output("Configuration updated!")
	return 0
}

// applyFlags sets the values of the given flags in config, and reports whether there were any.
func (c *autopilotSetCommand) applyFlags(config *api.AutopilotConfiguration) (changed bool) {
	setters := map[string]func(){
		"cleanup-dead-servers":      func() { config.CleanupDeadServers = c.wanted.CleanupDeadServers },
		"max-trailing-logs":         func() { config.MaxTrailingLogs = c.wanted.MaxTrailingLogs },
		"min-quorum":                func() { config.MinQuorum = c.wanted.MinQuorum },
		"last-contact-threshold":    func() { config.LastContactThreshold = c.wanted.LastContactThreshold },
		"server-stabilization-time": func() { config.ServerStabilizationTime = c.wanted.ServerStabilizationTime },
		"redundancy-zone-tag":       func() { config.RedundancyZoneTag = c.wanted.RedundancyZoneTag },
		"disable-upgrade-migration": func() { config.DisableUpgradeMigration = c.wanted.DisableUpgradeMigration },
		"upgrade-version-tag":       func() { config.UpgradeVersionTag = c.wanted.UpgradeVersionTag },
	}
	c.Flags.Visit(func(f *flag.Flag) {
		if set := setters[f.Name]; set != nil {
			set()
			changed = true
		}
	})
	return changed
}
