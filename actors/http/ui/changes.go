package ui

import (
	"cmp"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

// maxChanges limits the status changes that the overview lists.
const maxChanges = 8

// changes returns the last changes of checks, the newest first. Servers of Consul do not know them.
func (r *pageRequest) changes() (all []wire.StatusChange) {
	if r.read(&all, "/v1/health/changes", "") != nil {
		return nil
	}
	return all
}

// stillCurrent removes the changes of checks whose status differs from their latest change. Such a check has been deleted or registered
// again, which the servers do not list as a change. changes must be sorted newest first.
func stillCurrent(changes []wire.StatusChange, f *servicehealth.Failing) []wire.StatusChange {
	now, last := map[[2]string]string{}, map[[2]string]string{}
	for _, c := range f.All {
		now[[2]string{c.Node, c.CheckID}] = c.Status
	}
	for _, c := range slices.Backward(changes) {
		last[[2]string{c.Node, c.CheckID}] = c.To
	}
	return slices.DeleteFunc(changes, func(c wire.StatusChange) bool {
		id := [2]string{c.Node, c.CheckID}
		return last[id] != cmp.Or(now[id], wire.HealthPassing)
	})
}

// changeRow is a check's latest status change. It can stand for several checks of one service that made the same transition.
type changeRow struct {
	wire.StatusChange
	Times  int       // the number of changes in the hour up to this one
	First  time.Time // the time of the earliest of them
	Checks int
}

// Flaps reports whether the check changed more often than a single failure and recovery would explain.
func (c *changeRow) Flaps() bool { return c.Times > 2 }

// Within returns the time between the first and the last change.
func (c *changeRow) Within() string { return lasted(max(time.Minute, c.Time.Sub(c.First))) }

// latest groups the most recent changes into rows, so that neither a flapping check nor a service with many instances hides the others.
// changes must be sorted newest first.
func latest(changes []wire.StatusChange) (rows []*changeRow) {
	var checks []*changeRow
	byCheck := map[[2]string]*changeRow{}
	for _, c := range changes {
		id := [2]string{c.Node, c.CheckID}
		if byCheck[id] == nil {
			byCheck[id] = &changeRow{StatusChange: c, Checks: 1}
			checks = append(checks, byCheck[id])
		}
		if row := byCheck[id]; row.Time.Sub(c.Time) < time.Hour {
			row.Times, row.First = row.Times+1, c.Time
		}
	}
	alike := map[[3]string]*changeRow{}
	for _, c := range checks {
		kind := [3]string{c.ServiceName, c.From, c.To}
		switch same := alike[kind]; {
		case same != nil && !c.Flaps() && same.Time.Sub(c.Time) < time.Hour:
			same.Checks++
		case len(rows) < maxChanges:
			rows = append(rows, c)
			if c.ServiceName != "" && !c.Flaps() {
				alike[kind] = c
			}
		}
	}
	return rows
}
