package agent

import (
	"fmt"
	"strings"

	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/version"
)

// versionCommand prints the version of Consul that this program is compatible with.
type versionCommand struct{ cli.Base }

func newVersionCommand(ui cli.UI) cli.Command {
	c := &versionCommand{Base: cli.NewBase(ui, cli.Usage{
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
	})}
	c.FormatFlag()
	return c
}

// Run implements cli.Command.
func (c *versionCommand) Run(args []string) int {
	if _, ok := c.Parse(args, 0, 0); !ok {
		return 1
	}
	build := version.ReadBuild()
	c.Show(versionJSON(build), versionText(build))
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

// shownVersion has Consul's fields and Program, which Consul lacks.
type shownVersion struct {
	Version, Revision, Prerelease, BuildDate string
	RPC                                      protocolVersions
	Program                                  string
}

type protocolVersions struct{ Default, Min, Max int }

func versionJSON(b version.Build) shownVersion {
	return shownVersion{
		Version:   version.Compat,
		Revision:  b.Revision,
		BuildDate: b.Date,
		RPC:       protocolVersions{version.ProtocolDefault, version.ProtocolMin, version.ProtocolMax},
		Program:   version.Program + " " + b.Version,
	}
}
