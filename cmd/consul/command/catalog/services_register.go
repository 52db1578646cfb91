package catalog

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// servicesRegisterCommand registers services with the agent.
type servicesRegisterCommand struct {
	cli.HTTPCommand
	id, name, address, socket, kind string
	port                            int
	tags                            cli.List
	meta, tagged                    cli.Pairs
}

func newServicesRegisterCommand(ui cli.UI) cli.Command {
	c := &servicesRegisterCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:     "services register",
		Operands: "[FILE_OR_DIRECTORY...]",
		Summary:  "Register services with the local agent",
		About: `
Registers the services defined in the given files, which use the agent's
configuration format, or a single service described by flags. An existing
service with the same ID is replaced. A service stays registered until it is
deregistered.`,
		Example: `
$ consul services register web.hcl
Registered service: web

$ consul services register -name=web -port=80 -tag=v1 -meta=team=shop`,
	})}
	c.ServerFlags()
	c.Flags.StringVar(&c.id, "id", "", "`ID` of the service, unique on this agent (default the service name)")
	c.Flags.StringVar(&c.name, "name", "", "`NAME` of the service")
	c.Flags.StringVar(&c.address, "address", "", "`ADDRESS` of the service (default the node's address)")
	c.Flags.IntVar(&c.port, "port", 0, "`PORT` of the service")
	c.Flags.StringVar(&c.socket, "socket", "", "`PATH` of the service's Unix socket, instead of an address and port")
	c.Flags.StringVar(&c.kind, "kind", "", "`KIND` of service, for a proxy or gateway")
	c.Flags.Var(&c.tags, "tag", "add a `TAG`; can be repeated")
	c.Flags.Var(&c.meta, "meta", "add the metadata `KEY=VALUE`; can be repeated")
	c.Flags.Var(&c.tagged, "tagged-address", "add a tagged address, as `TAG=ADDR:PORT`, such as wan=198.18.0.1:80; can be repeated")
	return c
}

// Run implements cli.Command.
func (c *servicesRegisterCommand) Run(args []string) int {
	agent, files, ok := c.ParseAndConnect(args, 0, -1)
	if !ok {
		return 1
	}
	services, ok := c.services(files)
	if !ok {
		return 1
	}
	for _, s := range services {
		if _, _, err := net.SplitHostPort(s.Address); err == nil || strings.Contains(s.Address, "/") {
			c.UI.Warn(fmt.Sprintf("WARNING: the address %q of service %q is not an IP address or a host name, so DNS clients and proxies cannot use it. "+
				"Give only the host as the address, and the port with -port or the port key.", s.Address, s.Name))
		}
		if _, err := agent.Raw().Write("/v1/agent/service/register", s, nil, nil); err != nil {
			return c.Failed("Error registering service %q: %s", s.Name, c.HTTP.Explain(err))
		}
		c.UI.Output("Registered service: " + cli.Printable(s.Name))
	}
	return 0
}

// services returns the services to register. If ok is false, it has printed the error, and
// Run must return 1.
func (c *servicesRegisterCommand) services(files []string) (services []*wire.ServiceDefinition, ok bool) {
	service, err := c.fromFlags(files)
	if err != nil {
		c.UsageError(err)
		return nil, false
	}
	if service != nil {
		return []*wire.ServiceDefinition{service}, true
	}
	defined, ok := servicesIn(&c.HTTPCommand, files, "name")
	for i := range defined {
		d, err := defined[i].Definition()
		if err != nil {
			c.Failed("Error: service %q: %s", defined[i].Name, err)
			return nil, false
		}
		services = append(services, d)
	}
	return services, ok
}

// fromFlags returns the service that the flags define, or nil if the services are in files.
func (c *servicesRegisterCommand) fromFlags(files []string) (*wire.ServiceDefinition, error) {
	switch {
	case len(files) == 0 && c.name == "":
		return nil, errors.New("needs a file with definitions, or -name")
	case len(files) > 0 && (c.name != "" || c.id != ""):
		return nil, errors.New("takes a file with definitions or -name and -id, not both")
	case len(files) > 0:
		if c.address+c.socket+c.kind != "" || c.port != 0 || len(c.tags)+len(c.meta)+len(c.tagged) > 0 {
			c.UI.Warn("WARNING: flags that describe a service, such as -port and -tag, are ignored when a file is given. Set them in the file.")
		}
		return nil, nil
	}
	d := &wire.ServiceDefinition{
		Kind: wire.ServiceKind(c.kind), ID: c.id, Name: c.name, Address: c.address, Port: c.port,
		SocketPath: c.socket, Tags: c.tags, Meta: c.meta,
	}
	for tag, addr := range c.tagged {
		parsed, err := serviceAddress(addr)
		if err != nil {
			return nil, fmt.Errorf("-tagged-address %s: %w", tag, err)
		}
		if d.TaggedAddresses == nil {
			d.TaggedAddresses = map[string]wire.ServiceAddress{}
		}
		d.TaggedAddresses[tag] = parsed
	}
	return d, nil
}

// serviceAddress parses a host with an optional port.
func serviceAddress(text string) (wire.ServiceAddress, error) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		return wire.ServiceAddress{Address: text}, nil //nolint:nilerr // a host without a port
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return wire.ServiceAddress{}, fmt.Errorf("invalid port %q: must be a number up to 65535", port)
	}
	return wire.ServiceAddress{Address: host, Port: int(n)}, nil
}
