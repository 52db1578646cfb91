package logs

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/actor-consul/consul/messages"
)

const (
	// recentSize is the number of recent entries of each level that a new subscriber receives.
	recentSize = 512

	// maxSubscribers limits the number of subscriptions.
	maxSubscribers = 64

	// maxLost is the number of entries in a row that a subscriber may lose before its
	// subscription ends.
	maxLost = 8192
)

// state holds the recent entries and the subscribers, and the rules about both. It knows
// subscribers by their IDs; the actor has their channels.
type state struct {
	recent      levelRings
	subscribers []*subscriber // in the order of their IDs
}

// A subscriber is a subscription.
type subscriber struct {
	id    uint64
	level messages.LogLevel
	lost  int // entries lost since the last one that it received
}

func newState() *state { return &state{recent: newLevelRings(recentSize)} }

// subscribe adds a subscriber and returns the recent entries from its level upwards. It
// returns an error if there are too many subscribers.
func (s *state) subscribe(id uint64, level messages.LogLevel) ([]messages.LogEntry, error) {
	if len(s.subscribers) >= maxSubscribers {
		return nil, fmt.Errorf("%w: %d log streams are running; stop one", messages.ErrOverloaded, maxSubscribers)
	}
	s.subscribers = append(s.subscribers, &subscriber{id: id, level: level})
	var recent []messages.LogEntry
	for i := levelIndex(level); i < len(s.recent); i++ {
		recent = slices.AppendSeq(recent, s.recent[i].all())
	}
	slices.SortFunc(recent, bySeq)
	return recent, nil
}

// unsubscribe removes a subscriber. It does nothing for an unknown ID.
func (s *state) unsubscribe(id uint64) {
	s.subscribers = slices.DeleteFunc(s.subscribers, func(r *subscriber) bool { return r.id == id })
}

// lowest returns the lowest level that a subscriber has asked for. subscribers is
// false if there are no subscribers.
func (s *state) lowest() (level messages.LogLevel, subscribers bool) {
	for _, r := range s.subscribers {
		if !subscribers || r.level < level {
			level, subscribers = r.level, true
		}
	}
	return level, subscribers
}

// add stores an entry and offers it to each subscriber with a matching level. offer
// reports whether the subscriber had room for it. add removes subscribers that have
// lost too many entries and returns their IDs.
func (s *state) add(e messages.LogEntry, offer func(id uint64, u messages.LogUpdate) bool) (removed []uint64) {
	if e.Level > messages.TraceLevel {
		s.recent[levelIndex(e.Level)].push(e)
	}
	for _, r := range s.subscribers {
		if e.Level < r.level {
			continue
		}
		if offer(r.id, messages.LogUpdate{Entry: e, Lost: r.lost}) {
			r.lost = 0
			continue
		}
		if r.lost++; r.lost > maxLost {
			removed = append(removed, r.id)
		}
	}
	for _, id := range removed {
		s.unsubscribe(id)
	}
	return removed
}

// addLost counts entries that were lost before they reached the actor.
func (s *state) addLost(t levelCounts) {
	for _, r := range s.subscribers {
		r.lost += t.atLeast(r.level)
	}
}

// A ring holds the newest entries, at most size.
type ring struct {
	size    int
	entries []messages.LogEntry
	next    int // index of the oldest entry, once the ring is full
}

// push adds an entry. If the ring is full, push removes the oldest entry and returns
// it.
func (r *ring) push(e messages.LogEntry) (dropped messages.LogEntry, full bool) {
	if len(r.entries) < r.size {
		r.entries = append(r.entries, e)
		return dropped, false
	}
	dropped = r.entries[r.next]
	r.entries[r.next] = e
	r.next = (r.next + 1) % r.size
	return dropped, true
}

// all yields the entries, oldest first.
func (r *ring) all() iter.Seq[messages.LogEntry] {
	return func(yield func(messages.LogEntry) bool) {
		for i := range r.entries {
			if !yield(r.entries[(r.next+i)%len(r.entries)]) {
				return
			}
		}
	}
}

// drain appends the entries to dst, oldest first, and empties the ring.
func (r *ring) drain(dst []messages.LogEntry) []messages.LogEntry {
	dst = append(dst, r.entries[r.next:]...)
	dst = append(dst, r.entries[:r.next]...)
	clear(r.entries) // so that the garbage collector can free their fields
	r.entries, r.next = r.entries[:0], 0
	return dst
}

// levelRings holds a ring for each level, so that debug lines never push out warnings or errors.
type levelRings [len(levelCounts{})]ring

func newLevelRings(size int) (rings levelRings) {
	for i := range rings {
		rings[i].size = size
	}
	return rings
}

func bySeq(a, b messages.LogEntry) int { return cmp.Compare(a.Seq, b.Seq) }

// levelCounts is a number of entries for each level: trace, debug, info, warn, err.
type levelCounts [5]int

func (c *levelCounts) add(l messages.LogLevel) { c[levelIndex(l)]++ }

// atLeast returns the number of entries from level l upwards.
func (c *levelCounts) atLeast(l messages.LogLevel) (n int) {
	for _, count := range c[levelIndex(l):] {
		n += count
	}
	return n
}

// levelIndex returns the index of a level in levelCounts.
func levelIndex(l messages.LogLevel) int {
	return max(0, min(int(l)-int(messages.TraceLevel), len(levelCounts{})-1))
}
