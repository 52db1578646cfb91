// Package plural formats numbers with regular English nouns.
package plural

import (
	"strconv"
	"time"
)

// Count returns a number with its noun: "1 node", "2 nodes".
func Count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return strconv.Itoa(n) + " " + noun
}

// Rough rounds a duration down to the largest unit that fits twice. [Count] formats the result.
func Rough(d time.Duration) (n int, unit string) {
	const day = 24 * time.Hour
	switch {
	case d < 2*time.Minute:
		return max(0, int(d/time.Second)), "second"
	case d < 2*time.Hour:
		return int(d / time.Minute), "minute"
	case d < 2*day:
		return int(d / time.Hour), "hour"
	default:
		return int(d / day), "day"
	}
}
