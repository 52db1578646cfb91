package mesh

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages"
)

// connectProxiesCommand lists the proxies that an agent configures.
type connectProxiesCommand struct{ cli.HTTPCommand }

func newConnectProxiesCommand(ui cli.UI) cli.Command {
	c := &connectProxiesCommand{cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "connect proxies",
		Summary: "List the proxies that are connected to the agent",
		About: `
Lists the proxies that get their configuration from this agent, with each
proxy's Envoy version or "built-in", when it connected, and when its
configuration last changed. Any rejected configuration, unusable settings and
missing data are listed under the proxy. A port that a proxy cannot bind is
reported only by the proxy itself, in its log. After a reload, a proxy is also
listed for each old process that is still draining.`,
		Example: `
$ consul connect proxies
Proxy              Envoy     Connected             Configured
db-sidecar-proxy   built-in  2026-03-04T05:06:07Z  2026-03-04T05:06:08Z
web-sidecar-proxy  1.40.0    2026-03-04T05:06:07Z  -
  unknown: the registration: this agent has no such service`,
	})}
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *connectProxiesCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	var proxies []messages.ConnectedProxy
	if _, err := agent.Raw().Query("/v1/agent/proxies", &proxies, nil); err != nil {
		return c.RequestFailed("listing the proxies", err)
	}
	if len(proxies) == 0 {
		c.ShowJSON(proxies)
		c.UI.Warn("No proxy is connected to this agent.")
		return 0
	}
	c.Show(proxies, proxiesTable(proxies))
	return 0
}

// proxiesTable is a row for each proxy, and below it a line for each trouble that it has.
func proxiesTable(proxies []messages.ConnectedProxy) string {
	rows := [][]string{{"Proxy", "Envoy", "Connected", "Configured"}}
	for _, p := range proxies {
		name := p.ID
		if p.Node != "" {
			name = p.Node + "/" + p.ID
		}
		version := cmp.Or(p.EnvoyVersion, "-")
		if p.BuiltIn {
			version = "built-in"
		}
		rows = append(rows, []string{cli.Printable(name), cli.Printable(version), shortTime(p.Connected), shortTime(p.Described)})
	}
	lines := strings.Split(cli.Align(rows), "\n")
	text := lines[:1:1]
	for i, p := range proxies {
		text = append(text, lines[i+1])
		if r := p.LastRefusal; r != nil {
			text = append(text, "  rejected at "+shortTime(r.Time)+": "+cli.Printable(strings.Join(r.Resources, ", "))+": "+cli.Printable(r.Reason))
		}
		if p.Problem != "" {
			text = append(text, "  cannot be used: "+cli.Printable(strings.ReplaceAll(p.Problem, "\n", "; ")))
		}
		for i, u := range p.Unknown {
			if i == maxUnknown {
				text = append(text, "  unknown: "+strconv.Itoa(len(p.Unknown)-i)+" more")
				break
			}
			text = append(text, "  unknown: "+cli.Printable(u))
		}
	}
	return strings.Join(text, "\n")
}

// maxUnknown is how many unknown things are listed for a proxy. Often there is one cause for all.
const maxUnknown = 5

// shortTime formats a time in UTC, to the second.
func shortTime(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format(time.RFC3339)
}
