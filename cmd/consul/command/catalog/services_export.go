package catalog

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

// exportEntry is the name of the config entry that lists the exported services.
const exportEntry = "default"

// servicesExportCommand exports a service to peers.
type servicesExportCommand struct {
	cli.HTTPCommand
	name, peers, partitions string
}

func newServicesExportCommand(ui cli.UI) cli.Command {
	c := &servicesExportCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "services export",
		Summary: "Export a service to cluster peers",
		About:   "Adds a service, and the cluster peers that can use it, to the exported-services config entry.",
		Example: `
$ consul services export -name=web -consumer-peers=east,west
Successfully exported service "web" to cluster peers "east,west"`,
	})}
	c.Flags.StringVar(&c.partitions, "consumer-partitions", "", "comma-separated partition `NAMES`; has no effect, as in Consul Community Edition")
	c.Flags.StringVar(&c.peers, "consumer-peers", "", "comma-separated `NAMES` of the peers to export to")
	c.Flags.StringVar(&c.name, "name", "", "`NAME` of the service (required)")
	return c
}

// Run implements cli.Command.
func (c *servicesExportCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	if c.name == "" {
		return c.Failed("Missing the required -name flag")
	}
	consumers, to, err := c.consumers()
	if err != nil {
		return c.Failed("%s", err)
	}
	entries := agent.ConfigEntries()
	exports := &api.ExportedServicesConfigEntry{Name: exportEntry}
	found, _, err := entries.List(api.ExportedServices, nil) // Get answers a missing entry with an error
	if err != nil {
		return c.RequestFailed("reading config entry "+api.ExportedServices+"/"+exportEntry, err)
	}
	for _, e := range found {
		if e, ok := e.(*api.ExportedServicesConfigEntry); ok && e.Name == exportEntry {
			exports = e
		}
	}
	addExport(exports, c.name, consumers)
	done, _, err := entries.CAS(exports, exports.ModifyIndex, nil)
	switch {
	case err != nil:
		return c.RequestFailed("writing config entry", err)
	case !done:
		return c.Failed("Config entry was changed during update. Please try again")
	}
	c.UI.Output(fmt.Sprintf("Successfully exported service %q to %s", c.name, to))
	return 0
}

// consumers returns those that the flags name, and a text for them.
func (c *servicesExportCommand) consumers() (all []api.ServiceConsumer, text string, err error) {
	var texts []string
	for _, flag := range []struct {
		kind, texts, names string
		consumer           func(name string) api.ServiceConsumer
	}{
		{"peer", "cluster peers", c.peers, func(name string) api.ServiceConsumer { return api.ServiceConsumer{Peer: name} }},
		{"partition", "partitions", c.partitions, func(name string) api.ServiceConsumer { return api.ServiceConsumer{Partition: name} }},
	} {
		if flag.names == "" {
			continue
		}
		for name := range strings.SplitSeq(flag.names, ",") {
			if name == "" {
				return nil, "", fmt.Errorf("Invalid %s %q", flag.kind, name)
			}
			all = append(all, flag.consumer(name))
		}
		texts = append(texts, fmt.Sprintf("%s %q", flag.texts, flag.names))
	}
	if len(all) == 0 {
		return nil, "", errors.New("Missing the required -consumer-peers or -consumer-partitions flag")
	}
	return all, strings.Join(texts, " and to "), nil
}

// addExport adds consumers to a service, unless they are there already.
func addExport(e *api.ExportedServicesConfigEntry, service string, consumers []api.ServiceConsumer) {
	at := slices.IndexFunc(e.Services, func(s api.ExportedService) bool { return s.Name == service })
	if at < 0 {
		at = len(e.Services)
		e.Services = append(e.Services, api.ExportedService{Name: service})
	}
	s := &e.Services[at]
	for _, consumer := range consumers {
		if !slices.Contains(s.Consumers, consumer) {
			s.Consumers = append(s.Consumers, consumer)
		}
	}
}

// exportedServicesCommand lists the services that are exported.
type exportedServicesCommand struct {
	cli.HTTPCommand
	filter string
}

func newExportedServicesCommand(ui cli.UI) cli.Command {
	c := &exportedServicesCommand{HTTPCommand: cli.NewHTTPCommand(ui, cli.Usage{
		Name:    "services exported-services",
		Summary: "List exported services",
		About:   "Lists the exported services and the cluster peers that can use each one.",
		Example: `
$ consul services exported-services
Service  Consumer Peers
web      east, west`,
	})}
	c.ServerFlags()
	c.Flags.StringVar(&c.filter, "filter", "", "filter `EXPRESSION`, such as 'east in Consumers.Peers'")
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *exportedServicesCommand) Run(args []string) int {
	agent, _, ok := c.ParseAndConnect(args, 0, 0)
	if !ok {
		return 1
	}
	options := c.Query()
	options.Filter = c.filter
	services, _, err := agent.ExportedServices(options)
	switch {
	case err != nil:
		return c.RequestFailed("reading exported services", err)
	case c.ShowJSON(services):
		return 0
	case len(services) == 0:
		c.UI.Error("No service is exported.")
		return 0
	}
	rows := [][]string{{"Service", "Consumer Peers"}}
	for _, s := range services {
		rows = append(rows, []string{cli.Printable(s.Service), cli.Printable(strings.Join(s.Consumers.Peers, ", "))})
	}
	c.UI.Output(cli.Align(rows))
	return 0
}
