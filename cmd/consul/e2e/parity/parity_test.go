package parity

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest/meshtest"
)

const defaultSeed, defaultCases = 1, 720

var (
	seedFlag   = flag.Uint64("seed", defaultSeed, "the seed of the cases; 0 picks a new one")
	casesFlag  = flag.Int("cases", defaultCases, "the number of cases")
	caseFlag   = flag.Int("case", -1, "run only the case with this number, and print both records")
	strictFlag = flag.Bool("strict", false, "do not repeat a case that differs; this finds rare faults, but needs an idle machine")
	shrinkFlag = flag.Int("shrink", 2, "how many failed cases of each protocol to simplify")
)

func TestMain(m *testing.M) {
	if flag.Parse(); *agenttest.Envoy != "" {
		agenttest.Main(m)
	}
	m.Run()
}

// TestGeneratedCases runs each case through Envoys and through built-in proxies, and compares the records.
func TestGeneratedCases(t *testing.T) {
	if *agenttest.Envoy == "" {
		t.Skip("needs Envoy: make parity")
	}
	seed := *seedFlag
	if seed == 0 {
		seed = rand.Uint64N(1e9) + 1
	}
	t.Logf("seed %d", seed)
	cases := map[string][]*testCase{}
	for number := range max(*casesFlag, *caseFlag+1) {
		if c := generate(seed, number); *caseFlag < 0 || number == *caseFlag {
			cases[c.Settings.Protocol] = append(cases[c.Settings.Protocol], c)
		}
	}
	envoys, builtIns := startMesh(t, meshtest.Envoy), startMesh(t, meshtest.BuiltIn)
	total := &tally{rows: map[string]int{}}
	var running sync.WaitGroup
	for protocol, all := range cases {
		p := &pair{t: t, seed: seed, envoy: envoys[protocol], builtIn: builtIns[protocol], tally: total}
		running.Go(func() {
			if *idleFlag > 0 && *caseFlag < 0 {
				p.run(1, all[0]) // the first routes replace Envoy's listener
				running.Go(p.checkIdle)
			}
			for round := range slices.Chunk(all, roundSize) {
				p.check(round)
			}
		})
	}
	running.Wait()
	t.Logf("%d cases, of which %d reached the service and %d were repeated", total.cases, total.served, total.repeated)
	for _, row := range tableRows(t) {
		t.Logf("%5d × %s", total.rows[row], row)
		if total.rows[row] == 0 && seed == defaultSeed && total.cases >= defaultCases {
			t.Errorf("no case shows the difference %q: remove its row from %s, or generate such a case", row, manualPage)
		}
	}
	if total.cases >= roundSize && total.served < total.cases/2 {
		t.Error("most requests did not reach the service, so the comparison shows little")
	}
}

// tally counts the results of all protocols.
type tally struct {
	mu                      sync.Mutex
	cases, served, repeated int
	rows                    map[string]int // how many cases showed each intended difference
}

func (t *tally) add(r result, rows []string, repeated bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cases++
	if r.envoy[attemptCount] != "0" {
		t.served++
	}
	if repeated {
		t.repeated++
	}
	for _, row := range rows {
		t.rows[row]++
	}
}

// pair is the same service in both meshes.
type pair struct {
	t              *testing.T
	seed           uint64
	envoy, builtIn *service
	tally          *tally
	shrunk         int
}

// run configures and runs cases that share their settings.
func (p *pair) run(at pace, cases ...*testCase) []result {
	results := make([]result, len(cases))
	var both sync.WaitGroup
	for _, s := range []*service{p.envoy, p.builtIn} {
		both.Go(func() {
			s.configure(cases, at)
			for i, c := range cases {
				if s == p.envoy {
					results[i].testCase, results[i].envoy = c, s.run(c, at)
				} else {
					results[i].builtIn = s.run(c, at)
				}
			}
		})
	}
	if both.Wait(); results[len(cases)-1].envoy == nil || results[len(cases)-1].builtIn == nil {
		p.t.FailNow() // a mesh has already reported why
	}
	return results
}

// check runs one round. A case fails if it has an unintended difference at every pace.
func (p *pair) check(round []*testCase) {
	for _, r := range p.run(1, round...) {
		rows, unintended := explain(r)
		repeat := len(unintended) > 0 && !*strictFlag
		for _, slower := range []pace{2, 4, 8} {
			if repeat && len(unintended) > 0 {
				p.t.Logf("repeating case %d, which differs in %q", r.Number, unintended)
				r = p.run(slower, r.testCase)[0]
				rows, unintended = explain(r)
			}
		}
		p.tally.add(r, rows, repeat)
		if *caseFlag >= 0 {
			all := maps.Clone(r.envoy)
			maps.Copy(all, r.builtIn)
			p.t.Log(r.testCase, r.describe(slices.Sorted(maps.Keys(all))))
		}
		if len(unintended) > 0 {
			p.report(r, unintended[0])
		}
	}
}

// report fails the test with the simplest variant of a case that still differs in an aspect.
func (p *pair) report(r result, aspect string) {
	if p.shrunk++; p.shrunk <= *shrinkFlag {
		shrink(r.testCase, func(c *testCase) bool {
			simpler := p.run(1, c)[0]
			_, unintended := explain(simpler)
			if !slices.Contains(unintended, aspect) {
				return false
			}
			r = simpler
			return true
		})
	}
	_, unintended := explain(r)
	again := fmt.Sprintf(`make parity ARGS="-seed %d -case %d"`, p.seed, r.Number)
	p.t.Errorf("the proxies differ (%s)\n%s%s", again, r.testCase, r.describe(unintended))
}
