package ui

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/actor-consul/consul/messages/wire"
)

// checked matches the prefix of a check's output that only names the check's target.
var checked = regexp.MustCompile(`^(?:HTTP [A-Z]+ \S+: |\w+ "?https?://\S+: )?(?:(?:dial|read) (?:tcp|udp|unix) \S+: )?(?:connect: |read: )?`)

// gist returns in a few words why a check does not pass. It is the same for instances that fail for the same reason.
func gist(c *wire.HealthCheck) string {
	if isMaintenance(c) {
		return "maintenance: " + cmp.Or(firstLine(c.Notes), "no reason given")
	}
	line, _, _ := strings.Cut(strings.TrimSpace(c.Output), "\n")
	line, _, _ = strings.Cut(line[len(checked.FindString(line)):], " (last output before timeout")
	line = strings.Replace(strings.TrimSuffix(strings.TrimSpace(line), " Output:"), " Output: ", ": ", 1)
	return cmp.Or(firstLine(line), cmp.Or(c.Name, c.CheckID)+": no output")
}

// worstOf returns the worst of some checks, or nil if all pass.
func worstOf(checks wire.HealthChecks) *wire.HealthCheck {
	if stateOf(checks) == wire.HealthPassing {
		return nil
	}
	return slices.MinFunc(checks, byHarm)
}

// reason groups the items that fail for the same reason.
type reason[T any] struct {
	Check *wire.HealthCheck // the first item's worst check
	Of    []T
}

// State returns the items' common state.
func (r *reason[T]) State() string { return stateOf(wire.HealthChecks{r.Check}) }

// reasonsOf groups failing items by the gist of their worst check, ignoring digits. The groups are sorted by severity, then by size.
func reasonsOf[T any](things []T, checks func(T) wire.HealthChecks) (all []*reason[T]) {
	type kind struct {
		harm int
		text string
	}
	byKind := map[kind]*reason[T]{}
	for _, thing := range things {
		c := worstOf(checks(thing))
		if c == nil {
			continue
		}
		k := kind{harm(c), strings.Join(strings.FieldsFunc(gist(c), unicode.IsDigit), "")}
		if byKind[k] == nil {
			byKind[k] = &reason[T]{Check: c}
			all = append(all, byKind[k])
		}
		byKind[k].Of = append(byKind[k].Of, thing)
	}
	slices.SortStableFunc(all, func(a, b *reason[T]) int {
		return cmp.Or(byHarm(a.Check, b.Check), cmp.Compare(len(b.Of), len(a.Of)))
	})
	return all
}
