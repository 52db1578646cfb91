package servicehealth

import (
	"cmp"

	"github.com/actor-consul/consul/messages/wire"
)

// Counts holds the number of a service's instances in each state.
type Counts struct {
	Passing, Warning, Maintenance, Critical int

	MinInstances int `json:",omitempty"` // see Minimum
}

// Add counts an instance with a state from StateOf.
func (s *Counts) Add(state string) {
	switch state {
	case wire.HealthPassing:
		s.Passing++
	case wire.HealthWarning:
		s.Warning++
	case wire.HealthMaint:
		s.Maintenance++
	default:
		s.Critical++
	}
}

// All returns the number of instances.
func (s Counts) All() int { return s.Good() + s.Maintenance + s.Critical }

// Good returns the number of instances that clients can discover. As in DNS, this includes instances with a warning.
func (s Counts) Good() int { return s.Passing + s.Warning }

// Status returns the status of the service. It is critical if clients get no instance, unless all are in maintenance.
func (s Counts) Status() string {
	switch {
	case s.down():
		return wire.HealthCritical
	case s.Passing < s.All(), s.TooFew():
		return wire.HealthWarning
	default:
		return wire.HealthPassing
	}
}

func (s Counts) down() bool { return s.Good() == 0 && (s.Critical > 0 || s.Maintenance == 0) }

// Word returns the status as a word.
func (s Counts) Word() string { return Word(s.Status()) }

// Word returns the label for a service's or node's overall state, which can differ from the status of its worst check.
func Word(state string) string {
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

// Compare orders services worst first: by status, then by their fraction of unhealthy instances.
func (s Counts) Compare(o Counts) int {
	larger := func(mine, theirs int) int { return cmp.Compare(theirs*s.All(), mine*o.All()) }
	return cmp.Or(
		cmp.Compare(Badness(s.Status()), Badness(o.Status())),
		cmp.Compare(min(1, o.Critical), min(1, s.Critical)),
		larger(s.Critical+s.Maintenance, o.Critical+o.Maintenance),
		larger(s.Warning, o.Warning),
		cmp.Compare(o.All()-o.Passing, s.All()-s.Passing),
	)
}
