package credentials

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/config"
	"github.com/actor-consul/consul/messages/credentialrpc"
)

type initCommand struct {
	cli.Base
	datacenter, domain string
	ephemeral          ephemeralFlags
}

func newInitCommand(ui cli.UI) cli.Command {
	c := &initCommand{Base: cli.NewBase(ui, cli.Usage{
		Name:     "credentials init",
		Operands: "DIR",
		Summary:  "Create the secrets of a new secure cluster",
		About: `
Creates the secrets of one new cluster in a directory, before any agent runs.
Give every server the file server.token, -bootstrap-expect and -retry-join. The
servers can then start in any order, and the same configuration rebuilds one
that has lost its disk. Client agents get client.token and -retry-join.

Both tokens are valid for ten years. server.token and management.token give
full access. If the directory already has the files, it is not changed.`,
		Example: `
$ consul credentials init secrets`,
	})}
	c.Flags.StringVar(&c.datacenter, "datacenter", "dc1", "`name` of the cluster's datacenter")
	c.Flags.StringVar(&c.domain, "domain", "consul", "the cluster's DNS `domain`")
	c.ephemeral.define(c.Flags)
	return c
}

// secretFile is a file that the command creates.
type secretFile struct {
	name, purpose, content string
	mode                   fs.FileMode
}

// Run implements cli.Command.
func (c *initCommand) Run(args []string) int {
	operands, ok := c.Parse(args, 1, 1)
	if !ok {
		return 1
	}
	failedTTL, err := c.ephemeral.value()
	if err != nil {
		return c.UsageError(err)
	}
	dir := operands[0]
	files, err := c.generate(failedTTL)
	if err != nil {
		return c.Failed("Error creating the secrets: %s", err)
	}
	switch existing := countExisting(dir, files); {
	case existing == len(files):
		c.UI.Output(dir + " already has a cluster's secrets; nothing was changed.")
		return 0
	case existing > 0:
		return c.Failed("Error: %s has some of the files server.token, client.token, management.token and ca.pem; use a new directory", dir)
	}
	var rows [][]string
	for _, f := range files {
		path := filepath.Join(dir, f.name)
		if err = durable.MkdirAll(dir, 0o700); err == nil {
			err = durable.WriteFile(path, []byte(f.content), f.mode)
		}
		if err != nil {
			return c.Failed("Error saving the secrets: %s; %s", err, durable.Remedy(err))
		}
		rows = append(rows, []string{path, f.purpose})
	}
	c.UI.Output("Created the secrets of a new cluster:\n\n" + cli.Indent(cli.Align(rows)))
	c.UI.Output("\nCopy a token to each machine, and start the agents in any order:\n\n" + cli.Indent(
		"consul agent -server -bootstrap-expect=3 -join-token-file=server.token -retry-join=SERVER... -data-dir=DIR\n"+
			"consul agent -join-token-file=client.token -retry-join=SERVER... -data-dir=DIR"))
	return 0
}

func (c *initCommand) generate(failedTTL time.Duration) ([]secretFile, error) {
	rt, err := agentConfig("-dev", "-node=init", "-datacenter="+c.datacenter, "-domain="+c.domain)
	if err != nil {
		return nil, err
	}
	server, client, err := enroll.Init(rt.Datacenter, rt.Domain, failedTTL, time.Now())
	if err != nil {
		return nil, err
	}
	return []secretFile{
		{"server.token", "for servers; it gives full access", server.Encode() + "\n", 0o600},
		{"client.token", fmt.Sprintf("for %s agents", credentialrpc.Role(false, failedTTL > 0)), client.Encode() + "\n", 0o600},
		{"management.token", "for CONSUL_HTTP_TOKEN_FILE and the web interface", server.Initial.ManagementToken + "\n", 0o600},
		{"ca.pem", "for CONSUL_CACERT", server.Initial.CACert, 0o644},
	}, nil
}

// agentConfig validates and normalizes flags as an agent does.
func agentConfig(args ...string) (*config.Runtime, error) {
	set := flag.NewFlagSet("agent", flag.ContinueOnError)
	flags := config.Flags(set)
	if err := set.Parse(args); err != nil {
		return nil, err
	}
	rt, _, err := config.Load(config.Args{Flags: flags, Host: config.ThisHost()})
	return rt, err
}

func countExisting(dir string, files []secretFile) (n int) {
	for _, f := range files {
		if _, err := os.Lstat(filepath.Join(dir, f.name)); err == nil {
			n++
		}
	}
	return n
}
