package ui

import (
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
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

// matching removes the rows that lack a word. Without a search, it builds no row's texts.
func matching[Row any](s search, rows []Row, texts func(Row) []string) []Row {
	return slices.DeleteFunc(rows, func(row Row) bool { return len(s) > 0 && !s.matches(texts(row)...) })
}

// metaTexts returns metadata as texts to search: key=value.
func metaTexts(meta map[string]string) []string {
	all := make([]string, 0, len(meta))
	for key, value := range meta {
		all = append(all, key+"="+value)
	}
	return all
}

func worstFirst(checks wire.HealthChecks) { slices.SortStableFunc(checks, servicehealth.ByHarm) }

// tally counts the checks of something by their status.
type tally struct{ Critical, Warning, Passing int }

func tallyOf(checks []*wire.HealthCheck) (t tally) {
	for _, c := range checks {
		switch servicehealth.Badness(c.Status) {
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
	Word       string // what the choice is called. Default: Name.
}

// states are the states of an instance or a node, in the order of lists.
var states = []string{wire.HealthCritical, wire.HealthWarning, inMaintenance, wire.HealthPassing}

// byStatus returns the entries of a list that have the state which the user has chosen, the worst first, and the
// choices. Addresses of Consul's interface may have several states, separated by commas.
func byStatus[T any](r *pageRequest, all []T, state func(T) string) (chosen []T, choices []tab) {
	wanted := commas(r.Param("status"))
	choices = []tab{{Name: "all", Link: r.With("status", ""), Count: len(all), Current: len(wanted) == 0}}
	of := map[string][]T{}
	for _, entry := range all {
		s := state(entry)
		of[s] = append(of[s], entry)
	}
	for _, s := range states {
		t := tab{Name: r.Known(s), Link: r.With("status", s), Count: len(of[s]), Current: slices.Contains(wanted, s)}
		if t.Current || len(wanted) == 0 {
			chosen = append(chosen, of[s]...)
		}
		if t.Current || t.Count > 0 || s != inMaintenance {
			choices = append(choices, t)
		}
	}
	return chosen, choices
}

// worded gives choices the words for whole services and nodes.
func worded(choices []tab) []tab {
	for i, t := range choices {
		choices[i].Word = servicehealth.Word(t.Name)
	}
	return choices
}

// Few returns as many of some texts as fit into a cell of a table, and says how many others there are: "a, b +37". Those that the
// user searches for come first.
func (r *pageRequest) Few(texts []string) string {
	const room = 26 // characters
	var wanted, others []string
	words := r.search()
	for _, text := range texts {
		if slices.ContainsFunc(words, func(word string) bool { return search{word}.matches(text) }) {
			wanted = append(wanted, text)
		} else {
			others = append(others, text)
		}
	}
	var line []rune
	for i, text := range append(wanted, others...) {
		next := []rune(text)
		switch {
		case i == 0 && len(next) > room:
			line = append(next[:room-1], '…')
		case i == 0:
			line = next
		case len(line)+len(", ")+len(next) > room:
			return fmt.Sprintf("%s +%d", string(line), len(texts)-i)
		default:
			line = slices.Concat(line, []rune(", "), next)
		}
	}
	return string(line)
}
