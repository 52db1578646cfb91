package routing

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// describedCases is the number of cases that are printed in full.
const describedCases = 5

// report collects the results of all rounds. A flow counts as one disagreement for each event after which it was wrong.
type report struct {
	cases    int
	requests atomic.Int64
	pairs    map[pair]bool

	mu            sync.Mutex
	disagreements map[occasion]string // the kind of each
	wrongCases    map[*testCase]bool
}

type occasion struct {
	flow  *flow
	event string
}

func newReport() *report {
	return &report{pairs: map[pair]bool{}, disagreements: map[occasion]string{}, wrongCases: map[*testCase]bool{}}
}

func (r *report) count(cases []*testCase) {
	r.cases += len(cases)
	for _, c := range cases {
		for _, p := range c.pairs() {
			r.pairs[p] = true
		}
	}
}

func (r *report) add(in *round, f *flow, d *disagreement) {
	r.mu.Lock()
	defer r.mu.Unlock()
	at := occasion{f, in.event.name}
	if r.disagreements[at] != "" {
		return
	}
	in.t.Errorf("%s, %s, after %q: %s: %s (%v)", f.name, f.plane.name, at.event, d.kind, d.detail, f.combination)
	if !r.wrongCases[f.testCase] && len(r.wrongCases) < describedCases {
		in.t.Logf("to run %s alone: make routing ARGS='-seed %d -case %[1]s'\n%[3]s", f.name, in.seed, f.describe())
	}
	r.disagreements[at], r.wrongCases[f.testCase] = d.kind, true
}

// describe lists a case's current entries, as input for `consul config write`, and its instances.
func (c *testCase) describe() string {
	var b strings.Builder
	fmt.Fprintf(&b, "a caller in %s %v calls %s in %s\n", dc1, *localities[sameZone], c.name, c.upstream.datacenter)
	for _, entry := range c.entries() {
		_ = json.NewEncoder(&b).Encode(entry) // it has been encoded for the API
	}
	for _, i := range c.instances {
		fmt.Fprintf(&b, "%-20s %-12s %s %v %s envoy=%t\n", i.id, i.address, i.version, *localities[i.distance], i.status, i.envoy)
	}
	return b.String()
}

func (r *report) summarize(t *testing.T) {
	for _, e := range events {
		counts := map[string]int{}
		for at, kind := range r.disagreements {
			if at.event == e.name {
				counts[at.flow.plane.name+": "+kind]++
			}
		}
		for _, kind := range slices.Sorted(maps.Keys(counts)) {
			t.Logf("%4d after %q: %s", counts[kind], e.name, kind)
		}
	}
	t.Logf("%d cases, %d pairs, %d events, %d requests: %d disagreements in %d cases",
		r.cases, len(r.pairs), len(events), r.requests.Load(), len(r.disagreements), len(r.wrongCases))
}
