package state

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxInstanceChanges limits the instance status changes that a server keeps.
	maxInstanceChanges = 8192
	// maxKeptOutput limits the check output stored with a change, in bytes.
	maxKeptOutput = 200
)

// healthHistory holds instance status changes, oldest first.
type healthHistory struct {
	on      bool
	since   time.Time // the history is complete after this time; zero: no write yet
	changes []wire.InstanceChange
}

// keepsHealth reports whether instanceChanged must be called.
func (tx *Tx) keepsHealth() bool { return tx.history != nil && tx.history.health.on }

// instanceChanged records a change in an instance's status, if there is one. Either argument may be nil.
func (tx *Tx) instanceChanged(before, after *wire.CheckServiceNode) {
	from, _ := StatusOf(before)
	to, worst := StatusOf(after)
	if from == to {
		return
	}
	if after == nil {
		after = before
	}
	c := wire.InstanceChange{Time: tx.origin.at, Node: after.Node.Node, Service: after.Service.Service, ServiceID: after.Service.ID, From: from, To: to}
	if worst != nil {
		text := worst.Output
		if worst.MarksMaintenance() {
			text = worst.Notes
		}
		c.Check, c.Output = worst.Name, strings.Clone(strings.ToValidUTF8(text[:min(len(text), maxKeptOutput)], ""))
	}
	h := &tx.history.health
	if h.changes = append(h.changes, c); len(h.changes) >= maxInstanceChanges {
		h.shrink(c.Time)
	}
}

// StatusOf returns the status of an instance, and its worst check unless all pass. nil has the status "".
func StatusOf(n *wire.CheckServiceNode) (status string, worst *wire.HealthCheck) {
	if n == nil {
		return "", nil
	}
	status = wire.HealthPassing
	for _, c := range n.Checks {
		switch {
		case c.Status == wire.HealthCritical:
			return c.Status, c
		case c.Status == wire.HealthWarning && worst == nil:
			status, worst = c.Status, c
		}
	}
	return status, worst
}

// shrink keeps the last hour's changes, up to half of the limit. If an instance changed to the same status several times in one minute, it
// keeps only the last of these changes, so that a flapping check does not evict other instances' history.
func (h *healthHistory) shrink(now time.Time) {
	type instance struct{ node, id string }
	type inMinute struct {
		instance
		minute int64
		to     string
	}
	kept := make([]wire.InstanceChange, 0, maxInstanceChanges)
	seen, oldest := make(map[inMinute]bool, maxInstanceChanges/2), make(map[instance]int, maxInstanceChanges/2)
	for _, c := range slices.Backward(h.changes) {
		if len(kept) == maxInstanceChanges/2 || now.Sub(c.Time) > time.Hour {
			h.since = c.Time
			break
		}
		key := inMinute{instance{c.Node, c.ServiceID}, c.Time.Unix() / 60, c.To}
		if seen[key] {
			kept[oldest[key.instance]].From = c.From // keep From equal to the previous change's To
			continue
		}
		seen[key], oldest[key.instance], kept = true, len(kept), append(kept, c)
	}
	slices.Reverse(kept)
	h.changes = kept
}

// InstanceChanges yields instance status changes, newest first. since is the time after which they are complete, or zero if unknown.
func (v *View) InstanceChanges() (since time.Time, all iter.Seq2[int, wire.InstanceChange]) {
	return v.history.health.since, slices.Backward(v.history.health.changes)
}

// HealthIndex returns the index of the last write of a node, a service or a check.
func (q *Queries) HealthIndex() uint64 { return q.maxIndex(tableChecks, tableServices, tableNodes) }
