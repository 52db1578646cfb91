package supervisor

import (
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

const costsFile = "testdata/costs.txt"

const (
	sameSize = 1.25 // the ratio up to which two responses count as equally large
	// A request fails at maxGrowth, and its exception is obsolete below minExcepted. The gap keeps a borderline request from failing both ways.
	maxGrowth, minExcepted = 2.0, 1.4
	maxRounds              = 8 // background work can only add allocations, so a request's cost is its minimum over several rounds
)

// TestRequestCosts sends every read, page and write of the permission matrix through the client agents of two clusters, one of which has
// ten times as much unrelated data. If both responses are equally large, the allocations may not double. The counters belong to the whole
// process, so the test does not run in parallel.
func TestRequestCosts(t *testing.T) {
	if agenttest.RaceDetector {
		t.Skip("the race detector makes sync.Pool drop objects at random: make test")
	}
	reads, writes := costRows(t)
	clusters := [2]*costCluster{startCostCluster(t, *costSize), startCostCluster(t, 10**costSize)}
	t.Run("reads", func(t *testing.T) { checkCosts(t, clusters, reads) })
	t.Run("writes", func(t *testing.T) { checkCosts(t, clusters, writes) })
}

// costRow is a request and its measurements in the small and the large cluster.
type costRow struct {
	name, request, body string
	mustSucceed         bool
	changesVictim       bool
	exception           string // the reason why its cost may grow

	changes []victimObject // the objects that a write damages
	least   [2]allocations
	size    [2]int
}

func (r *costRow) isRead() bool { return strings.HasPrefix(r.request, "GET ") }

// growth returns the larger of the ratios of the allocations' count and bytes.
func (r *costRow) growth() float64 {
	small, large := r.least[0], r.least[1]
	return max(float64(large.count)/float64(small.count), float64(large.bytes)/float64(small.bytes))
}

func (r *costRow) responseGrows() bool { return float64(r.size[1]) > sameSize*float64(r.size[0])+32 } // indexes have more digits

// problem returns "" if the measurements are as expected.
func (r *costRow) problem() string {
	switch {
	case r.exception != "" && (r.responseGrows() || r.growth() < minExcepted):
		return "no longer needs its exception in " + costsFile
	case r.exception == "" && !r.responseGrows() && r.growth() >= maxGrowth:
		return "costs more with more unrelated data: use an index, or give the reason in " + costsFile
	default:
		return ""
	}
}

// settled reports whether a row needs no further round. The first round includes one-time work such as parsing templates, which hides
// growth, so it suffices only if both clusters need almost the same.
func (r *costRow) settled(round int) bool {
	const noisy = 0.8 // more data does not save allocations
	switch {
	case r.problem() != "":
		return false
	case r.responseGrows():
		return true
	case round == 1:
		return math.Abs(r.growth()-1) < 0.05
	default:
		return r.growth() > noisy
	}
}

func (r *costRow) String() string {
	small, large := r.least[0], r.least[1]
	return fmt.Sprintf("%s (%.1fx: %d and %d allocations, of %d and %d kB, for responses of %d and %d bytes)",
		r.name, r.growth(), small.count, large.count, small.bytes>>10, large.bytes>>10, r.size[0], r.size[1])
}

func checkCosts(t *testing.T, clusters [2]*costCluster, rows []*costRow) {
	open := slices.Clone(rows)
	for round := 1; round <= maxRounds && len(open) > 0; round++ {
		for i, c := range clusters {
			first := round == 1 && i == 0
			c.replaceVictim(t, first)
			for _, row := range open {
				cost, got := c.measure(t, row, round)
				if row.mustSucceed && got.failed {
					t.Errorf("%s fails, so its cost is unknown: %.200q", row.name, got.text)
					row.mustSucceed = false
				}
				if round > 1 {
					cost = cost.min(row.least[i])
				}
				row.least[i], row.size[i] = cost, len(got.text)
				c.repair(t, row, first)
			}
		}
		open = slices.DeleteFunc(open, func(r *costRow) bool { return r.settled(round) })
	}
	for _, row := range rows {
		if problem := row.problem(); problem != "" {
			t.Errorf("%s %s", row, problem)
		} else if *costFigures {
			t.Log(row)
		}
	}
}

// tableLines returns the trimmed fields of each line in a file, without its comments.
func tableLines(t *testing.T, file string, fields int) (lines [][]string) {
	text, err := os.ReadFile(file)
	agenttest.Check(t, err)
	for line := range strings.Lines(string(text)) {
		if strings.TrimSpace(line) == "" || line[0] == '#' {
			continue
		}
		f := append(strings.SplitN(line, " | ", fields), make([]string, fields)...)[:fields]
		for i := range f {
			f[i] = strings.TrimSpace(f[i])
		}
		lines = append(lines, f)
	}
	return lines
}

// matrixCostRows returns the routes and pages of the permission matrix, which TestPermissionMatrixIsComplete keeps complete.
func matrixCostRows(t *testing.T) (rows []*costRow) {
	add := func(m matrixRow, request string) {
		rows = append(rows, &costRow{
			name: strings.TrimSpace(request + " " + m.body), request: request, body: m.body,
			changesVictim: m.expect == "writes",
			mustSucceed:   (m.expect == "reads" || m.expect == "writes") && !failsInFixture.MatchString(strings.TrimPrefix(request, "GET ")),
		})
	}
	for _, m := range matrixRows(t) {
		switch protocol, name := m.protocol(); {
		case m.expect == "fatal" || isStreamed(name+m.rest) || isStreamed(uiPath(m.rest)):
		case protocol == "HTTP":
			add(m, name+m.rest)
			if path, isRead := strings.CutPrefix(name, "GET "); isRead && inReplica.MatchString(path) {
				add(m, withQuery(name+m.rest, "stale"))
			}
		case protocol == "UI" && strings.HasPrefix(name, "GET "):
			add(m, "GET "+uiPath(m.rest))
		}
	}
	return rows
}

// costRows applies costsFile to the rows of the permission matrix.
func costRows(t *testing.T) (reads, writes []*costRow) {
	rows := matrixCostRows(t)
	for _, line := range tableLines(t, costsFile, 3) {
		kind, name, reason := line[0], line[1], line[2]
		at := slices.IndexFunc(rows, func(r *costRow) bool { return r.name == name })
		switch {
		case kind == "add" && at < 0:
			request, body := splitRequest(name)
			rows = append(rows, &costRow{name: name, request: request, body: body, mustSucceed: true})
		case kind == "grows" && at >= 0 && reason != "":
			rows[at].exception = reason
		case kind == "omit" && reason != "":
			omitted, before := regexp.MustCompile("^"+name), len(rows)
			if rows = slices.DeleteFunc(rows, func(r *costRow) bool { return omitted.MatchString(r.name) }); len(rows) == before {
				t.Errorf("%s omits %s, which matches no request", costsFile, name)
			}
		default:
			t.Errorf("%s has a line with an unknown kind, an unknown or repeated request, or no reason: %q", costsFile, line)
		}
	}
	for _, row := range rows {
		if row.isRead() {
			reads = append(reads, row)
		} else {
			writes = append(writes, row)
		}
	}
	return reads, writes
}
