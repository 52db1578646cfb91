package ui

import (
	"fmt"
	"html/template"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// inMaintenance is the state of an instance or node that is critical only because of maintenance mode.
const inMaintenance = wire.HealthMaint

// stateUnknown is the state of something whose health cannot be determined now.
const stateUnknown = "unknown"

// Known returns the state to show for one from the catalog. Without a leader, the catalog cannot record a failure, so passing means unknown.
func (r *pageRequest) Known(state string) string {
	if r.leaderless && state == wire.HealthPassing {
		return stateUnknown
	}
	return state
}

// knownShare is a share with the status from Known.
type knownShare struct {
	share
	Status, Word string
}

// KnownShare is Known for a share.
func (r *pageRequest) KnownShare(s share) knownShare {
	status := r.Known(s.Status())
	return knownShare{s, status, servicehealth.Word(status)}
}

// share adds presentation to the instance counts of a service.
type share struct{ servicehealth.Counts }

func shareOf(instances []*wire.CheckServiceNode) (s share) {
	for _, n := range instances {
		s.Add(servicehealth.StateOf(n.Checks))
	}
	return s
}

// plus returns the sum of two shares.
func (s share) plus(o share) share {
	return share{servicehealth.Counts{
		Passing: s.Passing + o.Passing, Warning: s.Warning + o.Warning, Maintenance: s.Maintenance + o.Maintenance, Critical: s.Critical + o.Critical,
	}}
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
