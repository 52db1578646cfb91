package ui

import (
	"cmp"
	"fmt"
	"html/template"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// inMaintenance is the state of an instance or node that is critical only because of maintenance mode.
const inMaintenance = "maintenance"

// stateOf returns the state of an instance or a node with these checks: a status, or inMaintenance.
func stateOf(checks wire.HealthChecks) string {
	if len(checks) == 0 {
		return wire.HealthPassing
	}
	worst := slices.MinFunc(checks, byHarm)
	if badness(worst.Status) == 0 && isMaintenance(worst) {
		return inMaintenance
	}
	return statuses[badness(worst.Status)]
}

// share counts the instances of a service by their state.
type share struct{ Passing, Warning, Maintenance, Critical int }

func shareOf(instances []*wire.CheckServiceNode) (s share) {
	for _, n := range instances {
		s.add(stateOf(n.Checks))
	}
	return s
}

func (s *share) add(state string) {
	switch state {
	case wire.HealthPassing:
		s.Passing++
	case wire.HealthWarning:
		s.Warning++
	case inMaintenance:
		s.Maintenance++
	default:
		s.Critical++
	}
}

// plus returns the sum of two shares.
func (s share) plus(o share) share {
	return share{s.Passing + o.Passing, s.Warning + o.Warning, s.Maintenance + o.Maintenance, s.Critical + o.Critical}
}

// All returns the number of instances.
func (s share) All() int { return s.Good() + s.Maintenance + s.Critical }

// Good returns the number of instances that clients can discover. As in DNS, this includes instances with a warning.
func (s share) Good() int { return s.Passing + s.Warning }

// Status returns the status of the service. It is critical if clients get no instance, unless all are in maintenance.
func (s share) Status() string {
	switch {
	case s.Good() == 0 && (s.Critical > 0 || s.Maintenance == 0):
		return wire.HealthCritical
	case s.Passing < s.All():
		return wire.HealthWarning
	default:
		return wire.HealthPassing
	}
}

// Word returns the status as a word.
func (s share) Word() string { return word(s.Status()) }

// word returns the label for a service's or node's overall state, which can differ from the status of its worst check.
func word(state string) string {
	switch state {
	case wire.HealthCritical:
		return "down"
	case wire.HealthWarning:
		return "degraded"
	case wire.HealthPassing:
		return "healthy"
	default:
		return state
	}
}

// compare orders services worst first: by status, then by their fraction of unhealthy instances.
func (s share) compare(o share) int {
	larger := func(mine, theirs int) int { return cmp.Compare(theirs*s.All(), mine*o.All()) }
	return cmp.Or(
		cmp.Compare(badness(s.Status()), badness(o.Status())),
		cmp.Compare(min(1, o.Critical), min(1, s.Critical)),
		larger(s.Critical+s.Maintenance, o.Critical+o.Maintenance),
		larger(s.Warning, o.Warning),
		cmp.Compare(o.All()-o.Passing, s.All()-s.Passing),
	)
}

// Bar returns a picture of the share: a block for each instance, or a stripe for each state if there are many.
func (s share) Bar() template.HTML {
	const (
		width      = 72.0
		mostBlocks = 24
		thinnest   = 3.0 // the minimum stripe width, which keeps one instance in a thousand visible
	)
	counts := []int{s.Passing, s.Warning, s.Maintenance, s.Critical}
	gap, least, step := 0.0, thinnest, width
	var out strings.Builder
	out.WriteString(`<svg class="bar" viewBox="0 -3 72 6" aria-hidden="true"`)
	if all := s.All(); all > 1 && all <= mostBlocks {
		gap, least = 1, 0
		step = (width + gap) / float64(all)
		fmt.Fprintf(&out, ` stroke-dasharray="%.4g 1"`, step-gap)
	} else if all > 0 {
		states := len(slices.DeleteFunc(slices.Clone(counts), func(n int) bool { return n == 0 }))
		step = (width - least*float64(states)) / float64(all)
	}
	out.WriteString(">")
	x := 0.0
	for i, n := range counts {
		if n > 0 {
			length := least + step*float64(n)
			fmt.Fprintf(&out, `<path class="%c" d="M%.4g 0h%.4g"/>`, "pwmc"[i], x, length-gap)
			x += length
		}
	}
	return template.HTML(out.String() + "</svg>") // made of numbers only
}
