package condition

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/actor-consul/consul/messages/statusrpc"
)

const (
	// MaxPerAgent limits an agent's conditions. Each cause gets an equal share, so that it cannot displace the others.
	MaxPerAgent = 32
	// maxText limits each field of a condition, in bytes.
	maxText = 300

	// Tag is the gossip tag of an agent that cannot report. Its value lists conditions, the worst first, separated by spaces.
	Tag = "problems"
)

// ShortenTag returns the conditions of a Tag that fit into limit bytes.
func ShortenTag(tag string, limit int) string {
	if len(tag) <= limit {
		return tag
	}
	return tag[:max(0, strings.LastIndexByte(tag[:limit+1], ' '))]
}

// Compare orders conditions by severity, the worst first, and then by the fields that identify them.
func Compare(a, b statusrpc.Condition) int {
	return cmp.Or(CompareCauses(a.Cause, b.Cause), cmp.Compare(a.Peer, b.Peer), cmp.Compare(a.Service, b.Service), cmp.Compare(a.Subject, b.Subject))
}

// CompareCauses orders causes by severity, the worst first, and then by name.
func CompareCauses(a, b statusrpc.Cause) int {
	if a == b {
		return 0
	}
	rank := func(c statusrpc.Cause) int {
		switch {
		case c == NoLeader:
			return 0
		case Lookup(c).Severity == statusrpc.Critical:
			return 1
		case c == NoFailureTolerance, c == Incomplete: // consequences of the other problems
			return 3
		default:
			return 2
		}
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b))
}

// Bound returns one agent's conditions sorted, sanitized and within the limits.
func Bound(all []statusrpc.Condition) (kept []statusrpc.Condition) {
	all = slices.SortedStableFunc(slices.Values(all), Compare)
	all = slices.CompactFunc(all, func(a, b statusrpc.Condition) bool { return Compare(a, b) == 0 })
	total, taken := map[statusrpc.Cause]int{}, map[statusrpc.Cause]int{}
	for _, c := range all {
		total[c.Cause]++
	}
	share := max(1, MaxPerAgent/max(1, len(total)))
	for _, c := range all {
		if taken[c.Cause]++; taken[c.Cause] > share || len(kept) == MaxPerAgent {
			continue
		}
		if omitted := total[c.Cause] - share; taken[c.Cause] == share && omitted > 0 {
			c.Detail = fmt.Sprintf("(and %d more on this agent) %s", omitted, c.Detail)
		}
		kept = append(kept, Sanitize(c))
	}
	return kept
}

// Sanitize makes each field one short line of printable text, and replaces a cause that this release does not define.
func Sanitize(c statusrpc.Condition) statusrpc.Condition {
	if _, known := definitions[c.Cause]; !known {
		c.Cause, c.Subject = Unrecognized, string(c.Cause)
	}
	c.Since = encodable(c.Since)
	c.Peer, c.Service, c.Subject, c.Detail = shortLine(c.Peer), shortLine(c.Service), shortLine(c.Subject), shortLine(c.Detail)
	return c
}

func shortLine(text string) string {
	const ellipsis = "..."
	if len(text) > maxText {
		text = text[:maxText-len(ellipsis)] + ellipsis
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, strings.ToValidUTF8(text, ""))
}
