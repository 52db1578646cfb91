//go:build bench

package bench

import (
	"cmp"
	"log"
	"os"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// helpers maps an environment variable to the helper process that the test binary becomes when the variable is set. The variable
// holds the helper's arguments.
var helpers = map[string]func(args string) error{
	bareEnv:           runBare,
	floodVariable:     runFlood,
	neighbourVariable: runNeighbour,
	poolVariable:      func(args string) error { return runPool(strings.Fields(args)) },
}

func TestMain(m *testing.M) {
	for variable, run := range helpers {
		if args := os.Getenv(variable); args != "" {
			if err := run(args); err != nil {
				log.Fatal(err)
			}
			return
		}
	}
	*agenttest.Binary = "../../../../bin/consul" // the default; make build writes it
	agenttest.Main(m)
}

// startServer starts a single server with profiles and no connection limit, and waits until it is initialized.
func startServer(t *testing.T, o agenttest.Options, args ...string) *agenttest.Agent {
	o.Name, o.Args = cmp.Or(o.Name, "bench"), append(args, "-log-level", "warn", "-hcl", "enable_debug = true, limits { http_max_conns_per_client = 0 }")
	a := agenttest.StartServer(t, o)
	a.AwaitRegistered(1)
	return a
}

var check = agenttest.Check
