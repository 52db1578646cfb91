package automation

import (
	"os"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/child"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/wire"
)

// killGrace is the time between SIGTERM and SIGKILL.
const killGrace = 5 * time.Second

// childCommand returns the command line that the user gave as operands: as one line for
// the user's shell, or as a program and its arguments.
func childCommand(args []string, shell bool, env ...string) child.Command {
	if shell {
		args = wire.ShellCommand(os.Getenv("SHELL"), strings.Join(args, " "))
	}
	return child.Command{Args: args, Env: env, Grace: killGrace, Forward: cli.EndSignals}
}
