package ui

import (
	"errors"
	"slices"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/wire"
)

// entryKind is a kind of config entry, with the methods that the templates need.
type entryKind struct{ *configentry.Kind }

// Resource returns the ACL resource that a user needs write access to.
func (k entryKind) Resource() string { return string(k.Write) }

// Of returns the name under which ACL rules guard an entry.
func (k entryKind) Of(entry string) string {
	if k.Write != configentry.Service && k.Write != configentry.Intention {
		return ""
	}
	return entry
}

// entryKinds are the kinds that users can write.
var entryKinds = func() (all []entryKind) {
	for _, name := range configentry.WritableKinds {
		all = append(all, kindNamed(name))
	}
	return all
}()

func kindNamed(name string) entryKind {
	if k, err := configentry.Lookup(name); err == nil {
		return entryKind{k}
	}
	return entryKind{&configentry.Kind{Name: name, Write: configentry.Service}}
}

// configEntriesView is the list of config entries.
type configEntriesView struct {
	Groups []entryGroup // by kind; those without entries are left out
	More   more
	Any    bool  // there are entries, although the search may find none
	Tabs   []tab // the kinds with entries
}

type entryGroup struct {
	entryKind
	Entries []entryRow
}

type entryRow struct {
	Kind, Name string
	Meta       map[string]string
}

// Pairs returns the metadata as texts.
func (e entryRow) Pairs() []string { return slices.Sorted(slices.Values(metaTexts(e.Meta))) }

func configEntries(r *pageRequest) (any, error) {
	words := r.search()
	var found []entryRow
	view, wanted := configEntriesView{}, r.Param("kind")
	for _, kind := range entryKinds {
		var all []entryRow
		switch err := r.read(&all, "/v1/config/", kind.Name); {
		case errors.Is(err, wire.ErrUnknownKind):
			continue // servers of another version do not have it
		case err != nil:
			return nil, err
		}
		view.Any = view.Any || len(all) > 0
		byName(all, func(e entryRow) string { return e.Name })
		t := tab{Name: kind.Name, Link: r.With("kind", kind.Name), Current: wanted == kind.Name}
		for _, e := range all {
			e.Kind = kind.Name // some kinds have no such field
			if !words.matches(append(metaTexts(e.Meta), e.Kind, e.Name)...) {
				continue
			}
			if t.Count++; wanted == "" || t.Current {
				found = append(found, e)
			}
		}
		if t.Count > 0 || t.Current {
			view.Tabs = append(view.Tabs, t)
		}
	}
	shown, more := cut(r, found)
	view.More = more
	for _, e := range shown {
		if n := len(view.Groups); n == 0 || view.Groups[n-1].Name != e.Kind {
			view.Groups = append(view.Groups, entryGroup{entryKind: kindNamed(e.Kind)})
		}
		last := &view.Groups[len(view.Groups)-1]
		last.Entries = append(last.Entries, e)
	}
	return view, nil
}
