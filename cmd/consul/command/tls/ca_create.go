package tls

import (
	"errors"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// tlsCACreateCommand creates the certificate authority of a cluster.
type tlsCACreateCommand struct {
	cli.Base
	options     agentca.Options
	constrained bool     // sign only for the domains in constraints and the cluster's own
	constraints []string // the values of -additional-name-constraint
}

func newTLSCACreateCommand(ui cli.UI) cli.Command {
	c := &tlsCACreateCommand{Base: cli.NewBase(ui, cli.Usage{
		Name:    "tls ca create",
		Summary: "Create a CA for agent certificates",
		About: `
Creates a certificate authority (CA). Give its certificate to every agent as
ca_file. Keep its key secret: anyone who has it can create a server
certificate. Existing files are never overwritten.`,
		Example: `
$ consul tls ca create
==> Saved consul-agent-ca.pem
==> Saved consul-agent-ca-key.pem`,
	})}
	o := &c.options
	c.Flags.IntVar(&o.Days, "days", agentca.DefaultCADays, "the CA is valid for `N` days")
	c.Flags.StringVar(&o.Domain, "domain", agentca.DefaultDomain, "DNS `DOMAIN` of the agents")
	c.Flags.StringVar(&o.CommonName, "common-name", "", "common `NAME` of the CA (default \"Consul Agent CA\" and a serial number)")
	c.Flags.StringVar(&o.ClusterID, "cluster-id", "", "cluster `ID`, a UUID, for the CA's URI")
	c.Flags.BoolVar(&c.constrained, "name-constraint", false, "restrict the CA to localhost and the given domains")
	c.Flags.Func("additional-name-constraint", "add `DOMAIN` to the name constraint; can be repeated", func(domain string) error {
		c.constraints = append(c.constraints, domain)
		return nil
	})
	return c
}

// Run implements cli.Command.
func (c *tlsCACreateCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	c.options.Domain = strings.TrimSuffix(c.options.Domain, ".") // agents write it without the final dot
	switch {
	case c.options.Days <= 0:
		return c.UsageError(errors.New("-days must be at least 1"))
	case c.options.Domain == "":
		return c.UsageError(errors.New("-domain cannot be empty"))
	case !dnsName.MatchString(c.options.Domain):
		return c.UsageError(noDNSName("domain", c.options.Domain))
	case len(c.constraints) > 0 && !c.constrained:
		return c.UsageError(errors.New("-additional-name-constraint needs -name-constraint"))
	}
	if c.constrained {
		c.options.Constraints = append(c.constraints, c.options.Domain, "localhost")
	}
	pair, err := agentca.New(c.options, time.Now())
	if err != nil {
		return c.Failed("%s", err)
	}
	certFile, keyFile := c.options.Domain+"-agent-ca.pem", c.options.Domain+"-agent-ca-key.pem"
	if err := savePair(certFile, pair.Cert, keyFile, pair.Key); err != nil {
		return c.Failed("%s", err)
	}
	c.UI.Output("==> Saved " + certFile)
	c.UI.Output("==> Saved " + keyFile)
	return 0
}
