//go:build bench

package bench

import (
	"flag"
	"log"
	"os"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

var (
	consulBinary = flag.String("consul-binary", "", "measure this HashiCorp Consul in TestScale and TestBenchMesh")
	envoyBinary  = flag.String("envoy", "", "also measure this Envoy in TestBenchProxies")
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
	agenttest.Main(m)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
