package ui

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/configentry"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// permissionForm holds the fields of one L7 permission. In the form, those of permission 2 are named "p2.action" and so on, and
// those of its first header "p2.h1.name".
type permissionForm struct {
	Action, PathTest, Path string
	Methods                []string
	Headers                []headerForm
	JWT                    string   // the requirement as JSON, which the form carries along but does not edit
	Warnings               []string // about stored conditions that cannot match
}

// headerForm holds the fields of one header condition.
type headerForm struct {
	Name, Test, Value  string
	Invert, IgnoreCase bool
}

// formOption is an option of a select element.
type formOption struct{ Value, Label string }

var (
	pathTests   = []formOption{{"prefix", "begins with"}, {"exact", "is exactly"}, {"regex", "matches regex"}}
	headerTests = []formOption{{"exact", "is exactly"}, {"prefix", "begins with"}, {"suffix", "ends with"}, {"contains", "contains"}, {"regex", "matches regex"}, {"present", "is present"}}
	httpMethods = []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE"}
)

// PathTests returns the ways to match a path.
func (permissionForm) PathTests() []formOption { return pathTests }

// HeaderTests returns the ways to match a header.
func (permissionForm) HeaderTests() []formOption { return headerTests }

// AllMethods returns the methods that a permission can name.
func (permissionForm) AllMethods() []string { return httpMethods }

// Has reports whether the permission names a method.
func (p permissionForm) Has(method string) bool { return slices.Contains(p.Methods, method) }

func pathFields(h *api.IntentionHTTPPermission) map[string]*string {
	return map[string]*string{"prefix": &h.PathPrefix, "exact": &h.PathExact, "regex": &h.PathRegex}
}

func headerFields(h *api.IntentionHTTPHeaderPermission) map[string]*string {
	return map[string]*string{"exact": &h.Exact, "prefix": &h.Prefix, "suffix": &h.Suffix, "contains": &h.Contains, "regex": &h.Regex}
}

// setField returns the name and value of the field that is set. Valid permissions set at most one.
func setField(fields map[string]*string, otherwise string) (test, value string) {
	for test, value := range fields {
		if *value != "" {
			return test, *value
		}
	}
	return otherwise, ""
}

// permissionForms returns the fields for stored permissions.
func permissionForms(stored []*api.IntentionPermission) (all []permissionForm) {
	for _, p := range stored {
		form := permissionForm{Action: string(p.Action)}
		if p.JWT != nil {
			text, _ := json.Marshal(p.JWT) // it has only strings
			form.JWT = string(text)
		}
		if p.HTTP != nil {
			form.PathTest, form.Path = setField(pathFields(p.HTTP), "prefix")
			form.Methods = p.HTTP.Methods
			for _, h := range p.HTTP.Header {
				test, value := setField(headerFields(&h), "present")
				form.Headers = append(form.Headers, headerForm{h.Name, test, value, h.Invert, h.IgnoreCase})
			}
		}
		all = append(all, form)
	}
	return all
}

// mergedPermissions is the field in which a conflict leaves another client's permissions, as permissionsText.
const mergedPermissions = "permissions"

// permissionsText encodes permissions as a browser would submit them.
func permissionsText(all ...permissionForm) string {
	var submitted []permissionForm
	for _, p := range all {
		p.Path, p.Methods, p.Headers = asOneLine.Replace(p.Path), slices.Sorted(slices.Values(p.Methods)), slices.Clone(p.Headers)
		for i, h := range p.Headers {
			p.Headers[i].Name, p.Headers[i].Value = asOneLine.Replace(h.Name), asOneLine.Replace(h.Value)
		}
		submitted = append(submitted, p)
	}
	text, _ := json.Marshal(submitted) // they have only strings and booleans
	return string(text)
}

// typedPermissions returns the permissions in a submitted form.
func typedPermissions(form url.Values) (all []permissionForm) {
	if json.Unmarshal([]byte(form.Get(mergedPermissions)), &all) == nil {
		return all
	}
	for i := 1; form.Has(fmt.Sprintf("p%d.action", i)); i++ {
		at := fmt.Sprintf("p%d.", i)
		p := permissionForm{Action: form.Get(at + "action"), PathTest: form.Get(at + "test"), Path: form.Get(at + "path"), Methods: form[at+"method"], JWT: form.Get(at + "jwt")}
		for j := 1; form.Has(fmt.Sprintf("%sh%d.name", at, j)); j++ {
			h := fmt.Sprintf("%sh%d.", at, j)
			p.Headers = append(p.Headers, headerForm{form.Get(h + "name"), form.Get(h + "test"), form.Get(h + "value"), form.Has(h + "invert"), form.Has(h + "fold")})
		}
		all = append(all, p)
	}
	return all
}

// editPermissions applies a button of the form: "add", or "VERB PERMISSION [HEADER]" with numbers from 1. It also returns the ID of
// the field to focus.
func editPermissions(all []permissionForm, button string) (_ []permissionForm, focus string) {
	var verb string
	var n, header int
	_, _ = fmt.Sscan(button, &verb, &n, &header) // missing numbers stay 0
	switch {
	case verb == "add":
		all = append(all, permissionForm{Action: "allow"})
		n = len(all)
	case n < 1 || n > len(all):
		return all, ""
	case verb == "up" && n > 1:
		all[n-2], all[n-1], n = all[n-1], all[n-2], n-1
	case verb == "down" && n < len(all):
		all[n], all[n-1], n = all[n-1], all[n], n+1
	case verb == "remove" && header == 0:
		all = slices.Delete(all, n-1, n)
		n = max(1, min(n, len(all)))
	case verb == "remove" && header > 0 && header <= len(all[n-1].Headers):
		all[n-1].Headers = slices.Delete(all[n-1].Headers, header-1, header)
	case verb == "header":
		all[n-1].Headers = append(all[n-1].Headers, headerForm{})
		return all, fmt.Sprintf("p%d.h%d.name", n, len(all[n-1].Headers))
	}
	return all, fmt.Sprintf("p%d.action", n)
}

// pathCondition returns the permission's conditions without the headers.
func (p permissionForm) pathCondition() *api.IntentionHTTPPermission {
	c := &api.IntentionHTTPPermission{Methods: p.Methods}
	if field := pathFields(c)[p.PathTest]; field != nil {
		*field = p.Path
	}
	return c
}

func (h headerForm) condition() api.IntentionHTTPHeaderPermission {
	c := api.IntentionHTTPHeaderPermission{Name: h.Name, Present: h.Test == "present", Invert: h.Invert, IgnoreCase: h.IgnoreCase}
	if field := headerFields(&c)[h.Test]; field != nil {
		*field = h.Value
	}
	return c
}

// permission returns the permission that the fields describe, or what is wrong with them.
func (p permissionForm) permission() (_ *api.IntentionPermission, mistake string) {
	match := p.pathCondition()
	if p.Path != "" && pathFields(match)[p.PathTest] == nil {
		return nil, "Choose how to match its path"
	}
	for _, h := range p.Headers {
		header := h.condition()
		switch {
		case h.Name == "":
			return nil, "A header has no name. Enter one, or remove the header"
		case header.Present != (h.Value == ""):
			return nil, "The header " + h.Name + ` needs either a value or the test "is present"`
		}
		match.Header = append(match.Header, header)
	}
	if p.Path == "" && len(p.Methods)+len(p.Headers) == 0 {
		return nil, "It has no condition. To match all requests, let the path begin with /"
	}
	permission := &api.IntentionPermission{Action: api.IntentionAction(p.Action), HTTP: match}
	if p.JWT != "" && json.Unmarshal([]byte(p.JWT), &permission.JWT) != nil {
		return nil, "Its JWT requirement cannot be read. Reload the page"
	}
	return permission, ""
}

// permissionPath matches the beginning of a validation error about a permission.
var permissionPath = lazyregexp.New(`^Sources\[0]\.Permissions\[(\d+)]\.(?:HTTP\.)?`)

// checkedPermissions returns the permissions in a submitted form. It validates them as the servers do, so that the destination's
// protocol is not changed for an intention that they would reject.
func checkedPermissions(form url.Values, source, destination string, stored []*api.IntentionPermission, check conditionCheck) (all []*api.IntentionPermission, err error) {
	invalid := func(title, text string) error {
		return &Problem{Status: http.StatusBadRequest, Title: title, Text: text + ". Nothing was saved."}
	}
	for i, typed := range typedPermissions(form) {
		if at := slices.IndexFunc(check.stored, func(s permissionForm) bool { return permissionsText(s) == permissionsText(typed) }); at >= 0 {
			all = append(all, stored[at])
			continue
		}
		if mistake := check.review(&typed); mistake != "" {
			return nil, invalid(fmt.Sprintf("Permission %d has a condition that cannot match", i+1), mistake)
		}
		p, mistake := typed.permission()
		if mistake != "" {
			return nil, invalid(fmt.Sprintf("Permission %d is incomplete", i+1), mistake)
		}
		all = append(all, p)
	}
	if len(all) == 0 {
		return nil, invalid("There are no permissions", "Add one, or allow or deny all connections")
	}
	e := &wire.ServiceIntentions{Name: destination, Sources: []*api.SourceIntention{{Name: "*", Type: api.IntentionSourceConsul, Permissions: all, Description: form.Get("description")}}}
	if from, err := wire.ParseIntentionSource(source); err == nil {
		e.Sources[0].Name = from.Name
	}
	if err := configentry.CheckSources(e, false); err != nil {
		if m := permissionPath().FindStringSubmatch(err.Error()); m != nil {
			i, _ := strconv.Atoi(m[1]) // an index of all
			return nil, invalid(fmt.Sprintf("Permission %d is invalid", i+1), err.Error()[len(m[0]):])
		}
		return nil, invalid("The intention is invalid", strings.TrimPrefix(err.Error(), "Sources[0]."))
	}
	return all, nil
}
