package ui

import (
	"fmt"
	"time"
)

// day returns a time as people read it. It takes a time.Time, or a pointer to one.
func day(at any) string {
	if p, ok := at.(*time.Time); ok && p != nil {
		at = *p
	}
	if t, ok := at.(time.Time); ok && !t.IsZero() {
		return t.UTC().Format("2 January 2006, 15:04 UTC")
	}
	return "unknown"
}

// within says when something ends, such as "in 3 hours".
func within(t *time.Time) string {
	if t == nil {
		return "never"
	}
	const someDays, someHours = 48 * time.Hour, 2 * time.Hour
	switch left := time.Until(*t); {
	case left >= someDays:
		return "in " + count(int((left+12*time.Hour)/(24*time.Hour)), "day")
	case left >= someHours:
		return "in " + count(int((left+30*time.Minute)/time.Hour), "hour")
	case left > 0:
		return "in " + count(int(left/time.Minute)+1, "minute")
	}
	return "now"
}

// lasted returns a duration in one unit.
func lasted(d time.Duration) string {
	switch {
	case d < time.Minute:
		return "< 1 min"
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", int(d.Hours()))
	default:
		return count(int(d.Hours()/24), "day")
	}
}
