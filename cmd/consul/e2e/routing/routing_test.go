package routing

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the random seed of the first round; 0: a new one")
	rounds    = flag.Uint64("rounds", 1, "the number of rounds, each with the next seed and a new mesh")
	onlyCases = flag.String("case", "", "run only the cases that match `REGEXP`, such as c07 or protocol=tcp; access or rest: only that check")
	onlyPlane = flag.String("proxy", "", "run only this proxy as caller and gateway, and Envoy sidecars only with envoy: built-in or envoy")
	wait      = flag.Duration("wait", agenttest.Patience, "how long the proxies have to converge after an event")
	restFor   = flag.Duration("rest", 200*time.Second, "how long the mesh at rest is observed")
)

// These values of -case select checkAccess and checkRest.
const accessCase, restCase = "access", "rest"

// meshes divides the cases by entry point. Transparent proxies and mesh gateways watch every service, so a single mesh would need
// several times the CPU time.
var meshes = map[string][]string{
	"upstreams":     {declared, terminating},
	"named ports":   {defaultPort, otherPort},
	"transparent":   {transparent, transparentPort},
	"gateways":      {ingress, apiGateway},
	"mesh gateways": {localGateway, remoteGateway},
	"peers":         {localPeer, remotePeer},
}

func TestMain(m *testing.M) { agenttest.Main(m) }

// TestRoutingAgrees is described in the package comment.
func TestRoutingAgrees(t *testing.T) {
	if *agenttest.Envoy == "" {
		t.Skip("needs Envoy and root: make routing")
	}
	// Dozens of processes share the machine. They need less CPU time with fewer garbage collections and one thread each.
	t.Setenv("GOGC", "400")
	t.Setenv("GOMAXPROCS", "1")
	planes := selectPlanes(t)
	setUpNetwork(t, planes)
	startApplication(t)
	for _, p := range planes {
		if *onlyCases == "" || *onlyCases == accessCase {
			t.Run("access with "+p.name, func(t *testing.T) { checkAccess(t, p) })
		}
	}
	if *onlyCases == "" || *onlyCases == restCase {
		t.Run("at rest", func(t *testing.T) { checkRest(t, planes) })
	}
	if *onlyCases != accessCase && *onlyCases != restCase {
		runRounds(t, planes)
	}
}

func runRounds(t *testing.T, planes []plane) {
	report := newReport()
	defer report.summarize(t)
	first := cmp.Or(*firstSeed, uint64(rand.Uint32()))
	for seed := first; seed < first+*rounds; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			combinations := generate(seed)
			checkCoverage(t, combinations)
			cases := selectCases(t, combinations)
			report.count(cases)
			for name, entryPoints := range meshes {
				if own := filter(cases, func(c *testCase) bool { return c.enters(entryPoints...) }); len(own) > 0 {
					t.Run(name, func(t *testing.T) {
						t.Parallel() // one mesh per core: on a busy machine, more would starve each other into timeouts
						newRound(startMesh(t, planes, own), seed, report).run()
					})
				}
			}
		})
	}
}

func selectPlanes(t *testing.T) (planes []plane) {
	for i, name := range meshtest.Planes(*agenttest.Envoy) {
		if *onlyPlane == "" || *onlyPlane == name {
			planes = append(planes, plane{name, i})
		}
	}
	if planes == nil {
		t.Fatalf("invalid -proxy %q: use built-in or envoy", *onlyPlane)
	}
	return planes
}

func selectCases(t *testing.T, combinations []combination) (cases []*testCase) {
	selected, err := regexp.Compile(*onlyCases)
	agenttest.Check(t, err)
	for i, with := range combinations {
		if c := newCase(i+1, with); selected.MatchString(c.name + " " + with.String()) {
			cases = append(cases, c)
		}
	}
	if cases == nil {
		t.Fatalf("no case matches -case %q", *onlyCases)
	}
	return cases
}
