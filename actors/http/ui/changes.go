package ui

import (
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// maxChanges is how many lines about changes the overview has.
const maxChanges = 8

// changes returns the last changes of checks, the newest first. Servers of Consul do not know them.
func (r *pageRequest) changes() (all []wire.StatusChange) {
	if r.read(&all, "/v1/health/changes", "") != nil {
		return nil
	}
	return all
}

// changeRow is the last change of a check, or of several checks of a service that have changed alike.
type changeRow struct {
	wire.StatusChange
	Times  int       // how often the check has changed in the hour before
	First  time.Time // of these changes
	Checks int
}

// Flaps reports that the check has changed more often than forth and back.
func (c *changeRow) Flaps() bool { return c.Times > 2 }

// Within returns the time between the first and the last change.
func (c *changeRow) Within() string { return lasted(max(time.Minute, c.Time.Sub(c.First))) }

// latest returns a line for each of the checks that have changed last, so that neither a check that flaps nor a service with many
// instances hides the others. The changes are the newest first.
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
