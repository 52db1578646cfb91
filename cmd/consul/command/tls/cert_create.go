package tls

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/agentca"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/cmd/consul/cli"
)

// tlsCertCreateCommand creates a certificate for an agent, or for a client of agents.
type tlsCertCreateCommand struct {
	cli.Base
	ca, key             string
	server, client, cli bool
	days                int
	request             agentca.Template
}

func newTLSCertCreateCommand(ui cli.UI) cli.Command {
	c := &tlsCertCreateCommand{Base: cli.NewBase(ui, cli.Usage{
		Name:    "tls cert create",
		Summary: "Create a certificate for an agent or the CLI",
		About: `
Creates a certificate and key, signed by a CA from "consul tls ca create".
Agents use them as cert_file and key_file. The files are numbered, and
existing files are never overwritten.`,
		Example: `
$ consul tls cert create -client
==> Using consul-agent-ca.pem and consul-agent-ca-key.pem
==> Saved dc1-client-consul-0.pem
==> Saved dc1-client-consul-0-key.pem`,
	})}
	r := &c.request
	c.Flags.StringVar(&c.ca, "ca", "", "CA certificate `FILE` (default DOMAIN-agent-ca.pem)")
	c.Flags.StringVar(&c.key, "key", "", "CA private key `FILE` (default DOMAIN-agent-ca-key.pem)")
	c.Flags.BoolVar(&c.server, "server", false, "create a server certificate")
	c.Flags.BoolVar(&c.client, "client", false, "create a client agent certificate")
	c.Flags.BoolVar(&c.cli, "cli", false, "create a certificate for the CLI and other API clients")
	c.Flags.StringVar(&r.Datacenter, "dc", "dc1", "`NAME` of the agent's datacenter")
	c.Flags.StringVar(&r.Domain, "domain", agentca.DefaultDomain, "DNS `DOMAIN` of the agents")
	c.Flags.StringVar(&r.Node, "node", "", "with -server, add a DNS name for the node `NAME`")
	c.Flags.IntVar(&c.days, "days", agentca.DefaultCertDays, "the certificate is valid for `N` days")
	c.Flags.Func("additional-dnsname", "add the DNS `NAME` to the certificate; can be repeated", func(name string) error {
		if name = strings.TrimSpace(name); name == "" {
			return nil
		}
		if !dnsName.MatchString(strings.TrimPrefix(name, "*.")) {
			return errors.New("not a valid DNS name")
		}
		r.DNSNames = append(r.DNSNames, name)
		return nil
	})
	c.Flags.Func("additional-ipaddress", "add the `IP` address to the certificate; can be repeated", func(text string) error {
		ip := net.ParseIP(strings.TrimSpace(text))
		if ip == nil {
			return errors.New("not a valid IP address")
		}
		r.IPAddresses = append(r.IPAddresses, ip)
		return nil
	})
	return c
}

// Run implements cli.Command.
func (c *tlsCertCreateCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	if err := c.checkFlags(); err != nil {
		return c.UsageError(err)
	}
	authority, err := c.authority()
	if err != nil {
		return c.Failed("%s", err)
	}
	now := time.Now()
	c.request.NotAfter = now.AddDate(0, 0, c.days)
	pair, err := authority.Issue(c.request, now)
	if err != nil {
		return c.Failed("%s and %s: %s", c.ca, c.key, err)
	}
	certFile, keyFile, err := c.newFileNames()
	if err == nil {
		err = savePair(certFile, pair.Cert, keyFile, pair.Key)
	}
	if err != nil {
		return c.Failed("%s", err)
	}
	if c.server {
		c.UI.Output(serverCertWarning)
	}
	c.UI.Output("==> Using " + c.ca + " and " + c.key)
	if end := authority.Cert.NotAfter; end.Before(c.request.NotAfter) {
		c.UI.Output("==> WARNING: the CA expires before the certificate, on " + end.Format(time.DateOnly))
	}
	c.UI.Output("==> Saved " + certFile)
	c.UI.Output("==> Saved " + keyFile)
	return 0
}

// serverCertWarning is printed with each new server certificate.
const serverCertWarning = `==> WARNING: a machine with a server certificate and its key can join as a server,
    and read the entire cluster state, including secrets. Keep them on the servers
    only, and protect them like the CA's key.`

// checkFlags returns an error if the flags are invalid, and sets the role and the defaults
// that depend on other flags.
func (c *tlsCertCreateCommand) checkFlags() error {
	c.request.Domain = strings.TrimSuffix(c.request.Domain, ".") // agents write it without the final dot
	var roles []agentca.Role
	for role, wanted := range map[agentca.Role]bool{agentca.Server: c.server, agentca.Client: c.client, agentca.CLI: c.cli} {
		if wanted {
			roles = append(roles, role)
		}
	}
	switch {
	case len(roles) != 1:
		return errors.New("Please provide either -server, -client, or -cli") // Consul's text
	case c.request.Node != "" && !c.server:
		return errors.New("-node requires -server")
	case c.days <= 0:
		return errors.New("-days must be at least 1")
	case c.request.Datacenter == "" || c.request.Domain == "":
		return errors.New("-dc and -domain cannot be empty")
	case !dnsName.MatchString(c.request.Domain):
		return noDNSName("domain", c.request.Domain)
	case !dnsName.MatchString(c.request.Datacenter):
		return noDNSName("dc", c.request.Datacenter)
	case c.request.Node != "" && !dnsName.MatchString(c.request.Node):
		return noDNSName("node", c.request.Node)
	}
	c.request.Role = roles[0]
	c.ca = cmp.Or(c.ca, c.request.Domain+"-agent-ca.pem")
	c.key = cmp.Or(c.key, c.request.Domain+"-agent-ca-key.pem")
	return nil
}

// dnsName matches the names that a certificate may have. A client could never verify another
// name. Some of the names also become part of a file name, so they must contain no slash.
var dnsName = regexp.MustCompile(`^[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*$`)

func noDNSName(flag, value string) error {
	return fmt.Errorf("-%s %q is not a valid DNS name: use letters, digits, - and _, separated by dots", flag, value)
}

func (c *tlsCertCreateCommand) authority() (*agentca.Authority, error) {
	cert, err := textfile.ReadCredential(c.ca)
	if err != nil {
		return nil, fmt.Errorf("Error reading CA: %w; create one with `consul tls ca create`, or set its path with -ca", err)
	}
	key, err := textfile.ReadCredential(c.key)
	if err != nil {
		return nil, fmt.Errorf("Error reading CA key: %w; set its path with -key", err)
	}
	authority, err := agentca.Read(&agentca.Pair{Cert: cert, Key: key})
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w", c.ca, c.key, err)
	}
	return authority, nil
}

// maxNumber is the highest number in the name of a certificate file.
const maxNumber = 10000

// newFileNames returns names for the certificate and its key with the lowest number for which
// neither file exists.
func (c *tlsCertCreateCommand) newFileNames() (certFile, keyFile string, err error) {
	r := c.request
	for n := range maxNumber + 1 {
		name := fmt.Sprintf("%s-%s-%s-%d", r.Datacenter, r.Role, r.Domain, n)
		if certFile, keyFile = name+".pem", name+"-key.pem"; !exists(certFile) && !exists(keyFile) {
			return certFile, keyFile, nil
		}
	}
	return "", "", errors.New("Could not find a filename that doesn't already exist") // Consul's text
}
