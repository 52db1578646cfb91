package histories

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/model"
	"github.com/actor-consul/consul/cmd/consul/e2e/histories/story"
)

var (
	stories   = flag.String("stories", "", "replay the stories in the files that match `PATTERN`")
	count     = flag.Int("histories", 0, "how many histories to generate")
	firstSeed = flag.Uint64("seed", 0, "the seed of the first history, from which the others count up; 0 picks one")
	previous  = flag.String("previous", "", "the `PATH` of the previous release; without it, all agents run the binary under test")
	clusters  = flag.Int("clusters", 8, "how many histories run concurrently, unless the machine is overloaded")
	shrinkFor = flag.Duration("shrink", 10*time.Minute, "how long to shrink the failing histories, in total")
	keepLogs  = flag.Bool("keep-logs", false, "with -artifacts, also keep the logs of the histories that pass")

	clientOutages = flag.Bool("client-outages", false, "skip the seeds whose history is not a client outage")
)

func TestMain(m *testing.M) { agenttest.Main(m) }

// history is a story to run, with its result.
type history struct {
	name      string
	story     story.Story
	script    func(*run) *violation // if set, it runs instead of the story's steps
	violation *violation
}

func TestHistories(t *testing.T) {
	if *stories == "" && *count == 0 {
		t.Skip("needs root: make histories")
	}
	go watchOverload()
	all, began := append(savedHistories(t), generatedHistories(t)...), time.Now()
	runAll(t, all, func(h *history) {
		if h.violation != nil {
			t.Errorf("%s: %v\n%s", h.name, h.violation, h.story)
		}
	})
	t.Logf("%d histories in %v, of which the machine was overloaded for %v", len(all), time.Since(began).Round(time.Second), overloaded())
	deadline := time.Now().Add(*shrinkFor)
	for _, h := range all {
		if h.violation != nil && time.Now().Before(deadline) {
			short := shrink(t, h, deadline)
			t.Errorf("%s, shrunk: %v\n%s", h.name, short.violation, short.story)
		}
	}
}

func savedHistories(t *testing.T) (all []*history) {
	files, err := filepath.Glob(*stories)
	agenttest.Check(t, err)
	if *stories != "" && len(files) == 0 {
		t.Fatalf("no file matches %s", *stories)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		agenttest.Check(t, err)
		s, err := story.Parse(string(text))
		if err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		all = append(all, &history{name: strings.TrimSuffix(filepath.Base(file), filepath.Ext(file)), story: s})
	}
	return all
}

func generatedHistories(t *testing.T) (all []*history) {
	first := *firstSeed
	if first == 0 {
		first = 1 + rand.Uint64N(1e9)
	}
	if *count > 0 {
		t.Logf("to repeat the generated histories: -seed %d -histories %d -client-outages=%t", first, *count, *clientOutages)
	}
	for seed := first; len(all) < *count; seed++ {
		if !*clientOutages || model.HasClientOutage(seed) {
			all = append(all, &history{name: fmt.Sprint("seed-", seed), story: model.Generate(seed)})
		}
	}
	return all
}

// minClusters is how many histories may run even on an overloaded machine.
const minClusters = 3

// runAll runs each history in a subtest, and then calls done. A violation does not fail the subtest, because shrinking expects some.
func runAll(t *testing.T, all []*history, done func(*history)) {
	var running sync.WaitGroup
	slots := make(chan struct{}, *clusters)
	for _, h := range all {
		slots <- struct{}{}
		awaitCapacity(func() bool { return len(slots) <= minClusters })
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(h.name, func(t *testing.T) { h.violation = play(t, withUsablePrevious(h.story), h.script) })
			done(h)
		})
	}
	running.Wait()
}

// shrink returns the shortest history that it finds before the deadline, and that breaks the same rule.
func shrink(t *testing.T, failed *history, deadline time.Time) *history {
	shortest, tried := failed, map[string]bool{}
	story.Shrink(failed.story, func(candidates []story.Story) int {
		for next := 0; next < len(candidates) && time.Now().Before(deadline); {
			var batch []*history
			index := map[*history]int{}
			for ; next < len(candidates) && len(batch) < *clusters; next++ {
				h := &history{name: fmt.Sprint(failed.name, "-shrunk-", len(tried)), story: candidates[next]}
				if !tried[h.story.String()] {
					batch, index[h], tried[h.story.String()] = append(batch, h), next, true
				}
			}
			runAll(t, batch, func(*history) {})
			for _, h := range batch {
				if h.violation != nil && h.violation.rule == failed.violation.rule {
					shortest = h
					return index[h]
				}
			}
		}
		return -1
	})
	return shortest
}

// withUsablePrevious omits the previous release from a story if it is missing.
func withUsablePrevious(s story.Story) story.Story {
	if *previous == "" {
		s.Shape.Previous = nil
	}
	return s
}
