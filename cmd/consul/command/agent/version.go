package agent

import (
	"fmt"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/version"
)

// versionCommand prints the version of Consul that this program is compatible with.
type versionCommand struct {
	cli.Base
	format cli.Choice
}

func newVersionCommand(ui cli.UI) cli.Command {
	c := &versionCommand{
		Base: cli.NewBase(ui, cli.Usage{
			Name:    "version",
			Summary: "Show the version",
			About: `
Shows the Consul version whose API this binary implements, which is the
version that clients and scripts compare. The last line identifies the binary
itself: actor-consul, its version and its revision.`,
			Example: `
$ consul version
Consul v2.0.4
Revision 2ec7eef5
Build Date 2026-03-04T05:06:07Z
Protocol 2 spoken by default, understands 2 to 3 (agent will automatically use protocol >2 when speaking to compatible agents)
actor-consul 0.7.0 (2ec7eef5)`,
		}),
		format: cli.Choice{Word: "pretty", Options: []string{"pretty", "json"}},
	}
	c.Flags.Var(&c.format, "format", "output `FORMAT`: pretty or json")
	return c
}

// Run implements cli.Command.
func (c *versionCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	if c.format.Word == "json" {
		c.UI.Output(versionJSON(version.ReadBuild()))
	} else {
		c.UI.Output(versionText(version.ReadBuild()))
	}
	return 0
}

// versionText formats the version as Consul does, with the program's own version below. It leaves out an
// unknown revision.
func versionText(b version.Build) string {
	lines, own := []string{"Consul v" + version.Compat}, version.Program+" "+b.Version
	if b.Revision != "" {
		lines = append(lines, "Revision "+b.Revision)
		own += " (" + b.Revision + ")"
	}
	lines = append(lines, "Build Date "+b.Date, fmt.Sprintf(
		"Protocol %d spoken by default, understands %d to %d"+
			" (agent will automatically use protocol >%d when speaking to compatible agents)",
		version.ProtocolDefault, version.ProtocolMin, version.ProtocolMax, version.ProtocolDefault),
		own)
	return strings.Join(lines, "\n")
}

// versionJSON formats the version as JSON, with Consul's fields and Program, which Consul lacks.
func versionJSON(b version.Build) string {
	type rpc struct{ Default, Min, Max int }
	return cli.ToJSON(struct {
		Version    string
		Revision   string
		Prerelease string
		BuildDate  string
		RPC        rpc
		Program    string
	}{
		Version:   version.Compat,
		Revision:  b.Revision,
		BuildDate: b.Date,
		RPC:       rpc{version.ProtocolDefault, version.ProtocolMin, version.ProtocolMax},
		Program:   version.Program + " " + b.Version,
	})
}
