package ui

import (
	"bytes"
	"maps"
	"net/http"
	"slices"
)

// typedForm preserves a submitted form whose page cannot be rendered again. That happens when the page's API reads fail because there is no
// leader or the login has expired.
type typedForm struct{ Fields []typedField }

// typedField is a field of any form.
type typedField struct {
	Name, Value string
	Hidden      bool // the user has not typed it
}

// unseen lists the fields that the user does not type. In the ACL forms, they are selections whose values are IDs.
var unseen = []string{"index", "count", "seen", "hex", "crlf", "anyway", "base", "merge", "minify", "version", "access", "resource", "move", "enable", "policy", "role", "local", "type", "locality", "action", "by"}

// retype shows the user's input in a generic form if the original page cannot be rendered. The form has the same URL and fields, so it can
// be resubmitted.
func (f *frame) retype() {
	if f.View != nil || f.problem == nil || f.http.Method != http.MethodPost || f.page.path == "" {
		return // the login has no path, and its field is a secret
	}
	sent := maps.Clone(f.http.PostForm)
	sent.Del("edit") // buttons of the forms for intentions and canaries
	sent.Del("confirm")
	sent.Del(formTokenField)
	if value, err := f.typedValue(); err == nil && f.http.MultipartForm != nil && len(f.http.MultipartForm.File) > 0 {
		sent.Del("minify")
		if sent.Del("crlf"); bytes.Contains(value, []byte("\r\n")) {
			sent.Set("crlf", "1")
		}
		if sent.Del("hex"); editable(value) {
			sent.Set("value", string(value))
		} else {
			sent.Set("value", hexLines(value))
			sent.Set("hex", "1")
		}
	}
	var form typedForm
	for _, name := range slices.Sorted(maps.Keys(sent)) {
		for _, value := range sent[name] {
			form.Fields = append(form.Fields, typedField{name, value, slices.Contains(unseen, name)})
		}
	}
	if slices.ContainsFunc(form.Fields, func(field typedField) bool { return !field.Hidden }) {
		page := *f.page
		page.template = "typed"
		f.page, f.View = &page, form
	}
}
