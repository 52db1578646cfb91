package ui

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/actor-consul/consul/actors/lib/mesh/ignored"
	"github.com/actor-consul/consul/messages/lazyregexp"
)

// configEntryView is a config entry, or the form for one.
type configEntryView struct {
	Kind    entryKind
	Name    string // empty: the entry is new
	Text    string // as JSON, without what servers add
	Version string
	Kinds   []entryKind // for a new entry: to choose from

	Ignored []ignored.Warning // the fields that have no effect
}

func configEntry(r *pageRequest) (any, error) {
	view := configEntryView{Kind: kindNamed(r.Part("kind")), Name: r.Part("name")}
	var body []byte
	if err := r.read(&body, "/v1/config/", view.Kind.Name+"/"+view.Name); err != nil {
		return nil, err
	}
	text, index, err := entryText(body)
	view.Text, view.Version, view.Ignored = text, version(index), append(ignoredInEntry(view.Kind.Name, body), r.invalidFilters(view.Kind.Name, view.Name, body)...)
	return view, err
}

// newConfigEntry shows the form for a new entry, with the fields that each entry of the kind has.
func newConfigEntry(r *pageRequest) (any, error) {
	kind := kindNamed(r.Param("kind"))
	view := configEntryView{Kind: kind, Kinds: entryKinds, Version: version(0)}
	if kind.Name != "" {
		view.Text = fmt.Sprintf("{\n  \"Kind\": %q,\n  \"Name\": %q\n}", kind.Name, kind.OnlyName)
	}
	return view, nil
}

// entryText returns an entry as indented JSON, in the order of its fields and without those of the servers, and
// its ModifyIndex.
func entryText(body []byte) (text string, index uint64, err error) {
	from := json.NewDecoder(bytes.NewReader(body))
	if _, err := from.Token(); err != nil { // the brace
		return "", 0, err
	}
	out := bytes.NewBufferString("{")
	for from.More() {
		var value json.RawMessage
		name, err := from.Token()
		if err == nil {
			err = from.Decode(&value)
		}
		if err != nil {
			return "", 0, err
		}
		switch name {
		case "ModifyIndex":
			if err := json.Unmarshal(value, &index); err != nil {
				return "", 0, err
			}
		case "CreateIndex", "Hash":
		default:
			if out.Len() > 1 {
				out.WriteByte(',')
			}
			fmt.Fprintf(out, "%q:%s", name, value)
		}
	}
	out.WriteByte('}')
	var indented bytes.Buffer
	err = json.Indent(&indented, out.Bytes(), "", "  ")
	return indented.String(), index, err
}

// saveConfigEntry checks and saves the entry of the form, unless it has changed since the user opened it.
func saveConfigEntry(r *pageRequest) (string, error) {
	text, kind, name := lines(r.http.PostForm.Get("text")), r.Part("kind"), r.Part("name")
	body, p := r.entryJSON(text)
	if p != nil {
		return "", p
	}
	var entry struct{ Kind, Name string }
	if err := json.Unmarshal(body, &entry); err != nil {
		return "", &Problem{Status: http.StatusBadRequest, Title: "This is not a config entry", Text: "Nothing was saved.", Remedy: "Write an object whose Kind and Name are strings in quotes."}
	}
	entry.Name = cmp.Or(entry.Name, kindNamed(entry.Kind).OnlyName)
	if kind != "" && (entry.Kind != kind || entry.Name != name) {
		return "", &Problem{
			Status: http.StatusBadRequest, Title: "Kind and Name cannot be changed", Text: fmt.Sprintf("This is the entry %s %s. Nothing was saved.", kind, name),
			Remedy: "To rename it, create a new entry, and then delete this one.",
			Next:   &menuEntry{Name: "Create an entry", Link: r.Link("config", "create")},
		}
	}
	if invalid := r.invalidFilters(entry.Kind, entry.Name, body); len(invalid) > 0 {
		return "", &Problem{Status: http.StatusBadRequest, Title: "The entry was not saved", Text: invalid[0].String() + ".", Remedy: "Use a selector such as Service.Meta.version or Service.Tags."}
	}
	index := r.http.PostForm.Get("index")
	if kind == "" {
		index = version(0)
	}
	switch saved, err := r.putEntry(entry.Kind, entry.Name, index, body); {
	case err != nil:
		return "", refused(err, "The entry was not saved").showKey(text)
	case !saved && kind == "":
		return "", &Problem{
			Status: http.StatusConflict, Title: "The " + entry.Kind + " " + entry.Name + " already exists", Text: "Nothing was saved.", Remedy: "Choose another name, or edit the existing entry.",
			Next: &menuEntry{Name: "Edit the entry", Link: r.Link("config", entry.Kind, entry.Name, "edit")},
		}
	case !saved:
		return "", r.changedEntry(entry.Kind, entry.Name)
	}
	r.done("Saved " + entry.Kind + " " + entry.Name)
	return r.Link("config", entry.Kind, entry.Name), nil
}

// maxHCL limits the bytes of an entry in HCL, which is parsed before the API has checked the user's token.
const maxHCL = 512 << 10

// entryJSON returns the JSON for a config entry that the user has typed as JSON or HCL.
func (r *pageRequest) entryJSON(text string) ([]byte, *Problem) {
	if r.ui.cfg.ParseHCL == nil || strings.IndexAny(strings.TrimSpace(text), "{[") == 0 {
		return []byte(text), checkJSON(text)
	}
	if len(text) > maxHCL {
		return nil, &Problem{Status: http.StatusRequestEntityTooLarge, Title: "The entry is too large for HCL", Text: "Nothing was saved.", Remedy: "Use JSON, or consul config write."}
	}
	entry, err := r.ui.cfg.ParseHCL("entry", []byte(text))
	if err != nil {
		return nil, &Problem{Status: http.StatusBadRequest, Title: "Invalid HCL", Text: strings.Replace(err.Error(), "entry:", "Line ", 1) + ". Nothing was saved."}
	}
	body, _ := json.Marshal(entry) // without a body, the caller reports that this is not a config entry
	return body, nil
}

// changedEntry explains why a check-and-set has failed. The next one is about the entry of now.
func (r *pageRequest) changedEntry(kind, name string) error {
	var body []byte
	err := r.current(&body, "/v1/config/", kind+"/"+name)
	if notFound(err) {
		r.http.PostForm.Set("index", version(0))
		return &Problem{
			Status: http.StatusConflict, Title: "The entry was deleted", Text: "Another client deleted it. Nothing was changed.", Remedy: "Save again to recreate it.",
		}
	}
	if err != nil {
		return err
	}
	text, index, err := entryText(body)
	if err != nil {
		return err
	}
	if err := r.checkVersion(version(index), "The entry has changed since you opened it.", text); err != nil {
		return err
	}
	return &Problem{
		Status: http.StatusConflict, Title: "Edit conflict", Text: "The primary datacenter has a different version of this entry. Nothing was changed.",
		Remedy: "Edit the entry in the primary datacenter.",
	}
}

// invalidKey finds the name of a field in an error about it: invalid config key "Sources[0].Acton", or
// unknown field "Acton".
var invalidKey = lazyregexp.New(`(?:invalid config key|unknown field) "(?:[^"]*\.)?([^".]+)"`)

// invalidValue finds the name of a field in the decoder's error about its value, which names Go's types.
var invalidValue = lazyregexp.New(`(?s)^Request decoding failed: [^'"]*error[^'"]*'([^']+)'`)

// showKey adds the line of a wrong field to an error of the API, if only one line has it. It also rewords the error about a wrong value.
func (p *Problem) showKey(text string) *Problem {
	if m := invalidValue().FindStringSubmatch(p.Text); m != nil {
		p.Text, p.Remedy = "The value of "+m[1]+" has the wrong type or format.", "Check whether it must be a number, a string, a duration such as \"5s\", a list or an object."
	}
	m := invalidKey().FindStringSubmatch(p.Text)
	if m == nil || strings.Count(text, `"`+m[1]+`"`) != 1 {
		return p
	}
	line, column := placeOf(text, strings.Index(text, `"`+m[1]+`"`)+1)
	p.Code = pointAt(text, line, column)
	return p
}

func removeConfigEntry(r *pageRequest) (any, error) {
	shown, err := configEntry(r)
	if err != nil {
		return nil, err
	}
	e := shown.(configEntryView)
	effect := r.deletionEffect(e.Kind, e.Name)
	return removal{What: "the entry", Name: e.Kind.Name + " " + e.Name, Effect: effect, Back: r.Link("config", e.Kind.Name, e.Name), Version: e.Version}, nil
}

func deleteConfigEntry(r *pageRequest) (string, error) {
	kind, name := r.Part("kind"), r.Part("name")
	deleted, err := r.deleteEntry(kind, name, r.http.PostForm.Get("index"))
	if err != nil {
		return "", refused(err, "The entry was not deleted")
	}
	if !deleted {
		return "", r.changedEntry(kind, name)
	}
	r.done("Deleted " + kind + " " + name)
	return r.Link("config"), nil
}
