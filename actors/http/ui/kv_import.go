package ui

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// exported is a key in the JSON of consul kv export.
type exported struct {
	Key   string `json:"key"`
	Flags uint64 `json:"flags"`
	Value []byte `json:"value"` // in base64
}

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
	all := []exported{}
	for _, e := range found {
		if strings.HasPrefix(e.Key, name) {
			all = append(all, exported{e.Key, e.Flags, append([]byte{}, e.Value...)})
		}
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
	Data   string // what was sent; empty: nothing yet
	Plan   *importPlan
}

// importPlan says what an import changes.
type importPlan struct {
	New, Changed []kvRow // the first of them
	CountNew     int
	CountChanged int
	Same         int
	Index        uint64 // the highest ModifyIndex of the keys that exist
	ops          []keyOp
}

func importForm(r *pageRequest) (any, error) {
	_, folder := kvTarget(r.http)
	view := importView{Folder: folder, Max: size(int(r.ui.cfg.MaxForm))}
	if r.http.Method != http.MethodPost {
		return view, nil
	}
	data, entries, err := r.importedKeys()
	view.Data = string(data)
	if err != nil {
		return view, nil // the page says why already
	}
	view.Plan, err = r.planImport(entries)
	return view, err
}

// importKeys checks a file. When the user has seen what will be overwritten, it writes the keys.
func importKeys(r *pageRequest) (string, error) {
	_, entries, err := r.importedKeys()
	if err != nil || r.http.PostFormValue("index") == "" {
		return "", err
	}
	plan, err := r.planImport(entries)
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
func (r *pageRequest) importedKeys() (data []byte, all []exported, err error) {
	if data, err = r.typedValue(); err != nil {
		return nil, nil, err
	}
	wrong := &Problem{
		Status: http.StatusUnprocessableEntity, Title: "This is not a KV export", Text: "Nothing was imported.",
		Remedy: "Use the JSON from the Export link, or from this command:", Code: "consul kv export",
	}
	if f := jsonFault(data); f != nil {
		wrong.Text = fmt.Sprintf("Line %d, column %d: %s. Nothing was imported.", f.Line, f.Column, f.Text)
		return data, nil, wrong
	}
	if err := json.Unmarshal(data, &all); err != nil {
		wrong.Text = err.Error() + ". Nothing was imported."
		return data, nil, wrong
	}
	seen := map[string]bool{}
	for i, e := range all {
		switch {
		case e.Key == "":
			wrong.Text = fmt.Sprintf("Entry %d has no key. Nothing was imported.", i+1)
		case seen[e.Key]:
			wrong.Text = fmt.Sprintf("The key %s appears twice. Nothing was imported.", visibleName(e.Key))
		default:
			if err := r.checkSize(e.Key, e.Value); err != nil {
				return data, nil, err
			}
			seen[e.Key] = true
			continue
		}
		return data, nil, wrong
	}
	return data, all, nil
}

// planImport compares keys with those that exist.
func (r *pageRequest) planImport(entries []exported) (*importPlan, error) {
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Key
	}
	now := map[string]*wire.DirEntry{}
	if err := r.entries(names, func(e *wire.DirEntry) bool { now[e.Key] = e; return true }); err != nil {
		return nil, err
	}
	p := &importPlan{}
	for _, e := range entries {
		op := keyOp{Verb: wire.KVCAS, Key: e.Key, Value: e.Value, Flags: e.Flags}
		old, row := now[e.Key], kvRow{Path: e.Key, Name: e.Key}
		switch {
		case old == nil:
			p.CountNew++
			p.New = append(p.New, row)
		case old.Flags == e.Flags && bytes.Equal(old.Value, e.Value):
			p.Same++
			p.Index = max(p.Index, old.ModifyIndex)
			continue
		default:
			p.CountChanged++
			row.Entry, row.First = old, beginning(old)
			p.Changed = append(p.Changed, row)
			p.Index, op.Index = max(p.Index, old.ModifyIndex), old.ModifyIndex
		}
		p.ops = append(p.ops, op)
	}
	p.New, p.Changed = p.New[:min(len(p.New), maxNamed)], p.Changed[:min(len(p.Changed), maxNamed*10)]
	return p, nil
}
