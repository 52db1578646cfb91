package mesh

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// connectExposeCommand makes a service reachable through an ingress gateway.
type connectExposeCommand struct {
	cli.HTTPCommand
	service, gateway, protocol string
	port                       int
	hosts                      cli.List
}

func newConnectExposeCommand(ui cli.UI) cli.Command {
	c := &connectExposeCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "connect expose",
		Summary: "Expose a service through an ingress gateway",
		About: `
Adds a service to an ingress gateway listener, and allows the gateway to
connect to the service. The gateway's config entry, the listener and the
intention are created if they do not exist.`,
		Example: `
$ consul connect expose -service=web -ingress-gateway=edge -port=8080 -protocol=http
Successfully updated config entry for ingress service "edge"
Successfully set up intention for "edge" -> "web"`,
	})}
	c.ServerFlags()
	c.Flags.Var(&c.hosts, "host", "host `NAME` to route to the service; can be repeated (default SERVICE.ingress.*)")
	c.Flags.StringVar(&c.gateway, "ingress-gateway", "", "`NAME` of the ingress gateway (required)")
	c.Flags.IntVar(&c.port, "port", 0, "listener `PORT` (required)")
	c.Flags.StringVar(&c.protocol, "protocol", "tcp", "listener `PROTOCOL`: tcp, http, http2 or grpc")
	c.Flags.StringVar(&c.service, "service", "", "`NAME` of the service (required)")
	return c
}

// Run implements cli.Command.
func (c *connectExposeCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	switch {
	case !ok:
		return 1
	case c.service == "":
		return c.Failed("A service name must be given via the -service flag.")
	case c.gateway == "":
		return c.Failed("An ingress gateway service must be given via the -ingress-gateway flag.")
	case c.port == 0:
		return c.Failed("A port must be provided via the -port flag.")
	}
	var err error
	for _, name := range []*string{&c.service, &c.gateway} {
		if *name, err = wire.ParseServiceName(*name); err != nil {
			return c.Failed("Invalid service name: %s", err)
		}
	}
	entry, err := c.entry(agent.ConfigEntries(), "")
	if err != nil {
		return c.RequestFailed("fetching existing ingress gateway configuration", err)
	}
	replaced, err := expose(entry, c.port, c.protocol, c.service, c.hosts)
	if err != nil {
		return c.Failed("%s", err)
	}
	if replaced {
		c.UI.Output(fmt.Sprintf("Updating service definition for %q on listener with port %d", c.service, c.port))
	}
	done, _, err := agent.ConfigEntries().CAS(entry, entry.ModifyIndex, nil)
	if err == nil && !done {
		done, err = c.retryFromPrimary(agent)
	}
	switch {
	case err != nil:
		return c.RequestFailed("writing ingress config entry", err)
	case !done:
		return c.Failed("Ingress config entry was changed while attempting to update, please try again.")
	}
	c.UI.Output(fmt.Sprintf("Successfully updated config entry for ingress service %q", c.gateway))
	return c.allow(agent.Connect())
}

// retryFromPrimary applies the change to the primary datacenter's entry. A secondary forwards the write there, but its replica of the
// entry has a different index.
func (c *connectExposeCommand) retryFromPrimary(agent *api.Client) (done bool, err error) {
	self, _ := cli.ReadAgentConfig(agent) // without agent:read, the conflict is reported
	primary := self.PrimaryDatacenter
	if primary == "" {
		return false, nil
	}
	entry, err := c.entry(agent.ConfigEntries(), primary)
	if err != nil {
		return false, err
	}
	if _, err := expose(entry, c.port, c.protocol, c.service, c.hosts); err != nil {
		return false, err
	}
	done, _, err = agent.ConfigEntries().CAS(entry, entry.ModifyIndex, nil)
	return done, err
}

// entry returns the config entry of the gateway, or a new one.
func (c *connectExposeCommand) entry(entries *api.ConfigEntries, datacenter string) (*api.IngressGatewayConfigEntry, error) {
	found, _, err := entries.Get(api.IngressGateway, c.gateway, &api.QueryOptions{Datacenter: datacenter})
	var refused api.StatusError
	switch e, ok := found.(*api.IngressGatewayConfigEntry); {
	case errors.As(err, &refused) && refused.Code == 404:
		return &api.IngressGatewayConfigEntry{Kind: api.IngressGateway, Name: c.gateway}, nil
	case err != nil:
		return nil, err
	case !ok:
		return nil, fmt.Errorf("unexpected response type %T", found)
	default:
		return e, nil
	}
}

// expose adds a service to a listener of a gateway. If it is there already, it gets the hosts, unless there are none.
func expose(e *api.IngressGatewayConfigEntry, port int, protocol, service string, hosts []string) (replaced bool, err error) {
	at := slices.IndexFunc(e.Listeners, func(l api.IngressListener) bool { return l.Port == port })
	if at < 0 {
		at = len(e.Listeners)
		e.Listeners = append(e.Listeners, api.IngressListener{Port: port, Protocol: protocol})
	}
	l := &e.Listeners[at]
	if l.Protocol != protocol {
		return false, fmt.Errorf("Listener on port %d already configured with conflicting protocol %q", port, l.Protocol)
	}
	for i := range l.Services {
		if s := &l.Services[i]; s.Name == service {
			if len(hosts) > 0 {
				s.Hosts = hosts
			}
			return true, nil
		}
	}
	l.Services = append(l.Services, api.IngressService{Name: service, Hosts: hosts})
	return false, nil
}

// allow lets the gateway connect to the service, unless an intention allows that, or some requests.
func (c *connectExposeCommand) allow(connect *api.Connect) int {
	was, _, err := connect.IntentionGetExact(c.gateway, c.service, nil)
	switch {
	case err != nil:
		return c.RequestFailed("looking up existing intention", err)
	case was != nil && was.Action != api.IntentionActionDeny:
		c.UI.Output(fmt.Sprintf("Intention already exists for %q -> %q", c.gateway, c.service))
		return 0
	}
	i := &api.Intention{SourceName: c.gateway, DestinationName: c.service, SourceType: api.IntentionSourceConsul, Action: api.IntentionActionAllow}
	if _, err := connect.IntentionUpsert(i, nil); err != nil {
		return c.RequestFailed("upserting intention", err)
	}
	c.UI.Output(fmt.Sprintf("Successfully set up intention for %q -> %q", c.gateway, c.service))
	return 0
}
