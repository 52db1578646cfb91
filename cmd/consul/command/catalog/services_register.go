package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages/wire"
)

// servicesRegisterCommand registers services with the agent.
type servicesRegisterCommand struct {
	cli.HTTPCommand
	id, name, address, socket, kind string
	port                            int
	tags, urls, targets             cli.List
	meta, tagged                    cli.Pairs
	check                           wire.CheckType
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
deregistered.

One of -check-http, -check-tcp and -check-ttl adds a health check with the ID
service:ID. A new check is critical until it first passes. Use a file for
several checks or other options.

A file or a -check flag replaces the checks of the service's previous definition.
Separately registered checks stay, and a replaced check keeps its status until
its next result. A top-level check in a file must name one of the files' services
in service_id.

A service with token or token_file is registered with that token, unless -token
or -token-file is given. This command reads the file, not the agent.`,
		Example: `
$ consul services register web.hcl
Registered service: web

$ consul services register -name=web -port=80 -tag=v1 -meta=team=shop

$ consul services register -name=web -port=80 -check-http=http://localhost/health`,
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
	c.Flags.Var(&c.urls, "check-http", "check that a GET request to `URL` gets a 2xx response")
	c.Flags.Var(&c.targets, "check-tcp", "check that `HOST:PORT` accepts connections")
	c.Flags.DurationVar(&c.check.TTL, "check-ttl", 0, "check that the service calls /v1/agent/check/pass/service:ID at least once per `DURATION`")
	c.Flags.DurationVar(&c.check.Interval, "check-interval", 0, "`DURATION` between HTTP or TCP checks (default 10s)")
	c.Flags.DurationVar(&c.check.Timeout, "check-timeout", 0, "`DURATION` after which an HTTP or TCP check fails (default 10s)")
	return c
}

// Run implements cli.Command.
func (c *servicesRegisterCommand) Run(args []string) int {
	files, ok := c.Parse(args, 0, -1)
	if !ok {
		return 1
	}
	cfg := c.HTTP.Config()
	agent, ok := c.Connect(cfg)
	if !ok {
		return 1
	}
	if len(files) > 0 || c.given("check-http", "check-tcp", "check-ttl") > 0 { // other flags say nothing about checks
		cfg.HttpClient.Transport = &cli.ChangingTransport{Next: cfg.HttpClient.Transport, Change: replaceEmbeddedChecks}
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
		options := new(api.WriteOptions)
		if c.HTTP.Token == "" && c.HTTP.TokenFile == "" {
			options.Token = s.Token // the agent ignores the one in the body
		}
		if _, err := agent.Raw().Write("/v1/agent/service/register", s, nil, options); err != nil {
			return c.Failed("Error registering service %q: %s", s.Name, c.HTTP.Explain(err))
		}
		c.UI.Output("Registered service: " + cli.Printable(s.Name))
	}
	return 0
}

// replaceEmbeddedChecks adds a parameter that the client's raw writes cannot send. Consul ignores it.
func replaceEmbeddedChecks(r *http.Request) {
	cli.SetParameters(r, url.Values{"replace-embedded-checks": {"true"}})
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
	defined, checks, ok := servicesIn(&c.HTTPCommand, config.ThisHost(), files, "name")
	if err := config.AttachChecks(defined, checks); err != nil {
		c.Failed("Error: %s", err)
		return nil, false
	}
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
	case len(files) > 0 && c.given("check-http", "check-tcp", "check-ttl", "check-interval", "check-timeout") > 0:
		return nil, errors.New("the -check flags cannot be combined with a file; define the check in the file")
	case len(files) > 0 && (c.address+c.socket+c.kind != "" || c.port != 0 || len(c.tags)+len(c.meta)+len(c.tagged) > 0):
		return nil, errors.New("flags that describe a service, such as -port and -tag, cannot be combined with a file; set them in the file")
	case len(files) > 0:
		return nil, nil
	}
	checks, err := c.checks()
	if err != nil {
		return nil, err
	}
	if hostPort, err := serviceAddress(c.address); err == nil && hostPort.Port != 0 {
		return nil, fmt.Errorf("-address has a port, so DNS clients and proxies could not use it; write -address=%s -port=%d", hostPort.Address, hostPort.Port)
	}
	d := &wire.ServiceDefinition{
		Kind: wire.ServiceKind(c.kind), ID: c.id, Name: c.name, Address: c.address, Port: c.port,
		SocketPath: c.socket, Tags: c.tags, Meta: c.meta, Checks: checks,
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

// checks returns the check that the flags define, if any.
func (c *servicesRegisterCommand) checks() ([]*wire.CheckType, error) {
	check, probes, ttl := c.check, len(c.urls)+len(c.targets), c.given("check-ttl")
	check.HTTP, check.TCP = c.urls.String(), c.targets.String()
	target, urlErr := url.Parse(check.HTTP)
	address, _ := serviceAddress(check.TCP) // an invalid address has no port
	switch {
	case probes+ttl > 1:
		return nil, errors.New("takes only one of -check-http, -check-tcp and -check-ttl, and only once; use a file for several checks")
	case probes == 0 && c.given("check-interval", "check-timeout") > 0:
		return nil, errors.New("-check-interval and -check-timeout need -check-http or -check-tcp")
	case ttl > 0 && check.TTL <= 0, c.given("check-interval") > 0 && check.Interval <= 0, c.given("check-timeout") > 0 && check.Timeout <= 0:
		return nil, errors.New("-check-ttl, -check-interval and -check-timeout need a duration above 0, such as 10s")
	case c.given("check-http") > 0 && (urlErr != nil || target.Host == "" || target.Scheme != "http" && target.Scheme != "https"):
		return nil, errors.New("-check-http needs an http or https URL, such as http://localhost:8080/health")
	case c.given("check-tcp") > 0 && address.Port == 0:
		return nil, errors.New("-check-tcp needs a host and a port, such as localhost:5432")
	case probes > 0:
		check.Interval = cmp.Or(check.Interval, 10*time.Second)
	case ttl == 0:
		return nil, nil
	}
	return []*wire.CheckType{&check}, nil
}

// given counts the flags that are on the command line.
func (c *servicesRegisterCommand) given(flags ...string) (n int) {
	for _, name := range flags {
		if cli.IsGiven(c.Flags, name) {
			n++
		}
	}
	return n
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
