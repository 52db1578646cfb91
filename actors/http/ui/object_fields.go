package ui

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// formField is a stored field of an ACL object or an intention, as its form submits it when the user has not touched it.
type formField struct {
	name, label string
	values      []string
	shown       string                  // the value in a conflict
	many        bool                    // each value is a checkbox
	typed       func(url.Values) string // combines several controls into one value. Optional.
}

var (
	// asSubmitted undoes what a page and a browser do to a text.
	asSubmitted = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\x00", "\uFFFD")
	// asOneLine does what an input element does to a text.
	asOneLine = strings.NewReplacer("\r", "", "\n", "", "\x00", "\uFFFD")
)

func textField(name, label, text string) formField {
	return formField{name: name, label: label, values: []string{text}, shown: text}
}

func lineField(name, label, text string) formField {
	return formField{name: name, label: label, values: []string{asOneLine.Replace(text)}, shown: text}
}

func (f formField) submitted(form url.Values) []string {
	switch {
	case f.many:
		return form[f.name]
	case f.typed != nil:
		return []string{f.typed(form)}
	}
	return []string{form.Get(f.name)}
}

func valueDigest(value string) string {
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(asSubmitted.Replace(value))))
}

func valueDigests(values []string) (all []string) {
	for _, value := range values {
		all = append(all, valueDigest(value))
	}
	slices.Sort(all)
	return all
}

// formFields are the fields of one object.
type formFields []formField

// version returns the form's hidden field "index". It holds a digest of each value, so that a conflict can tell who changed which
// field. Unlike an index, it is the same in every datacenter.
func (all formFields) version() string {
	digests := url.Values{}
	for _, f := range all {
		digests[f.name] = valueDigests(f.values)
	}
	return digests.Encode()
}

// edits returns the submitted fields that differ from the stored ones.
func (all formFields) edits(form url.Values) url.Values {
	edits := url.Values{}
	for _, f := range all {
		if typed := f.submitted(form); !slices.Equal(valueDigests(typed), valueDigests(f.values)) {
			edits[f.name] = typed
		}
	}
	return edits
}

// applyEdit stores a line of text if the user has edited it.
func applyEdit(edits url.Values, name string, into *string) {
	if edits.Has(name) {
		*into = strings.TrimSpace(edits.Get(name))
	}
}

// conflict lists the fields that have changed since the form was opened. If the form edits them, conflict also lists the user's edits,
// and merges the form with the stored values.
func (all formFields) conflict(what string, form url.Values, editable bool) *Problem {
	seen, _ := url.ParseQuery(form.Get("index")) // without a valid version, every field counts as changed
	sent := maps.Clone(form)
	var parts []string
	for _, f := range all {
		typed, base := f.submitted(sent), seen[f.name]
		theirs, mine := !slices.Equal(base, valueDigests(f.values)), editable && !slices.Equal(base, valueDigests(typed))
		by := "another client"
		switch {
		case !theirs && !mine:
			continue
		case !theirs:
			by = "you; saving overwrites this"
		case mine && f.many:
			by = "you and another client; merged below"
		case mine:
			by = "you and another client; saving overwrites this"
		}
		parts = append(parts, fmt.Sprintf("%s (changed by %s)\n%s", f.label, by, cmp.Or(strings.TrimSpace(f.shown), "(empty)")))
		if editable && (f.many || !mine) {
			form[f.name] = mergeEdits(base, typed, f.values)
		}
	}
	p := &Problem{
		Status: http.StatusConflict, Title: "Edit conflict", Text: "The " + what + " has changed since you opened this page. Nothing was changed.",
		Remedy: "Review these stored values, and confirm again:", Code: strings.Join(parts, "\n\n"),
	}
	if editable {
		p.Remedy = "The form now has your edits and the other changes. Review these stored values, and save again:"
		form.Set("index", all.version())
	}
	return p
}

// mergeEdits returns the stored values without those that the user has removed, and with those that the user has added. base holds the
// digests of the values that the user began with.
func mergeEdits(base, typed, stored []string) []string {
	kept := valueDigests(typed)
	return slices.DeleteFunc(slices.Concat(stored, typed), func(value string) bool {
		d := valueDigest(value)
		return slices.Contains(base, d) && (!slices.Contains(kept, d) || !slices.Contains(valueDigests(stored), d))
	})
}
