package throttle

import (
	"iter"
	"maps"
	"time"
)

// Lines decides which lines are logged. Lines with the same key are about the same
// thing; K is mostly a text, or a text and a client. The zero value logs each key once.
type Lines[K comparable] struct {
	// Every is the shortest time between two lines with the same key. 0: each key is
	// logged once only.
	Every time.Duration
	// Max is how many keys are remembered, and so how many lines a flood of keys can
	// cause within Every. 0: any number, for keys that no client can choose.
	Max int
	// Overflow returns the key that counts instead of a new one when Max are
	// remembered; these keys are remembered beyond Max. nil: the line is not logged.
	Overflow func(K) K

	last map[K]*line
}

// line is the last line that was logged with a key.
type line struct {
	at         time.Time
	suppressed int // lines with that key since then
}

// Allow reports whether a line with the key is logged now, and how many were suppressed
// since the last one. It counts the line.
func (l *Lines[K]) Allow(key K, now time.Time) (suppressed int, ok bool) {
	if l.last[key] == nil && !l.room(now) {
		if l.Overflow == nil {
			return 0, false
		}
		key = l.Overflow(key)
	}
	last := l.last[key]
	if last != nil && l.recent(last, now) {
		last.suppressed++
		return 0, false
	}
	if l.last == nil {
		l.last = map[K]*line{}
	}
	l.last[key] = &line{at: now}
	if last != nil {
		suppressed = last.suppressed
	}
	return suppressed, true
}

// room reports whether one more key can be remembered. Keys are forgotten only when
// there is none, since the number of suppressed lines goes with them.
func (l *Lines[K]) room(now time.Time) bool {
	if l.Max > 0 && len(l.last) >= l.Max {
		maps.DeleteFunc(l.last, func(_ K, last *line) bool { return !l.recent(last, now) })
	}
	return l.Max == 0 || len(l.last) < l.Max
}

func (l *Lines[K]) recent(last *line, now time.Time) bool {
	return l.Every == 0 || now.Sub(last.at) < l.Every
}

// Recent returns the keys whose next line would be suppressed.
func (l *Lines[K]) Recent(now time.Time) iter.Seq[K] {
	return func(yield func(K) bool) {
		for key, last := range l.last {
			if l.recent(last, now) && !yield(key) {
				return
			}
		}
	}
}

// Forget forgets some keys, whose next line is logged at once.
func (l *Lines[K]) Forget(some func(K) bool) {
	maps.DeleteFunc(l.last, func(key K, _ *line) bool { return some(key) })
}

// Len returns how many keys are remembered.
func (l *Lines[K]) Len() int { return len(l.last) }
