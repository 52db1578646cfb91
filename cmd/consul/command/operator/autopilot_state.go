package operator

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// autopilotStateCommand shows the health of the servers, as the leader sees it.
type autopilotStateCommand struct{ cli.HTTPCommand }

func newAutopilotStateCommand(ui cli.UI) cli.Command {
	c := &autopilotStateCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "operator autopilot state",
		Summary: "Show the health of the servers",
		About: `
Shows the leader's view of the servers: whether each is healthy and since
when, its last log index, and how many servers can fail before the cluster
loses its quorum.`,
		Example: `
$ consul operator autopilot state

$ consul operator autopilot state -format=json`,
	})}
	c.ServerFlags()
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *autopilotStateCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	agent, ok := c.Client()
	if !ok {
		return 1
	}
	var answer json.RawMessage
	_, err := agent.Raw().Query("/v1/operator/autopilot/state", &answer, &api.QueryOptions{AllowStale: c.HTTP.Stale})
	state, reasons := new(api.AutopilotState), new(unhealthyReasons)
	if err == nil {
		err = errors.Join(json.Unmarshal(answer, state), json.Unmarshal(answer, reasons))
	}
	if err != nil {
		return c.Failed("Error querying Autopilot state: %s", c.HTTP.Explain(err))
	}
	c.Show(state, autopilotStateText(state, reasons))
	return 0
}

// unhealthyReasons is the part of the state that the official client does not know.
type unhealthyReasons struct {
	Servers map[string]struct{ UnhealthyReason string }
}

// autopilotStateText formats the state as Consul does. A server that is not healthy has one more line, with the reason.
func autopilotStateText(state *api.AutopilotState, reasons *unhealthyReasons) string {
	lines := []string{
		fmt.Sprintf("Healthy:                      %v", state.Healthy),
		fmt.Sprintf("Failure Tolerance:            %d", state.FailureTolerance),
		fmt.Sprintf("Optimistic Failure Tolerance: %d", state.OptimisticFailureTolerance),
		"Leader:                       " + cli.Printable(state.Leader),
		"Voters:",
	}
	lines = appendIDs(lines, "   ", state.Voters)
	if len(state.ReadReplicas) > 0 {
		lines = appendIDs(append(lines, "Read Replicas:"), "   ", state.ReadReplicas)
	}
	lines = append(lines, autopilotZoneLines(state.RedundancyZones)...)
	lines = append(lines, autopilotUpgradeLines(state.Upgrade)...)
	lines = append(lines, "Servers:")
	for _, id := range slices.Sorted(maps.Keys(state.Servers)) {
		lines = append(lines, autopilotServerLines(id, state.Servers[id], reasons.Servers[id].UnhealthyReason)...)
	}
	return strings.Join(lines, "\n")
}

func appendIDs(lines []string, indent string, ids []string) []string {
	for _, id := range ids {
		lines = append(lines, indent+cli.Printable(id))
	}
	return lines
}

func autopilotZoneLines(zones map[string]api.AutopilotZone) (lines []string) {
	if len(zones) > 0 {
		lines = append(lines, "Redundancy Zones:")
	}
	for _, name := range slices.Sorted(maps.Keys(zones)) {
		lines = append(lines, "   "+cli.Printable(name)+":", fmt.Sprintf("      Failure Tolerance: %d", zones[name].FailureTolerance), "      Voters:")
		lines = appendIDs(lines, "         ", zones[name].Voters)
		lines = appendIDs(append(lines, "      Servers:"), "         ", zones[name].Servers)
	}
	return lines
}

func autopilotUpgradeLines(u *api.AutopilotUpgrade) []string {
	if u == nil {
		return nil
	}
	lines := []string{"Upgrade:", "   Status:         " + cli.Printable(string(u.Status)), "   Target Version: " + cli.Printable(u.TargetVersion)}
	for _, list := range []struct {
		title string
		ids   []string
	}{
		{"Target Version Voters", u.TargetVersionVoters},
		{"Target Version Non-Voters", u.TargetVersionNonVoters},
		{"Target Version ReadReplicas", u.TargetVersionReadReplicas},
		{"Other Version Voters", u.OtherVersionVoters},
		{"Other Version Non-Voters", u.OtherVersionNonVoters},
		{"Other Version ReadReplicas", u.OtherVersionReadReplicas},
	} {
		if len(list.ids) > 0 {
			lines = appendIDs(append(lines, "   "+list.title+":"), "      ", list.ids)
		}
	}
	return lines
}

func autopilotServerLines(id string, s api.AutopilotServer, unhealthyReason string) []string {
	lines := []string{
		"   " + cli.Printable(id),
		"      Name:         " + cli.Printable(s.Name),
		"      Address:      " + cli.Printable(s.Address),
		"      Version:      " + cli.Printable(s.Version),
		"      Status:       " + cli.Printable(string(s.Status)),
		"      Node Type:    " + cli.Printable(string(s.NodeType)),
		"      Node Status:  " + cli.Printable(s.NodeStatus),
		fmt.Sprintf("      Healthy:      %v", s.Healthy),
	}
	if unhealthyReason != "" {
		lines = append(lines, "      Reason:       "+cli.Printable(unhealthyReason))
	}
	lines = append(lines,
		"      Stable Since: "+s.StableSince.UTC().Format("2006-01-02T15:04:05Z"),
		"      Last Contact: "+s.LastContact.String(),
		fmt.Sprintf("      Last Term:    %d", s.LastTerm),
		fmt.Sprintf("      Last Index:   %d", s.LastIndex),
	)
	if s.RedundancyZone != "" {
		lines = append(lines, "      Redundancy Zone: "+cli.Printable(s.RedundancyZone))
	}
	if s.UpgradeVersion != "" {
		lines = append(lines, "      Upgrade Version: "+cli.Printable(s.UpgradeVersion))
	}
	if s.ReadReplica {
		lines = append(lines, "      Read Replica: true")
	}
	if len(s.Meta) > 0 {
		lines = append(lines, "      Meta")
	}
	for _, key := range slices.Sorted(maps.Keys(s.Meta)) {
		lines = append(lines, fmt.Sprintf("         %q: %q", key, s.Meta[key]))
	}
	for i, line := range lines {
		lines[i] = strings.TrimRight(line, " ")
	}
	return lines
}
