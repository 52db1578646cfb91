package telemetry

import (
	"encoding/binary"
	"maps"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
)

// A new leader has no figures, but the intention audit needs the pairs that are rarely active. So each agent remembers when its proxies saw
// a pair, and resends that to each new store. The format is that of samples, with three ages in place of the figures.

const (
	// remembered is how long an agent remembers an idle pair. It covers monthly jobs, and is a multiple of longestStep.
	remembered = 35 * 24 * time.Hour
	// maxSeen limits the estimated size of an agent's sightings, and maxSeenPart that of one service's.
	maxSeen, maxSeenPart = 4 << 20, maxPart / 2
	sightingOverhead     = 128
)

// sighting holds when one side has seen a pair. worked is the latest sample for which tally.worked is true.
type sighting struct{ first, last, worked time.Time }

// sightings holds what an agent's proxies have seen.
type sightings struct {
	services map[string]*serviceSightings
	size     int
	pruned   time.Time
	store    uint64 // from the latest receipt; 0: none, or resent times may have been lost
}

type serviceSightings struct {
	pairs map[string]*sighting // by packed labels
	size  int
	due   bool // the store lacks them
}

// add records a valid sample, unless its pair is new and there is no capacity.
func (all *sightings) add(service string, sample telemetry.Sample, worked bool, now time.Time) {
	var space [128]byte
	sample.Subset = ""
	labels, s := appendLabels(space[:0], &sample), all.services[service]
	if s == nil {
		s = &serviceSightings{pairs: map[string]*sighting{}}
	}
	seen := s.pairs[string(labels)]
	if seen == nil {
		growth := sightingOverhead + len(labels)
		if s.size+growth > min(maxSeenPart, maxSeen-all.size) {
			return
		}
		seen = &sighting{first: now}
		all.services[service], s.pairs[string(labels)] = s, seen
		s.size += growth
		all.size += growth
	}
	seen.last = now
	if worked {
		seen.worked = now
	}
}

// prune forgets the pairs that have been idle for too long.
func (all *sightings) prune(now time.Time) {
	if now.Sub(all.pruned) < time.Hour {
		return
	}
	all.pruned = now
	for _, s := range all.services {
		for labels, seen := range s.pairs {
			if now.Sub(seen.last) > remembered {
				delete(s.pairs, labels)
				s.size -= sightingOverhead + len(labels)
				all.size -= sightingOverhead + len(labels)
			}
		}
	}
	maps.DeleteFunc(all.services, func(_ string, s *serviceSightings) bool { return len(s.pairs) == 0 })
}

// receivedBy records which store has received the latest report.
func (all *sightings) receivedBy(store uint64) {
	if store != all.store {
		all.store = store
		for _, s := range all.services {
			s.due = true
		}
	}
}

// pack encodes each time as one more than its age in milliseconds, so that 0 means never.
func (s *serviceSightings) pack(now time.Time) (packed []byte) {
	for labels, seen := range s.pairs {
		var ages []byte
		for _, at := range [...]time.Time{seen.first, seen.last, seen.worked} {
			var age uint64
			if !at.IsZero() {
				age = uint64(now.Sub(at).Milliseconds()) + 1
			}
			ages = binary.AppendUvarint(ages, age)
		}
		packed = appendField(append(packed, labels...), ages)
	}
	return packed
}

// addSighting adds a pair's times from before the store began. Later traffic counts only through samples. It returns false if the
// sighting is invalid, or there is no capacity for it.
func (s *store) addSighting(from *source, sample *packedSample) bool {
	var times [3]time.Duration
	for i, rest := 0, sample.figures; i < len(times); i++ {
		age, size := binary.Uvarint(rest)
		if size <= 0 {
			return false
		}
		rest = rest[size:]
		if age > 0 {
			times[i] = s.now - time.Duration(min(age-1, uint64(remembered.Milliseconds())))*time.Millisecond
		}
	}
	before := s.since - time.Millisecond
	first, last, worked := times[0], min(times[1], before), min(times[2], before)
	caller, callee, ok := from.ends(sample) // a gateway may have lost the linked service
	if !ok || first > before {
		return true
	}
	if first == 0 || last < first {
		return false
	}
	p := s.pairFor(caller, callee, from.account)
	if p == nil {
		return false
	}
	p.first = min(p.first, first)
	if sample.side == telemetry.Outbound {
		p.lastOutbound, p.succeeded = max(p.lastOutbound, last), p.succeeded || worked != 0
	} else {
		p.lastInbound, p.lastAllowed = max(p.lastInbound, last), max(p.lastAllowed, worked)
	}
	return true
}
