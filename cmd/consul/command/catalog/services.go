package catalog

import (
	"errors"
	"os"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/config"
)

func newServicesCommand(ui cli.UI) cli.Command {
	return cli.NewGroup(ui, cli.Usage{
		Name:    "services",
		Summary: "Register, update, deregister and export services",
		About: `
Registers and deregisters services with the agent, from definition files or
flags. The agent runs their health checks and keeps them across restarts.`,
		Example: `
$ consul services register -name=web -port=80
Registered service: web

$ consul services deregister -id=web
Deregistered service: web`,
	})
}

// servicesIn returns the services and top-level checks that files define. If ok is false, it has printed the
// error, and Run must return 1.
func servicesIn(c *cli.HTTPCommand, host config.Host, paths []string, flag string) (services []config.Service, checks []config.Check, ok bool) {
	services, checks, warnings, err := config.LoadServices(paths, host)
	for _, w := range warnings {
		c.UI.Warn("WARNING: " + cli.PrintableLines(w.String()))
	}
	if err == nil && len(services) == 0 {
		err = errors.New("these files define no service; a definition looks like: service { name = \"web\" port = 80 }")
	}
	if err != nil {
		c.Failed("Error: %s", cli.PrintableLines(err.Error()))
		if _, err := os.Stat(paths[0]); errors.Is(err, os.ErrNotExist) && !strings.ContainsAny(paths[0], `/\`) {
			c.Failed("Arguments are files. If you meant a service, use -%s=%s.", flag, cli.Printable(paths[0]))
		}
		return nil, nil, false
	}
	return services, checks, true
}
