package ui

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// move is the change of the name of a folder, or a copy of it. It can be repeated after it has stopped.
type move struct {
	*pageRequest
	from, to string // with a slash at the end
	rename   bool   // delete the keys with the old names
	names    []string
	index    uint64 // of the list of names
}

// target returns the new name of a key.
func (m *move) target(name string) string { return m.to + name[len(m.from):] }

// checkName refuses a name with which a repetition would move keys twice.
func (m *move) checkName() error {
	p := &Problem{Status: http.StatusBadRequest, Title: "Enter a different name", Text: "The folder already has this name. Nothing was changed."}
	if m.to == "" || m.to == m.from {
		return p
	}
	for _, name := range m.names {
		if to := m.target(name); strings.HasPrefix(to, m.from) {
			p.Text = fmt.Sprintf("%s would become %s, which is in the same folder. Nothing was changed.", visibleName(name), visibleName(to))
			p.Remedy = "Choose a name outside of " + visibleName(m.from) + " first, and then the one that you want."
			return p
		}
	}
	return nil
}

// checkSeen rejects a rename if any key has changed since the user saw the folder, and a copy if the number of keys has.
func (m *move) checkSeen() error {
	if m.http.PostFormValue("count") == strconv.Itoa(len(m.names)) && (!m.rename || m.index == m.typedIndex()) {
		return nil
	}
	return &Problem{
		Status: http.StatusConflict, Title: "The folder's keys have changed", Text: "It has " + count(len(m.names), "key") + ". Nothing was changed.",
		Remedy: "Review them, and repeat the change if it still applies.",
	}
}

// checkKeys refuses a folder with keys that cannot be written again, and to rename one with locked keys.
func (m *move) checkKeys() error {
	if err := m.checkUTF8(m.from, m.names); err != nil {
		return err
	}
	var tooLarge error
	var locked []string
	err := m.entries(m.names, func(e *wire.DirEntry) bool {
		if e.Session != "" {
			locked = append(locked, e.Key)
		}
		tooLarge = m.checkSize(m.target(e.Key), e.Value)
		return tooLarge == nil
	})
	if err := cmp.Or(err, tooLarge); err != nil {
		return err
	}
	if m.rename && len(locked) > 0 {
		p := m.lockedProblem(locked)
		p.Text += " Nothing was changed."
		return p
	}
	return nil
}

// lockedProblem explains why a folder with locked keys keeps its name.
func (m *move) lockedProblem(names []string) *Problem {
	return &Problem{
		Status: http.StatusConflict, Title: count(len(names), "key") + " locked by a session", Text: someNames(names) + ".",
		Remedy: "The lock holder would lose its lock. Stop the application or destroy its session, then rename the folder.",
		Next:   &menuEntry{Name: "Show the session", Link: m.Link("sessions") + "?filter=" + url.QueryEscape(names[0])},
	}
}

// checkTargets refuses to overwrite keys. A copy leaves out those that have been copied before.
func (m *move) checkTargets() error {
	there, err := m.keys(m.to)
	if err != nil || len(there) == 0 {
		return err
	}
	exists := map[string]bool{}
	for _, name := range there {
		exists[name] = true
	}
	var taken, pairs, left []string
	for _, name := range m.names {
		switch to := m.target(name); {
		case !exists[to]:
			left = append(left, name)
		case m.rename:
			taken = append(taken, to)
		default:
			pairs = append(pairs, name, to)
		}
	}
	var original *wire.DirEntry
	err = m.entries(pairs, func(e *wire.DirEntry) bool {
		if strings.HasPrefix(e.Key, m.from) {
			original = e
		} else if original == nil || m.target(original.Key) != e.Key || original.Flags != e.Flags || !bytes.Equal(original.Value, e.Value) {
			taken = append(taken, e.Key)
		}
		return true
	})
	if err != nil {
		return err
	}
	if len(taken) > 0 {
		return &Problem{
			Status: http.StatusConflict, Title: count(len(taken), "key") + " would be overwritten", Text: someNames(taken) + ". Nothing was changed.",
			Remedy: "Choose another name, or delete the existing keys first.",
		}
	}
	m.names = left
	return nil
}

// checkWrites rejects a change of which the agent would accept only a part.
func (m *move) checkWrites() error {
	var all []keyOp
	for _, name := range m.names {
		ops, _ := m.ops(&wire.DirEntry{Key: name})
		all = append(all, ops...)
	}
	return m.dryRun(all)
}

// someNames returns the first of several names of keys, and how many more there are.
func someNames(names []string) string {
	some := make([]string, min(len(names), maxNamed))
	for i := range some {
		some[i] = visibleName(names[i])
	}
	text := strings.Join(some, ", ")
	if more := len(names) - len(some); more > 0 {
		text += " and " + count(more, "more key")
	}
	return text
}
