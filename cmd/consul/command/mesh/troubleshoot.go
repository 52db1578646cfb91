package mesh

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

func newTroubleshootCommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "troubleshoot",
		Summary: "Troubleshoot DNS, service mesh and network problems",
		About: `
Diagnoses why a service is missing from DNS or unreachable through the mesh, and
checks which of a server's ports are reachable from this machine.`,
		Example: `
$ consul troubleshoot proxy -upstream-envoy-id=db

$ consul troubleshoot ports -host=10.0.0.10`,
	})
}

// serverPorts are the default TCP ports of a server.
const serverPorts = "8300,8301,8302,8500,8501,8502,8503,8600"

// portUses says which clients need each default port.
var portUses = map[string]string{
	"8300": "required on servers: every agent sends its RPC requests there",
	"8301": "required on every agent, over TCP and UDP: LAN gossip",
	"8302": "optional: WAN gossip, only between servers of federated datacenters",
	"8500": "optional: HTTP without TLS, normally only for local clients",
	"8501": "optional: HTTPS, for operators and monitoring on other machines",
	"8502": "optional: gRPC without TLS, normally only for local proxies",
	"8503": "optional: gRPC with TLS, for cluster peers and proxies without a local agent",
	"8600": "optional: DNS, normally only for the local resolver",
}

// troubleshootPortsCommand connects to the ports of a host.
type troubleshootPortsCommand struct {
	cli.Base
	host, ports, keyFile string
}

func newTroubleshootPortsCommand(ui cli.UI) cli.Command {
	c := &troubleshootPortsCommand{Base: cli.NewBase(ui, cli.Usage{
		Name:    "troubleshoot ports",
		Summary: "Check which ports of a server are reachable",
		About: `
Tries to connect to a server's TCP ports and shows which are open. It then
probes the gossip and DNS ports over UDP, and explains which clients need each
unreachable port. Only the TCP results go to standard output, and the exit
status is 0 even if ports are closed.

An agent with gossip encryption responds over UDP only if you give its key with
-gossip-key-file. For gossip or DNS on a custom port, add PORT/udp to -ports.`,
		Example: `
$ consul troubleshoot ports -host=10.0.0.10 -ports=8300,8301
TCP: Port 8300 on 10.0.0.10 is open.
TCP: Port 8301 on 10.0.0.10 is closed, unreachable, or the connection timed out.`,
	})}
	c.FormatFlag()
	c.Flags.StringVar(&c.host, "host", "", "`HOST` to connect to (default the host in $"+api.HTTPAddrEnvName+", or 127.0.0.1)")
	c.Flags.StringVar(&c.ports, "ports", serverPorts, "comma-separated `PORTS`")
	c.Flags.StringVar(&c.keyFile, "gossip-key-file", "", "encrypt the UDP probe with the gossip key in `FILE`, which may be an agent's serf/local.keyring")
	return c
}

// Run implements cli.Command.
func (c *troubleshootPortsCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	host, err := c.target()
	if err != nil {
		return c.UsageError(err)
	}
	tcp, udp, err := parsePorts(c.ports)
	if err != nil {
		return c.UsageError(err)
	}
	ping, err := gossipPing(c.keyFile)
	if err != nil {
		return c.Failed("Error reading -gossip-key-file: %s", err)
	}
	open, udpErrors := make([]bool, len(tcp)), make([]error, len(udp))
	var probes sync.WaitGroup
	for i, port := range tcp {
		probes.Go(func() { open[i] = cli.Listens(net.JoinHostPort(host, port)) })
	}
	for i, port := range udp {
		probes.Go(func() { udpErrors[i] = probeUDP(host, port, ping) })
	}
	probes.Wait()
	var unreachable []string
	var results []portResult
	for i, port := range tcp {
		state := "open"
		if !open[i] {
			state, unreachable = "closed, unreachable, or the connection timed out", append(unreachable, port)
		}
		if results = append(results, portResult{host, port, "tcp", open[i]}); !c.WantsJSON() {
			c.UI.Output(fmt.Sprintf("TCP: Port %s on %s is %s.", port, cli.Printable(host), state))
		}
	}
	for i, port := range udp {
		results = append(results, portResult{host, port, "udp", udpErrors[i] == nil})
		c.UI.Warn(fmt.Sprintf("UDP: Port %s on %s %s.", port, cli.Printable(host), udpState(udpErrors[i], port, c.keyFile != "")))
		if udpErrors[i] != nil {
			unreachable = append(unreachable, port)
		}
	}
	c.ShowJSON(results)
	for _, port := range slices.Sorted(maps.Keys(portUses)) {
		if slices.Contains(unreachable, port) {
			c.UI.Warn(port + " is " + portUses[port] + ".")
		}
	}
	return 0
}

// portResult is the result of one probe, for -format=json.
type portResult struct {
	Host, Port, Protocol string
	Reachable            bool
}

// parsePorts splits -ports by protocol. The default gossip and DNS ports use both.
func parsePorts(list string) (tcp, udp []string, err error) {
	for item := range strings.SplitSeq(list, ",") {
		port, onlyUDP := strings.CutSuffix(strings.TrimSpace(item), "/udp")
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return nil, nil, fmt.Errorf("invalid port %q in -ports", item)
		}
		if !onlyUDP {
			tcp = append(tcp, port)
		}
		if onlyUDP || isGossipPort(port) || port == dnsPort {
			udp = append(udp, port)
		}
	}
	return tcp, udp, nil
}

// target returns the host of -host, of the agent's HTTP address, or this one.
func (c *troubleshootPortsCommand) target() (string, error) {
	if c.host != "" {
		return c.host, nil
	}
	addr := cli.ClientAddress(cmp.Or(os.Getenv(api.HTTPAddrEnvName), cli.DefaultHTTPAddr))
	if strings.HasPrefix(addr, cli.UnixScheme) {
		return "", errors.New("needs -host: " + api.HTTPAddrEnvName + " is a unix socket")
	}
	if !strings.Contains(addr, "://") {
		addr = "http://" + addr
	}
	u, err := url.Parse(addr)
	if err != nil || u.Hostname() == "" {
		return "", fmt.Errorf("needs -host: %s has no host", api.HTTPAddrEnvName)
	}
	return u.Hostname(), nil
}
