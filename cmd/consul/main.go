// Command consul runs an agent, or sends requests to a running agent.
//
//	consul agent      ──values──▶ supervisor     the agent itself
//	consul members…   ──8400────▶ a running agent, or over 8500
//	consul kv…        ──8500────▶ a running agent
//
// This package is only the table of commands. Each group of commands has a package below command/, and package cli has
// what they share.
package main

import (
	"fmt"
	"os"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/child"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/cmd/consul/command/acl"
	"github.com/actor-consul/consul/cmd/consul/command/agent"
	"github.com/actor-consul/consul/cmd/consul/command/apply"
	"github.com/actor-consul/consul/cmd/consul/command/automation"
	"github.com/actor-consul/consul/cmd/consul/command/catalog"
	"github.com/actor-consul/consul/cmd/consul/command/cluster"
	"github.com/actor-consul/consul/cmd/consul/command/configentry"
	"github.com/actor-consul/consul/cmd/consul/command/credentials"
	"github.com/actor-consul/consul/cmd/consul/command/debug"
	"github.com/actor-consul/consul/cmd/consul/command/kv"
	"github.com/actor-consul/consul/cmd/consul/command/mesh"
	"github.com/actor-consul/consul/cmd/consul/command/operator"
	"github.com/actor-consul/consul/cmd/consul/command/peering"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot/backup"
	"github.com/actor-consul/consul/cmd/consul/command/tls"
	"github.com/actor-consul/consul/cmd/consul/container"
)

var commands = cli.Merge(
	acl.Commands,
	agent.Commands,
	apply.Commands,
	automation.Commands,
	catalog.Commands,
	cluster.Commands,
	configentry.Commands,
	credentials.Commands,
	debug.Commands,
	kv.Commands,
	mesh.Commands,
	operator.Commands,
	peering.Commands,
	snapshot.Commands,
	backup.Commands,
	tls.Commands,
)

// childTimeout limits the wait for child processes that cannot be killed.
const childTimeout = 7 * time.Second

func main() {
	args := container.Args(os.Args[1:], os.Getenv)
	if err := container.Enter(args, commands.Knows); err != nil {
		fmt.Fprintln(os.Stderr, "==> "+err.Error())
		os.Exit(1)
	}
	container.ReapOrphans()
	cli.DelayGC(args)
	status := commands.Run(args, os.Stdout, os.Stderr)
	child.StopAll(childTimeout)
	os.Exit(status)
}
