package mesh

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/go-viper/mapstructure/v2"
	hcli "github.com/hashicorp/cli"
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/firewall"
)

// connectRedirectCommand sends the connections of a machine, or of a network namespace, through a proxy.
type connectRedirectCommand struct {
	cli.HTTPCommand
	node, proxy string
	rules       firewall.Config
	firewall    firewall.Options

	inboundPorts, outboundPorts, cidrs, uids cli.List
}

func newConnectRedirectCommand(ui cli.UI) cli.Command {
	ui = &hcli.PrefixedUi{InfoPrefix: "    ", ErrorPrefix: "==> ", Ui: ui}
	c := &connectRedirectCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "connect redirect-traffic",
		Summary: "Redirect traffic through a transparent proxy",
		About: `
Installs firewall rules that redirect all inbound and outbound TCP connections
through a transparent proxy, for IPv4 and IPv6. It requires root, and iptables
or nftables. Run it in the service's network namespace: the rules apply to
every process there.`,
		Example: `
$ consul connect redirect-traffic -proxy-uid=1234 -proxy-id=web-sidecar-proxy

$ consul connect redirect-traffic -proxy-uid=1234 -proxy-inbound-port=20000`,
	})}
	c.TenancyFlags()
	f := c.Flags
	f.StringVar(&c.rules.ProxyUserID, "proxy-uid", "", "`UID` that the proxy runs as; its connections are not redirected (required)")
	f.StringVar(&c.proxy, "proxy-id", "", "read the ports from the registration of the proxy with this `ID`")
	f.StringVar(&c.node, "node-name", "", "look up the proxy in the catalog, on the node `NAME`, instead of on the agent")
	f.IntVar(&c.rules.ProxyInboundPort, "proxy-inbound-port", 0, "the proxy's inbound `PORT`, if -proxy-id is not set")
	f.IntVar(&c.rules.ProxyOutboundPort, "proxy-outbound-port", firewall.DefaultOutboundPort, "the proxy's outbound `PORT`, if -proxy-id is not set")
	f.StringVar(&c.rules.ConsulDNSIP, "consul-dns-ip", "", "redirect DNS queries to `IP`")
	f.IntVar(&c.rules.ConsulDNSPort, "consul-dns-port", 0, "redirect DNS queries for -consul-dns-ip (default 127.0.0.1) to `PORT`")
	f.StringVar(&c.rules.NetNS, "netns", "", "install the rules in the network namespace `PATH`, such as /var/run/netns/web")
	f.StringVar(&c.firewall.Backend, "backend", firewall.Auto, "firewall `BACKEND`: iptables, nftables, or auto, which prefers iptables")
	f.BoolVar(&c.firewall.IPv6, "ipv6", true, "redirect IPv6 connections; with -ipv6=false they bypass the proxy and its intentions")
	const several = "; can be repeated"
	f.Var(&c.inboundPorts, "exclude-inbound-port", "do not redirect inbound connections to `PORT`"+several)
	f.Var(&c.outboundPorts, "exclude-outbound-port", "do not redirect outbound connections to `PORT`"+several)
	f.Var(&c.cidrs, "exclude-outbound-cidr", "do not redirect outbound connections to `CIDR`"+several)
	f.Var(&c.uids, "exclude-uid", "do not redirect connections made by the user `UID`"+several)
	return c
}

// Run implements cli.Command.
func (c *connectRedirectCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	switch {
	case !ok:
		return 1
	case c.rules.ProxyUserID == "":
		return c.Failed("-proxy-uid is required")
	case c.proxy == "" && c.rules.ProxyInboundPort == 0:
		return c.Failed("either -proxy-id or -proxy-inbound-port are required")
	case c.proxy != "" && (c.rules.ProxyInboundPort != 0 || c.rules.ProxyOutboundPort != firewall.DefaultOutboundPort):
		return c.Failed("-proxy-inbound-port or -proxy-outbound-port cannot be provided together with -proxy-id. " +
			"Proxy's inbound and outbound ports are retrieved from the proxy's configuration instead.")
	}
	if c.proxy != "" {
		if err := c.readProxy(agent); err != nil {
			return c.Failed("Failed to create configuration to apply traffic redirection rules: %s", c.HTTP.Explain(err))
		}
	}
	c.rules.ExcludeInboundPorts = append(c.rules.ExcludeInboundPorts, c.inboundPorts...)
	c.rules.ExcludeOutboundPorts, c.rules.ExcludeOutboundCIDRs, c.rules.ExcludeUIDs = c.outboundPorts, c.cidrs, c.uids
	if err := firewall.Redirect(c.rules, c.firewall); err != nil {
		return c.Failed("Error setting up traffic redirection rules: %s%s", err, redirectAdvice(err.Error()))
	}
	c.UI.Info("Successfully applied traffic redirection rules")
	return 0
}

// redirectAdvice says what to do about an error of iptables.
func redirectAdvice(err string) string {
	switch {
	case strings.Contains(err, `"nsenter": executable file not found`):
		return ". Install nsenter, which -netns needs"
	case strings.Contains(err, "executable file not found"):
		return ". Install iptables or nftables"
	case strings.Contains(err, "Chain already exists"):
		return ". This network namespace already has these rules: `iptables -t nat -S` shows them"
	case strings.Contains(err, "Permission denied"), strings.Contains(err, "Operation not permitted"):
		return ". Run the command as root, or with the capability NET_ADMIN"
	case strings.HasPrefix(err, "IPv6: "):
		return ". IPv6 connections would bypass the proxy: enable IPv6 NAT in the kernel, disable IPv6 in this network namespace, or accept that with -ipv6=false"
	}
	return ""
}

// readProxy reads the ports of the proxy from its registration, and which connections it does not want.
func (c *connectRedirectCommand) readProxy(agent *api.Client) error {
	p, err := registration(agent, c.proxy, c.node)
	if err != nil {
		return fmt.Errorf("failed to fetch proxy service from Consul Agent: %w", err)
	}
	if p.Proxy == nil {
		return fmt.Errorf("service %s is not a proxy service", c.proxy)
	}
	var checks map[string]*api.AgentCheck
	if p.Proxy.Expose.Checks && c.node == "" {
		if checks, err = agent.Agent().ChecksWithFilter(fmt.Sprintf("ServiceName == %q", p.Proxy.DestinationServiceName)); err != nil {
			return err
		}
	}
	return redirectTo(&c.rules, p, checks)
}

// redirectTo sets the ports of a proxy. Those for metrics, exposed paths and checks are reached directly.
func redirectTo(rules *firewall.Config, p *api.AgentService, checks map[string]*api.AgentCheck) error {
	var config struct {
		BindPort   int    `mapstructure:"bind_port"`
		Prometheus string `mapstructure:"envoy_prometheus_bind_addr"`
		Stats      string `mapstructure:"envoy_stats_bind_addr"`
	}
	if err := mapstructure.WeakDecode(p.Proxy.Config, &config); err != nil {
		return fmt.Errorf("failed parsing Proxy.Config: %w", err)
	}
	rules.ProxyInboundPort = p.Port
	if config.BindPort != 0 {
		rules.ProxyInboundPort = config.BindPort
	}
	if t := p.Proxy.TransparentProxy; t != nil && t.OutboundListenerPort != 0 {
		rules.ProxyOutboundPort = t.OutboundListenerPort
	}
	if rules.ProxyInboundPort == 0 {
		return errors.New("the proxy has no port: set one in its registration")
	}
	for _, own := range []struct{ key, addr string }{{"envoy_prometheus_bind_addr", config.Prometheus}, {"envoy_stats_bind_addr", config.Stats}} {
		if own.addr == "" {
			continue
		}
		_, port, err := net.SplitHostPort(own.addr)
		if err != nil {
			return fmt.Errorf("failed parsing host and port from %s: %w", own.key, err)
		}
		rules.ExcludeInboundPorts = append(rules.ExcludeInboundPorts, port)
	}
	exclude := func(port int) {
		if port != 0 {
			rules.ExcludeInboundPorts = append(rules.ExcludeInboundPorts, strconv.Itoa(port))
		}
	}
	for _, path := range p.Proxy.Expose.Paths {
		exclude(path.ListenerPort)
	}
	for _, id := range slices.Sorted(maps.Keys(checks)) {
		exclude(checks[id].ExposedPort)
	}
	return nil
}
