package ui

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// maxSearchedKeys and maxSearchedBytes limit a search in values.
	maxSearchedKeys  = 20_000
	maxSearchedBytes = 16 << 20
)

// folderView is a folder, or what a search finds below it.
type folderView struct {
	Name    string // with a slash at the end; empty: all keys
	Exists  bool   // it has keys, or is itself a key
	Count   int    // keys below it
	Deep    bool   // keys of all folders below it, in one list
	Values  bool   // the search is also about values
	Own     bool   // there is also a key with the name of the folder, and it has a value
	List    []kvRow
	More    more
	Stopped int    // how many keys were searched before the search in values has stopped; 0: all
	Last    string // the last of them
}

// kvRow is a key or a folder.
type kvRow struct {
	Path, Name string // the whole name, and that below the folder
	Folder     bool
	Count      int            // keys in the folder
	Match      string         // where the search has found something in the value
	First      string         // the beginning of the value
	Entry      *wire.DirEntry // nil: not read
}

// folder lists the keys and folders of a folder. A search goes through all keys below it.
func folder(r *pageRequest) (any, error) {
	_, name := kvTarget(r.http)
	view := folderView{Name: name, Deep: r.Param("view") == "all" || r.Param("filter") != "", Values: r.Param("values") != ""}
	names, err := r.keys(name)
	if err != nil {
		return nil, err
	}
	if view.Exists = len(names) > 0; !view.Exists && strings.ContainsRune(name, utf8.RuneError) {
		return nil, r.noKey(name) // the name may stand for one that is not UTF-8
	}
	if len(names) > 0 && names[0] == name {
		if err := r.entries(names[:1], func(e *wire.DirEntry) bool { view.Own = len(e.Value) > 0; return true }); err != nil {
			return nil, err
		}
		names = names[1:]
	}
	view.Count = len(names)
	rows, err := r.rows(&view, names)
	if err != nil {
		return nil, err
	}
	view.List, view.More = cut(r, rows)
	_ = r.preview(view.List) // names are useful without their values
	return view, nil
}

// rows returns what the folder shows of its keys.
func (r *pageRequest) rows(view *folderView, names []string) ([]kvRow, error) {
	words := r.search()
	switch {
	case view.Values && len(words) > 0:
		return r.searchValues(view, names, words)
	case !view.Deep:
		return level(view.Name, names), nil
	}
	var rows []kvRow
	for _, name := range names {
		if below := name[len(view.Name):]; words.matches(below) {
			rows = append(rows, kvRow{Path: name, Name: below})
		}
	}
	return rows, nil
}

// level groups sorted keys by the folders below a prefix. Folders come first.
func level(prefix string, names []string) []kvRow {
	var folders, keys []kvRow
	for _, name := range names {
		below := name[len(prefix):]
		slash := strings.IndexByte(below, '/')
		if slash < 0 {
			keys = append(keys, kvRow{Path: name, Name: below})
			continue
		}
		folder := below[:slash+1]
		if len(folders) == 0 || folders[len(folders)-1].Name != folder {
			folders = append(folders, kvRow{Path: prefix + folder, Name: folder, Folder: true})
		}
		if below != folder {
			folders[len(folders)-1].Count++
		}
	}
	return slices.Concat(folders, keys)
}

// searchValues returns the keys that have each word in their name or in their value. A long search stops, and goes
// on after the key of the parameter "after".
func (r *pageRequest) searchValues(view *folderView, names []string, words search) (rows []kvRow, err error) {
	r.reads[len(r.reads)-1].index = 0 // each change of a key would repeat the search
	after, found := slices.BinarySearch(names, r.http.URL.Query().Get("after"))
	if found {
		after++
	}
	names = names[after:]
	read, size, last := 0, 0, ""
	err = r.entries(names[:min(len(names), maxSearchedKeys)], func(e *wire.DirEntry) bool {
		read, last = read+1, e.Key
		size += len(e.Value)
		if below := e.Key[len(view.Name):]; words.matches(below, string(e.Value)) {
			rows = append(rows, kvRow{Path: e.Key, Name: below, Match: matchingLine(e.Value, words)})
		}
		return size < maxSearchedBytes
	})
	if (size >= maxSearchedBytes || len(names) > maxSearchedKeys) && last != names[len(names)-1] {
		view.Stopped, view.Last = after+read, last
	}
	return rows, err
}

// matchingLine returns the first line of a text that has one of the words.
func matchingLine(value []byte, words search) string {
	if !isText(value) {
		return ""
	}
	for line := range bytes.Lines(value) {
		low := strings.ToLower(string(line))
		for _, word := range words {
			if at := strings.Index(low, word); at >= 0 {
				return around(string(line), at)
			}
		}
	}
	return ""
}

// around returns a part of a line that begins shortly before a place.
func around(line string, at int) string {
	const before = 40
	if at <= before || at > len(line) {
		return servicehealth.FirstLine(line)
	}
	return "…" + servicehealth.FirstLine(strings.ToValidUTF8(line[at-before:], ""))
}

// maxPreview is how many bytes of values a list reads to show how they begin.
const maxPreview = 1 << 20

// preview reads the keys of a list, to show their size, lock and first line.
func (r *pageRequest) preview(rows []kvRow) error {
	var names []string
	byName := map[string]*kvRow{}
	for i := range rows {
		if !rows[i].Folder {
			names = append(names, rows[i].Path)
			byName[rows[i].Path] = &rows[i]
		}
	}
	size := 0
	return r.entries(slices.Clip(names), func(e *wire.DirEntry) bool {
		row := byName[e.Key]
		if row == nil {
			return true // its name is not UTF-8
		}
		row.Entry, row.First = e, beginning(e)
		size += len(e.Value)
		return size < maxPreview
	})
}

// beginning returns the first line of a value, shortened; the lines of JSON count as one. It is empty if the value is not text.
func beginning(e *wire.DirEntry) string {
	if !isText(e.Value) {
		return ""
	}
	text := strings.TrimSpace(strings.ToValidUTF8(string(e.Value[:min(len(e.Value), 1<<10)]), ""))
	if strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[") || strings.HasPrefix(text, "---") {
		text = strings.Join(strings.Fields(text), " ")
	}
	return servicehealth.FirstLine(text)
}
