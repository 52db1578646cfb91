package ui

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/messages/kvexport"
	"github.com/actor-consul/consul/messages/wire"
)

// exportFolder sends the keys of a folder as consul kv export writes them. It fails unless the export is complete.
func exportFolder(r *pageRequest) (any, error) {
	r.newest = true
	_, name := kvTarget(r.http)
	var found wire.DirEntries
	if err := r.read(&found, "/v1/kv/", printablePrefix(name), "recurse", ""); err != nil && !notFound(err) {
		return nil, err
	}
	if hidden, err := r.mayHideKeys(name, len(found)); err != nil {
		return nil, err
	} else if hidden {
		return nil, &Problem{
			Status: http.StatusForbidden, Title: "The export would be incomplete", Login: true,
			Text:   "ACLs hide keys that may exist under this prefix. To export only the others, use consul kv export -allow-partial.",
			Remedy: "Log in with another token, or add this rule to one of your policies:", Code: fmt.Sprintf(`key_prefix %q { policy = "read" }`, name),
		}
	}
	all, names := []kvexport.Entry{}, []string(nil)
	for _, e := range found {
		if strings.HasPrefix(e.Key, name) {
			all, names = append(all, kvexport.Entry{Key: e.Key, Flags: e.Flags, Value: append([]byte{}, e.Value...)}), append(names, e.Key)
		}
	}
	if err := r.checkUTF8(name, names); err != nil {
		return nil, err
	}
	text, err := json.MarshalIndent(all, "", "\t")
	if err != nil {
		return nil, err
	}
	file := strings.ReplaceAll(strings.Trim(name, "/"), "/", "-")
	if file == "" {
		file = "kv"
	}
	return &download{name: file + ".json", contentType: "application/json", bytes: append(text, '\n')}, nil
}

// mayHideKeys reports whether ACLs may have filtered the list of a prefix. For an anonymous client or an empty list, the
// response does not say, so the rules decide.
func (r *pageRequest) mayHideKeys(prefix string, listed int) (bool, error) {
	if r.hidden || !r.ui.cfg.ACLs || r.secret != "" && listed > 0 {
		return r.hidden, nil
	}
	var verdict wire.ACLExplanation
	err := r.read(&verdict, "/v1/acl/explain", "", "resource", "key", "access", "read-prefix", "name", prefix)
	return !verdict.Allowed, err
}

// importView is the form for a file, and then the question before its keys are written.
type importView struct {
	Folder string
	Max    string
	Plan   *importPlan
}

// importPlan says what an import changes.
type importPlan struct {
	New, Changed []kvRow // the first of them
	CountNew     int
	CountChanged int
	Same         int
	Index        uint64 // a hash of the keys' ModifyIndex values
	Data         string // the input without whitespace, so that the confirmation is not larger than the upload
	ops          []keyOp
}

func importForm(r *pageRequest) (any, error) {
	_, folder := kvTarget(r.http)
	view := importView{Folder: folder, Max: size(int(r.ui.cfg.MaxForm))}
	if r.http.Method != http.MethodPost {
		return view, nil
	}
	var err error
	if view.Plan, err = r.planImport(); err != nil && r.problem == nil {
		r.problem = explain(err)
	}
	return view, nil
}

// importKeys writes the keys once the user has seen what will be overwritten.
func importKeys(r *pageRequest) (string, error) {
	if r.http.PostFormValue("index") == "" {
		return "", nil
	}
	plan, err := r.planImport()
	if err != nil {
		return "", err
	}
	if plan.Index != r.typedIndex() {
		return "", &Problem{
			Status: http.StatusConflict, Title: "Another client has changed some of these keys", Text: "Nothing was imported.",
			Remedy: "The counts below are updated. Review them and import again.",
		}
	}
	if err := r.apply(plan.ops, "imported"); err != nil {
		return "", err
	}
	_, folder := kvTarget(r.http)
	r.done("Imported " + count(len(plan.ops), "key"))
	return r.Key(folder, kvList), nil
}

// importedKeys reads the file or the text that the user has sent, and checks it.
func (r *pageRequest) importedKeys() (data []byte, all []kvexport.Entry, err error) {
	if data, err = r.typedValue(); err != nil {
		return nil, nil, err
	}
	if data, err = textfile.Decode(data); err == nil {
		all, err = kvexport.Parse(data)
	}
	if err != nil {
		return nil, nil, &Problem{
			Status: http.StatusUnprocessableEntity, Title: "This is not a KV export", Text: "Nothing was imported: " + err.Error() + ".",
			Remedy: "Use the JSON from the Export link, or from this command:", Code: "consul kv export",
		}
	}
	return data, all, nil
}

// planImport validates the submitted keys, and compares them with the stored ones.
func (r *pageRequest) planImport() (*importPlan, error) {
	data, entries, err := r.importedKeys()
	if err != nil {
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		if err := r.checkSize(e.Key, e.Value); err != nil {
			return nil, err
		}
		names[i] = e.Key
	}
	now := map[string]*wire.DirEntry{}
	if err := r.entries(names, func(e *wire.DirEntry) bool { now[e.Key] = e; return true }); err != nil {
		return nil, err
	}
	p := &importPlan{Data: string(minified(data, false))}
	for _, e := range entries {
		old, row, next, index := now[e.Key], kvRow{Path: e.Key, Name: e.Key}, content{e.Value, e.Flags}, uint64(0)
		if old != nil {
			index = old.ModifyIndex
		}
		p.Index = p.Index*1_000_003 + index
		switch {
		case old == nil:
			p.CountNew++
			p.New = append(p.New, row)
		case contentOf(old).equal(next):
			p.Same++
			continue
		default:
			p.CountChanged++
			row.Entry, row.First = old, beginning(old)
			p.Changed = append(p.Changed, row)
		}
		p.ops = append(p.ops, setOp(e.Key, next, index, old))
	}
	if err := r.dryRun(p.ops); err != nil { // a key that the token cannot read looks new, but cannot be written
		return nil, err
	}
	p.New, p.Changed = p.New[:min(len(p.New), maxNamed)], p.Changed[:min(len(p.Changed), maxNamed*10)]
	return p, nil
}
