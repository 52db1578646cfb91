package mesh

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/envoy/admin"
)

// adminEndpointEnv is the environment variable with the address of Envoy's admin interface.
const adminEndpointEnv = "ENVOY_ADMIN_ENDPOINT"

// envoyCommand is a command that asks a running Envoy, or built-in proxies. Only for these does it need an agent.
type envoyCommand struct {
	cli.HTTPCommand
	endpoint, service string
}

func newEnvoyCommand(ui cli.UI, u cli.Usage) envoyCommand {
	c := envoyCommand{HTTPCommand: cli.NewHTTPCommand(ui, u)}
	c.ServerFlags()
	return c
}

func (c *envoyCommand) endpointFlag() {
	c.Flags.StringVar(&c.endpoint, "envoy-admin-endpoint", "", "`ADDR` of the proxy's admin interface (default $"+adminEndpointEnv+", or localhost:19000)")
	c.Flags.StringVar(&c.service, "service", "", "check only the built-in proxies of the service `NAME`")
}

// envoy returns the admin interface. If ok is false, it has printed the error.
func (c *envoyCommand) envoy() (e *admin.Envoy, ok bool) {
	host, port, err := net.SplitHostPort(cmp.Or(c.endpoint, os.Getenv(adminEndpointEnv), "localhost:19000"))
	if err != nil {
		c.Failed("Invalid Envoy Admin endpoint: %s", err)
		return nil, false
	}
	ip, err := net.ResolveIPAddr("ip", host)
	if err != nil {
		c.Failed("Failed to resolve Envoy admin endpoint: %s", err)
		return nil, false
	}
	return admin.New(net.JoinHostPort(ip.String(), port)), true
}

const adminAdvice = "Check that the proxy is running, and pass its -admin-bind address with -envoy-admin-endpoint.\n" +
	"The built-in proxy has an admin interface only if it is started with -admin-bind=localhost:19000."

// troubleshootUpstreamsCommand lists what an Envoy can reach.
type troubleshootUpstreamsCommand struct{ envoyCommand }

func newTroubleshootUpstreamsCommand(ui cli.UI) cli.Command {
	c := &troubleshootUpstreamsCommand{newEnvoyCommand(ui, cli.Usage{
		Name:    "troubleshoot upstreams",
		Summary: "List a proxy's upstreams",
		About: `
Lists the upstream services that the local proxy can reach. Use "consul
troubleshoot proxy" to check the connection to one of them.`,
		Example: `
$ consul troubleshoot upstreams
==> Upstreams (explicit upstreams only) (1)

  db
==> Upstream IPs (transparent proxy only) (0)`,
	})}
	c.endpointFlag()
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *troubleshootUpstreamsCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	e, ok := c.envoy()
	if !ok {
		return 1
	}
	ctx, cancel := cli.SignalContext()
	defer cancel()
	if all, ok := e.BuiltIn(ctx); ok {
		return c.listBuiltIn(all)
	}
	all, err := e.Upstreams(ctx)
	if err != nil {
		c.Failed("error calling GetUpstreams: %s", err)
		return c.Failed("%s", adminAdvice)
	}
	c.Show(all, upstreamsText(all))
	return 0
}

func upstreamsText(all *admin.Upstreams) string {
	var b strings.Builder
	fmt.Fprintf(&b, "==> Upstreams (explicit upstreams only) (%d)\n\n", len(all.IDs))
	for _, id := range all.IDs {
		b.WriteString(cli.Gap + cli.Printable(id) + "\n")
	}
	fmt.Fprintf(&b, "==> Upstream IPs (transparent proxy only) (%d)\n", len(all.IPs))
	rows := [][]string{{"IPs", "Virtual", "Cluster Names"}}
	for _, ip := range all.IPs {
		rows = append(rows, []string{cli.Printable(strings.Join(ip.Addresses, ", ")), strconv.FormatBool(ip.HTTP), cli.Printable(strings.Join(ip.Clusters, ", "))})
	}
	b.WriteString(cli.Align(rows) + `

If you cannot find the upstream address or cluster for a transparent proxy upstream:
  -> Check intentions: Envoy knows only the services that intentions allow it to reach.
  -> Check the address: it must be the one that DNS returns, as with ` + "`dig backend.virtual.consul`.")
	return b.String()
}

// troubleshootProxyCommand follows the way to an upstream through an Envoy.
type troubleshootProxyCommand struct {
	envoyCommand
	id, ip string
}

func newTroubleshootProxyCommand(ui cli.UI) cli.Command {
	c := &troubleshootProxyCommand{envoyCommand: newEnvoyCommand(ui, cli.Usage{
		Name:    "troubleshoot proxy",
		Summary: "Diagnose a proxy's connection to an upstream",
		About: `
Checks the local proxy's path to an upstream service: certificates,
configuration and healthy instances. It reports each problem and how to fix
it.

For a built-in proxy, it also checks intentions, and makes the proxy connect
to some instances to verify their certificates and protocol.

The exit status is 0 if all checks pass, 2 if one finds a problem, and 1 if
the checks cannot run.`,
		Example: `
$ consul troubleshoot proxy -upstream-envoy-id=db

$ consul troubleshoot proxy -upstream-ip=240.0.0.1`,
	})}
	c.endpointFlag()
	c.FormatFlag()
	c.Flags.StringVar(&c.id, "upstream-envoy-id", "", "`ID` of the upstream, as shown by \"consul troubleshoot upstreams\"")
	c.Flags.StringVar(&c.ip, "upstream-ip", "", "`IP` address of the upstream, for a transparent proxy")
	return c
}

// Run implements cli.Command.
func (c *troubleshootProxyCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	if c.id == "" && c.ip == "" {
		c.Failed("-upstream-envoy-id OR -upstream-ip is required.")
		return c.Failed("Please run `consul troubleshoot upstreams` to find the corresponding upstream.")
	}
	var ip netip.Addr
	if c.id == "" {
		var err error
		if ip, err = netip.ParseAddr(c.ip); err != nil {
			return c.UsageError(errors.New("-upstream-ip takes an IP address, such as 240.0.0.1"))
		}
	}
	e, ok := c.envoy()
	if !ok {
		return 1
	}
	ctx, cancel := cli.SignalContext()
	defer cancel()
	if all, ok := e.BuiltIn(ctx); ok {
		agent, err := cli.NewClient(c.HTTP.Config())
		if err != nil {
			return c.Failed("%s", err)
		}
		return c.checkBuiltIn(ctx, e, all, agent, ip)
	}
	found, err := e.Check(ctx, c.id, ip, time.Now())
	if err != nil {
		c.Failed("Error running the tests: %s", err)
		return c.Failed("%s", adminAdvice)
	}
	c.Show([]proxyFindings{{Findings: found}}, findingsText("Validation", found,
		"Check intentions to ensure the upstream allows traffic from this source",
		"If using transparent proxy, ensure DNS resolution is to the same IP you have verified here"))
	return findingsStatus(found)
}

// proxyFindings holds one proxy's findings, for -format=json. Only a built-in proxy has a name.
type proxyFindings struct {
	Name     string `json:",omitempty"`
	Findings []admin.Finding
}

// findingsStatus returns the exit status for findings.
func findingsStatus(found []admin.Finding) int {
	if slices.ContainsFunc(found, func(f admin.Finding) bool { return !f.OK }) {
		return 2
	}
	return 0
}

// findingsText returns findings with their advice. otherwise is the advice if all are good.
func findingsText(title string, found []admin.Finding, otherwise ...string) string {
	lines, well := []string{"==> " + title}, true
	for _, f := range found {
		mark := " ! "
		if f.OK {
			mark = " ✓ "
		}
		well = well && f.OK
		lines = append(lines, mark+cli.Printable(f.Text))
		for _, advice := range f.Advice {
			lines = append(lines, "  -> "+cli.Printable(advice))
		}
	}
	if well {
		lines = append(lines, "If you are still experiencing issues, you can:", "  -> "+strings.Join(otherwise, "\n  -> "))
	}
	return strings.Join(lines, "\n")
}
