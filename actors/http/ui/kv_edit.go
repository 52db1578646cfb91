package ui

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// editView is the form for a new key, or for the value and the flags of one that exists.
type editView struct {
	New    bool           // the form is for a new key
	Folder string         // of a new key
	Entry  *wire.DirEntry // nil: it does not exist
	Name   string
	Index  uint64 // ModifyIndex of what the user sees; saving fails if the key has another one then
	Text   string
	Flags  string
	Hex    bool // the text is hexadecimal numbers
	CRLF   bool // the lines end as on Windows; browsers send that for all texts
	Max    string
	Minify string // the value is JSON in one line, and is edited indented: "line" with an end of line, else "bare"
	Base   string // the content that the user began with, for a merge: the value in base64, a space, and the flags

	Written *wire.KeyVersion // the last write; nil: it is not remembered

	Fault  *fault    // the value that was sent is not saved because of it
	Theirs bool      // the key has changed since the user began to edit
	Diff   []diffRow // from their value to that of the user
	Merge  *merge    // nil: the changes of both do not fit together
}

// merge has the changes of two users to the same value, which fit together.
type merge struct{ Theirs, Mine []diffRow }

// editKey shows the form for a key. After a save that was refused, it has what the user has typed.
func editKey(r *pageRequest) (any, error) {
	r.newest = true
	_, name := kvTarget(r.http)
	e, err := r.entry(name)
	if err != nil {
		return nil, err
	}
	if e == nil && r.http.Method != http.MethodPost {
		return nil, r.noKey(name)
	}
	view := r.editForm(name, e)
	view.Written = lastWrite(r.versions(name))
	return view, nil
}

func (r *pageRequest) editForm(name string, e *wire.DirEntry) editView {
	view := editView{Name: name, Entry: e, Max: size(int(r.ui.cfg.MaxValue))}
	stored := contentOf(e)
	if e != nil {
		view.Index, view.Flags = e.ModifyIndex, strconv.FormatUint(e.Flags, 10)
	}
	view.Base = base64.StdEncoding.EncodeToString(stored.value) + " " + view.Flags
	view.setValue(stored.value)
	if r.http.Method == http.MethodPost {
		r.retypeKey(&view, stored)
	}
	return view
}

// setValue fills in the fields from which typedValue restores a value byte for byte.
func (v *editView) setValue(value []byte) {
	v.Text, v.Hex, v.CRLF, v.Minify = string(readable(value)), !editable(value), bytes.Contains(value, []byte("\r\n")), ""
	switch {
	case v.Hex:
		v.Text, v.CRLF = hexLines(value), false
	case !isMinified(value):
	case bytes.HasSuffix(value, []byte("\n")):
		v.Minify = "line"
	default:
		v.Minify = "bare"
	}
}

// retypeKey puts what the user has sent into the form, and finds out what is wrong with it.
func (r *pageRequest) retypeKey(view *editView, stored content) {
	now := view.Index
	view.Index = r.typedIndex() // if the key has changed since, saving it is a conflict
	view.Text, view.Flags, view.Base = strings.ReplaceAll(r.Typed("value", ""), "\r\n", "\n"), r.Typed("flags", view.Flags), r.Typed("base", "")
	view.Hex, view.CRLF, view.Minify = r.Typed("hex", "") != "", r.Typed("crlf", "") != "", r.Typed("minify", "")
	mine, err := r.typedContent()
	if form := r.http.MultipartForm; form != nil && len(form.File) > 0 || !editable(mine.value) {
		view.setValue(mine.value)
	}
	if r.Typed("merge", "") != "" {
		view.Index = 0 // the text lacks the other client's changes, so saving it is still a conflict
	}
	if err != nil {
		return
	}
	if r.problem != nil && r.problem.Status == http.StatusConflict && view.Index != now {
		view.Theirs, view.Index, view.Diff = true, now, stored.changesTo(mine)
		if merged, ok := mergeContents(view.Name, r.typedBase(), mine, stored); ok && view.Entry != nil && !merged.equal(mine) {
			view.Merge = &merge{Theirs: r.typedBase().changesTo(stored), Mine: stored.changesTo(merged)}
			r.problem.Remedy = "The changes do not overlap, so they can be merged."
		}
		return
	}
	view.Fault = findFault(expectedFormat(view.Name, stored.value, mine.value), mine.value)
}

// typedBase returns the content that the user began with. It is empty if the form does not have it.
func (r *pageRequest) typedBase() (base content) {
	value, flags, _ := strings.Cut(r.http.PostFormValue("base"), " ")
	base.value, _ = base64.StdEncoding.DecodeString(value) // a damaged one matches neither value
	base.flags, _ = strconv.ParseUint(flags, 10, 64)
	return base
}

// newKey shows the form for a key in a folder.
func newKey(r *pageRequest) (any, error) {
	_, folder := kvTarget(r.http)
	view := r.editForm(folder+r.newName(), nil)
	view.New, view.Folder = true, folder
	return view, nil
}

// createKey saves a new key, unless it exists.
func createKey(r *pageRequest) (string, error) {
	_, folder := kvTarget(r.http)
	name := folder + r.newName()
	if name == folder {
		return "", &Problem{Status: http.StatusBadRequest, Title: "The key has no name", Text: "Nothing was saved."}
	}
	to, err := r.save(name, nil, 0)
	var old *outdated
	if errors.As(err, &old) {
		return "", &Problem{
			Status: http.StatusConflict, Title: visibleName(name) + " already exists", Text: "Nothing was saved.",
			Remedy: "Choose another name, or edit the existing key.", Next: &menuEntry{Name: "Show that key", Link: r.Key(name, kvRead)},
		}
	}
	return to, err
}

// updateKey saves a key if it is still the version that the user has seen.
func updateKey(r *pageRequest) (string, error) {
	_, name := kvTarget(r.http)
	e, err := r.entry(name)
	if err != nil {
		return "", err
	}
	to, err := r.save(name, e, r.typedIndex())
	var old *outdated
	if errors.As(err, &old) {
		p := &Problem{
			Status: http.StatusConflict, Title: "Edit conflict", Text: "Another client saved " + visibleName(name) + " while you were editing. Your changes have not been saved.",
			Remedy: "Compare the two versions below. Then overwrite the other version with yours, or keep it.",
		}
		if e == nil {
			p.Title, p.Text = "Another client has deleted this key", "Your changes have not been saved."
			p.Remedy = "Saving recreates the key."
		}
		return "", p
	}
	return to, err
}

// save checks what the user has typed, and writes it if the key has an index; 0: if there is no such key.
func (r *pageRequest) save(name string, stored *wire.DirEntry, index uint64) (string, error) {
	mine, err := r.typedContent()
	if err != nil {
		return "", err
	}
	if r.http.PostFormValue("merge") != "" {
		var ok bool
		if mine, ok = mergeContents(name, r.typedBase(), mine, contentOf(stored)); !ok {
			return "", &Problem{
				Status: http.StatusConflict, Title: "The changes now conflict", Text: "Both change the same lines, or the flags. Your changes have not been saved.",
				Remedy: "Overwrite the other version with yours, or keep it.",
			}
		}
	}
	value, before := mine.value, contentOf(stored).value
	if err := r.checkSize(name, value); err != nil {
		return "", err
	}
	if f := findFault(expectedFormat(name, before, value), value); f != nil && r.http.PostFormValue("anyway") == "" {
		return "", &Problem{
			Status: http.StatusUnprocessableEntity, Title: fmt.Sprintf("The %s has a syntax error at line %d, column %d", f.Format, f.Line, f.Column),
			Text: "Nothing was saved yet: " + f.Text + ".", Code: pointAt(string(value), f.Line, f.Column), Remedy: "Fix it below, or save it anyway.",
		}
	}
	if _, err := r.transact([]keyOp{setOp(name, mine, index, stored)}); err != nil {
		return "", err
	}
	r.done("Saved " + visibleName(name))
	return r.Key(name, kvRead), nil
}

// typedContent returns the value and the flags in a form. The value is also returned if the flags are invalid.
func (r *pageRequest) typedContent() (content, error) {
	value, err := r.typedValue()
	flags, flagsErr := flagsOf(r)
	return content{value, flags}, cmp.Or(err, flagsErr)
}

// typedValue returns the value that a form has: a file, hexadecimal numbers or a text.
func (r *pageRequest) typedValue() ([]byte, error) {
	if file, about, err := r.http.FormFile("file"); err == nil {
		defer func() { _ = file.Close() }()
		if about.Filename != "" {
			return io.ReadAll(file)
		}
	}
	text := r.http.PostFormValue("value")
	if r.http.PostFormValue("hex") != "" {
		return parseHex(text)
	}
	if text = strings.ReplaceAll(text, "\r\n", "\n"); r.http.PostFormValue("crlf") != "" { // a script may send either line ending
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	if how := r.http.PostFormValue("minify"); how != "" {
		return minified([]byte(text), how == "line"), nil
	}
	return []byte(text), nil
}
