package querycache

import "time"

const (
	// sweepInterval is the shortest time between two sweeps. Only a new key starts one, so a table that does not grow does no work.
	sweepInterval = 10 * time.Second
	// maxIdleSweeps is the number of sweeps after which an unused query is evicted although its answer is current.
	maxIdleSweeps = 6
)

// countKey counts a new key, and starts a sweep if one is due. The caller holds the sharing lock.
func (t *Table) countKey() {
	t.count.Add(1)
	if time.Since(t.sweptAt) >= sweepInterval {
		t.sweptAt = time.Now()
		go t.sweep()
	}
}

// sweep evicts unused queries. Otherwise, names and tokens that no longer exist would fill the table up to its limits.
func (t *Table) sweep() {
	t.evicting.Lock()
	defer t.evicting.Unlock()
	previous := t.sweptClock
	t.sweptClock = t.clock.Add(1)
	t.sweeps++
	for id, q := range t.queries.Range {
		q := q.(*Query)
		if q.key != id {
			continue
		}
		if q.idleSweeps++; q.Waited() {
			q.touch() // its clients get a whole interval to return
		}
		if q.used.Load() >= previous {
			q.idleSweeps = 0
		}
		if expired := q.idleSweeps >= maxIdleSweeps || q.idleSweeps > 0 && !q.latest.Load().Current(); expired && q.evict() {
			t.remove(q)
		} else if t.sweeps%maxIdleSweeps == 0 {
			t.forgetOthers(q)
		}
	}
}

// forgetOthers removes the keys of the other classes that share a query. A class that is still in use finds the query again.
func (t *Table) forgetOthers(q *Query) {
	t.sharing.Lock()
	defer t.sharing.Unlock()
	t.removeKeys(q, q.others)
	q.others = nil
}
