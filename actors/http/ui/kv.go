package ui

import (
	"net/http"
	"net/url"
	"path"
	"strings"
	"unicode"
	"unicode/utf8"
)

// kvPages are the pages of the section Key/Value. Their path is what they do with a key or a folder; see
// kvTarget.
var kvPages = []page{
	{path: kvList, template: "kv_folder", view: folder},
	{path: kvRead, template: "kv_key", view: readKey, change: copyKey},
	{path: kvEdit, template: "kv_edit", view: editKey, change: updateKey},
	{path: kvCreate, template: "kv_edit", view: newKey, change: createKey},
	{path: kvDownload, template: "empty", view: downloadKey},
	{path: kvHistory, template: "kv_history", view: keyHistory, change: restoreKey},
	{path: "changes", template: "kv_changes", view: folderChanges},
	{path: "delete", template: "kv_delete", view: askDeleteKey, change: deleteKey},
	{path: "clear", template: "kv_delete", view: askDeleteFolder, change: deleteFolder},
	{path: "move", template: "kv_move", view: askMoveFolder, change: moveFolder},
	{path: "export", template: "empty", view: exportFolder},
	{path: "import", template: "kv_import", view: importForm, change: importKeys},
}

const (
	kvList     = "list"
	kvRead     = "read"
	kvEdit     = "edit"
	kvCreate   = "create"
	kvDownload = "download"
	kvHistory  = "history"
)

// kvPage returns the page for an address below kv/.
func kvPage(hr *http.Request) *page {
	do, _ := kvTarget(hr)
	for _, p := range kvPages {
		if p.path == do {
			p.section = "Key/Value"
			return &p
		}
	}
	return &page{section: "Key/Value", template: "empty", view: noPage}
}

// kvTarget returns what an address below kv/ does, with which key or folder:
//
//	kv/a/b/        lists the folder a/b/
//	kv/a/b         shows the key a/b
//	kv/a/b/edit    edits the key a/b, as in Consul
//	kv/a/create    makes a key in the folder a/, as in Consul
//	kv/a/b?do=copy does anything with exactly this key or folder, whatever its name ends in
//	kv?key=a//b    is for names that browsers and proxies change in a path
func kvTarget(hr *http.Request) (do, name string) {
	query := hr.URL.Query()
	name, do = hr.PathValue("key"), query.Get("do")
	if query.Has("key") {
		name = query.Get("key")
	}
	parent, last := splitKey(name)
	switch {
	case do != "":
		return do, name
	case last == "":
		return kvList, name
	case query.Has("key"):
		return kvRead, name
	case last == kvCreate:
		return kvCreate, parent
	case last == kvEdit && parent != "":
		return kvEdit, strings.TrimSuffix(parent, "/")
	default:
		return kvRead, name
	}
}

// splitKey returns the folder of a key, with its slash, and the rest of the name.
func splitKey(name string) (parent, last string) {
	at := strings.LastIndexByte(name, '/') + 1
	return name[:at], name[at:]
}

// Key returns the address of a page about a key or a folder: Key .Name "edit".
func (r *pageRequest) Key(name, do string) string {
	query := url.Values{}
	address := r.Link("kv")
	switch parent, last := splitKey(name); {
	case do == kvEdit && last != "" && survivesPath(name):
		return address + "/" + escapeKey(name) + "/" + kvEdit
	case do == kvList && last == "", do == kvRead && last != "" && last != kvCreate && (last != kvEdit || parent == ""):
	default:
		query.Set("do", do)
	}
	if survivesPath(name) {
		address += "/" + escapeKey(name)
	} else {
		query.Set("key", name)
	}
	if len(query) > 0 {
		address += "?" + query.Encode()
	}
	return address
}

// survivesPath reports that browsers and proxies do not change a name in the path of an address, and that the
// agent accepts it there.
func survivesPath(name string) bool {
	return printable(name) && !strings.HasPrefix(name, "/") && path.Clean("/"+name) == "/"+strings.TrimSuffix(name, "/")
}

// printable reports that the agent accepts a name in the path of a request.
func printable(name string) bool {
	return utf8.ValidString(name) && !strings.ContainsFunc(name, func(c rune) bool { return !unicode.IsGraphic(c) })
}

func escapeKey(name string) string {
	parts := strings.Split(name, "/")
	for i := range parts {
		parts[i] = url.PathEscape(parts[i])
	}
	return strings.Join(parts, "/")
}

// crumb is a folder on the way to a key or a folder.
type crumb struct{ Name, Path string }

// crumbs returns the folders of a name, from the outermost to the innermost.
func crumbs(name string) (all []crumb) {
	for i, start := 0, 0; i < len(name); i++ {
		if name[i] == '/' {
			all = append(all, crumb{name[start : i+1], name[:i+1]})
			start = i + 1
		}
	}
	return all
}

// visibleName returns a name with its unprintable characters written as in Go: "a\x00b".
func visibleName(name string) string {
	var out strings.Builder
	for i, width := 0, 0; i < len(name); i += width {
		var c rune
		c, width = utf8.DecodeRuneInString(name[i:])
		if c == utf8.RuneError && width == 1 || !unicode.IsPrint(c) {
			out.WriteString(quoted(name[i : i+width]))
		} else {
			out.WriteRune(c)
		}
	}
	return out.String()
}
