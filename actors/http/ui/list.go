package ui

import (
	"cmp"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// maxShown is how many entries of a list a page shows, unless the user asks for all. The worst come first.
const maxShown = 200

// more describes the entries that a page does not show.
type more struct{ Shown, All int }

// Some reports that entries are missing.
func (m more) Some() bool { return m.Shown < m.All }

// Rest returns the number of the missing entries.
func (m more) Rest() int { return m.All - m.Shown }

// cut returns the entries to show.
func cut[T any](r *pageRequest, all []T) ([]T, more) {
	if r.Param("all") == "" && len(all) > maxShown {
		return all[:maxShown], more{maxShown, len(all)}
	}
	return all, more{len(all), len(all)}
}

// search is the text that a user looks for. An entry matches if it has each word, in any case, in one of its
// texts.
type search []string

func (r *pageRequest) search() search { return strings.Fields(strings.ToLower(r.Param("filter"))) }

func (s search) matches(texts ...string) bool {
	for _, word := range s {
		found := false
		for _, text := range texts {
			found = found || strings.Contains(strings.ToLower(text), word)
		}
		if !found {
			return false
		}
	}
	return true
}

// metaTexts returns metadata as texts to search: key=value.
func metaTexts(meta map[string]string) []string {
	all := make([]string, 0, len(meta))
	for key, value := range meta {
		all = append(all, key+"="+value)
	}
	return all
}

// statuses are the states of health, the worst first.
var statuses = []string{wire.HealthCritical, wire.HealthWarning, wire.HealthPassing}

// badness returns the place of a status in statuses. Maintenance is critical.
func badness(status string) int {
	for i, s := range statuses {
		if s == status {
			return i
		}
	}
	return 0
}

// isMaintenance reports that a check is critical because somebody has taken its service or node out of use.
func isMaintenance(c *wire.HealthCheck) bool {
	return c.CheckID == wire.NodeMaint || strings.HasPrefix(c.CheckID, wire.ServiceMaintPrefix)
}

// harm orders checks, the worst first: critical ones, maintenance, warnings, and those that pass.
func harm(c *wire.HealthCheck) int {
	place := 2 * badness(c.Status)
	if place == 0 && isMaintenance(c) {
		place++
	}
	return place
}

func byHarm(a, b *wire.HealthCheck) int { return cmp.Compare(harm(a), harm(b)) }

func worstFirst(checks wire.HealthChecks) { slices.SortStableFunc(checks, byHarm) }

// tally counts the checks of something by their status.
type tally struct{ Critical, Warning, Passing int }

func tallyOf(checks []*wire.HealthCheck) (t tally) {
	for _, c := range checks {
		switch badness(c.Status) {
		case 0:
			t.Critical++
		case 1:
			t.Warning++
		default:
			t.Passing++
		}
	}
	return t
}

// Status returns the worst status. Without checks it is passing, as in DNS.
func (t tally) Status() string {
	switch {
	case t.Critical > 0:
		return wire.HealthCritical
	case t.Warning > 0:
		return wire.HealthWarning
	default:
		return wire.HealthPassing
	}
}

// tab is a choice of a status above a list.
type tab struct {
	Name, Link string
	Count      int
	Current    bool
}

// byStatus returns the entries of a list that have the status which the user has chosen, the worst first, and the
// choices.
func byStatus[T any](r *pageRequest, all []T, status func(T) string) (chosen []T, choices []tab) {
	var found []string
	wanted := r.Param("status")
	for _, entry := range all {
		found = append(found, status(entry))
		if wanted == "" || wanted == status(entry) {
			chosen = append(chosen, entry)
		}
	}
	slices.SortStableFunc(chosen, func(a, b T) int { return cmp.Compare(badness(status(a)), badness(status(b))) })
	return chosen, r.tabs(found)
}

// tabs returns the choices of a status for a list whose entries have these.
func (r *pageRequest) tabs(found []string) []tab {
	all := []tab{{"all", r.With("status", ""), len(found), r.Param("status") == ""}}
	for _, status := range statuses {
		t := tab{Name: status, Link: r.With("status", status), Current: r.Param("status") == status}
		for _, s := range found {
			if s == status {
				t.Count++
			}
		}
		all = append(all, t)
	}
	return all
}
