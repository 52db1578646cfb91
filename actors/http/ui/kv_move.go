package ui

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// moveView is the form that renames or copies a folder.
type moveView struct {
	Name   string
	With   string   // see withKeys
	Index  uint64   // of the key list that the user sees
	Count  int      // keys to move
	Some   []kvRow  // the first of them
	Locked []string // with them, the folder can only be copied
}

// askMoveFolder shows what is in a folder, and asks for its new name.
func askMoveFolder(r *pageRequest) (any, error) {
	r.newest = true
	name, names, err := r.folderToMove()
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, r.noKey(name)
	}
	view := moveView{Name: name, With: r.withKeys(name, names), Index: r.readIndex(), Count: len(names)}
	locks, _ := r.locks() // not every server answers; the change looks at each key
	for _, keys := range locks {
		for _, key := range keys {
			if strings.HasPrefix(key, name) {
				view.Locked = append(view.Locked, key)
			}
		}
	}
	slices.Sort(view.Locked)
	view.Some = r.firstKeys(names)
	return view, nil
}

// folderToMove returns the folder that the address names, with its keys.
func (r *pageRequest) folderToMove() (name string, names []string, err error) {
	_, name = kvTarget(r.http)
	if !strings.HasSuffix(name, "/") { // other names are also prefixes of unrelated keys: a is one of abc
		return name, nil, &Problem{
			Status: http.StatusNotFound, Title: "This is not a folder", Text: "A folder name must end in a slash.",
			Next: &menuEntry{Name: "Show all folders", Link: r.Key("", kvList)},
		}
	}
	names, err = r.keys(name)
	return name, names, err
}

// moveFolder renames or copies a folder. It checks all keys before it changes the first one.
func moveFolder(r *pageRequest) (string, error) {
	from, names, err := r.folderToMove()
	if err != nil {
		return "", err
	}
	m := &move{pageRequest: r, from: from, names: names, index: r.readIndex(), to: r.renamedTo(from), rename: r.http.PostFormValue("move") != ""}
	if m.to != "" && !strings.HasSuffix(m.to, "/") {
		m.to += "/"
	}
	all := r.withKeys(from, names)
	for _, step := range []func() error{m.checkName, m.checkSeen, m.checkKeys, m.checkTargets, m.checkWrites, m.run} {
		if err := step(); err != nil {
			return "", err
		}
	}
	said := "Copied %s to %s%s"
	if m.rename {
		said = "Renamed %s to %s%s"
	}
	r.done(fmt.Sprintf(said, visibleName(from), visibleName(m.to), all))
	return r.Key(m.to, kvList), nil
}
