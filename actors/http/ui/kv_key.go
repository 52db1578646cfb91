package ui

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/actor-consul/consul/messages/wire"
)

// keyView is a key with its value.
type keyView struct {
	*wire.DirEntry
	Format format
	Text   string // the value as it is shown
	As     string // how: "" is the best way for the format, "stored" as it is, "hex" as bytes
	Tidied bool   // the best way is not how the value is stored
	Cut    bool   // the dump has only the first bytes
	Holder *wire.Session

	Versions int              // how many the server knows
	Written  *wire.KeyVersion // nil: the last write is not remembered
}

// maxDump is how many bytes of a value a page shows as hexadecimal numbers, unless the user asks for all.
const maxDump = 4 << 10

// readKey shows a key.
func readKey(r *pageRequest) (any, error) {
	_, e, err := r.existingKey()
	if err != nil {
		return nil, err
	}
	view := keyView{DirEntry: e, Format: formatOf(e.Value), As: r.Param("as")}
	view.Text = string(e.Value)
	if tidy := indented(e.Value); tidy != nil && !bytes.Equal(tidy, bytes.TrimSpace(e.Value)) {
		if view.Tidied = true; view.As == "" {
			view.Text = string(tidy)
		}
	}
	versions := r.versions(e.Key)
	view.Versions, view.Written = len(versions), lastWrite(versions)
	if view.Format == formatBinary || view.As == "hex" {
		some := e.Value
		if len(some) > maxDump && r.Param("all") == "" {
			some, view.Cut = some[:maxDump], true
		}
		view.As, view.Text = "hex", hex.Dump(some)
	}
	if e.Session != "" {
		var found []*wire.Session
		if err := r.read(&found, "/v1/session/info/", e.Session); err == nil && len(found) > 0 {
			view.Holder = found[0]
		}
	}
	return view, nil
}

// existingKey reads the key that the address names. The error says so if there is none.
func (r *pageRequest) existingKey() (name string, e *wire.DirEntry, err error) {
	_, name = kvTarget(r.http)
	if e, err = r.entry(name); err == nil && e == nil {
		err = r.noKey(name)
	}
	return name, e, err
}

// noKey returns why there is no key to show. A name without its slash leads to the folder, as in Consul.
func (r *pageRequest) noKey(name string) error {
	below, err := r.keys(name + "/")
	if err != nil {
		return err
	}
	if len(below) > 0 {
		return redirect(r.Key(name+"/", kvList))
	}
	p := &Problem{
		Status: http.StatusNotFound, Title: "There is no key " + visibleName(name),
		Text: "It does not exist, or you lack permission to read it.", Remedy: "The page shows the key as soon as it exists.",
	}
	if w := lastWrite(r.versions(name)); w != nil && w.Deleted {
		p.Text, p.Next = "It was deleted "+ago(w.Time)+".", &menuEntry{Name: "See its history", Link: r.Key(name, kvHistory)}
	}
	if strings.ContainsRune(name, '\ufffd') {
		p.Remedy = "If the name has bytes that are not UTF-8, lists show each of them as \ufffd. Such a key can be read on the command line:"
		p.Code = `consul kv get "$(printf 'name\377')"`
	}
	return p
}

// Size returns the size of the value.
func (v keyView) Size() string { return size(len(v.Value)) }

// copyKey copies a key to another name, or moves it there.
func copyKey(r *pageRequest) (string, error) {
	_, name := kvTarget(r.http)
	to, index, err := r.renamedTo(name), r.typedIndex(), error(nil)
	if to == "" || to == name {
		return "", &Problem{Status: http.StatusBadRequest, Title: "Enter a different name", Text: "The key already has this name. Nothing was changed."}
	}
	e, err := r.entry(name)
	if err != nil {
		return "", err
	}
	if e == nil || e.ModifyIndex != index {
		return "", changedMeanwhile(name)
	}
	ops := []keyOp{{Verb: wire.KVCAS, Key: to, Value: e.Value, Flags: e.Flags}}
	said := "Copied to " + visibleName(to)
	if r.http.PostFormValue("move") != "" {
		ops = append(ops, keyOp{Verb: wire.KVDeleteCAS, Key: name, Index: index})
		said = "Renamed to " + visibleName(to)
	}
	_, err = r.transact(ops)
	var old *outdated
	switch {
	case errors.As(err, &old) && old.key == to:
		return "", &Problem{
			Status: http.StatusConflict, Title: visibleName(to) + " already exists", Text: "Nothing was changed.",
			Remedy: "Choose another name, or delete that key first.",
		}
	case errors.As(err, &old):
		return "", changedMeanwhile(name)
	case err != nil:
		return "", err
	}
	r.done(said)
	return r.Key(to, kvRead), nil
}

func changedMeanwhile(name string) error {
	return &Problem{
		Status: http.StatusConflict, Title: "Another client has changed " + visibleName(name), Text: "Nothing was changed. The page now shows the current state.",
		Remedy: "Review it, and repeat the change if it still applies.",
	}
}

// newName returns the name of a key that the user has typed. Slashes at the beginning are left out, as in
// Consul.
func (r *pageRequest) newName() string { return strings.TrimLeft(r.http.PostFormValue("name"), "/") }

// NameField returns a name as a text field shows it. It is quoted as in Go if a browser would change it.
func (*pageRequest) NameField(name string) string {
	if !utf8.ValidString(name) || strings.ContainsAny(name, "\x00\r\n") {
		return strconv.Quote(name)
	}
	return name
}

// renamedTo returns the name that the user has typed into a NameField. It keeps leading slashes only if the old name has one.
func (r *pageRequest) renamedTo(from string) string {
	to := r.http.PostFormValue("name")
	if unquoted, err := strconv.Unquote(to); err == nil && r.NameField(from) != from {
		to = unquoted
	}
	if strings.HasPrefix(from, "/") {
		return to
	}
	return strings.TrimLeft(to, "/")
}

// typedIndex returns the ModifyIndex that a form was made for.
func (r *pageRequest) typedIndex() uint64 {
	index, _ := strconv.ParseUint(r.http.PostFormValue("index"), 10, 64) // 0 does not match a key that exists
	return index
}

// downloadKey sends the value as a file.
func downloadKey(r *pageRequest) (any, error) {
	name, e, err := r.existingKey()
	if err != nil {
		return nil, err
	}
	_, last := splitKey(strings.TrimSuffix(name, "/"))
	return &download{name: last, contentType: "application/octet-stream", bytes: e.Value}, nil
}

// flagsOf returns the flags that the user has typed.
func flagsOf(r *pageRequest) (uint64, error) {
	text := strings.TrimSpace(r.http.PostFormValue("flags"))
	if text == "" {
		return 0, nil
	}
	flags, err := strconv.ParseUint(text, 10, 64)
	if digits, isHex := strings.CutPrefix(text, "0x"); isHex {
		flags, err = strconv.ParseUint(digits, 16, 64)
	}
	if err != nil {
		return 0, &Problem{
			Status: http.StatusBadRequest, Title: "The flags are not a number", Text: fmt.Sprintf("%q is not a number from 0 to 18446744073709551615. Nothing was saved.", text),
			Remedy: "Consul does not interpret flags. Leave 0 unless your application reads them.",
		}
	}
	return flags, nil
}
