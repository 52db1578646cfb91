package ui

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// authMethodForm is what the form for an auth method shows.
type authMethodForm struct {
	*wire.ACLAuthMethod
	New      bool
	Settings string // as JSON
	Types    []string
}

func editAuthMethod(r *pageRequest) (any, error) {
	form := authMethodForm{ACLAuthMethod: new(wire.ACLAuthMethod), New: r.Part("name") == "", Types: []string{"jwt", "oidc", "kubernetes", "aws-iam"}}
	if !form.New {
		if err := r.readACL(form.ACLAuthMethod, "/v1/acl/auth-method/", r.Part("name")); err != nil {
			return nil, err
		}
	}
	var err error
	form.Settings, err = settings(form.ACLAuthMethod)
	return form, err
}

// Version returns the form's hidden field.
func (f authMethodForm) Version() string { return authMethodFields(f.ACLAuthMethod).version() }

func authMethodFields(m *wire.ACLAuthMethod) formFields {
	config, _ := settings(m) // it was decoded from JSON
	return formFields{
		lineField("description", "Description", m.Description), lineField("locality", "Token locality", cmp.Or(m.TokenLocality, "local")),
		lineField("ttl", "Tokens expire after", span(m.MaxTokenTTL)), textField("config", "Configuration", config),
	}
}

func authMethodEdit(r *pageRequest) objectEdit[wire.ACLAuthMethod] {
	return objectEdit[wire.ACLAuthMethod]{what: "auth method", path: "/v1/acl/auth-method/", name: r.Part("name"), fields: authMethodFields}
}

// saveAuthMethod creates or changes an auth method. The name and the type of an existing one stay.
func saveAuthMethod(r *pageRequest) (string, error) {
	form, e := r.http.PostForm, authMethodEdit(r)
	config, err := typedConfig(form.Get("config"))
	if err != nil {
		return "", err
	}
	ttl, err := typedDuration(form.Get("ttl"))
	if err != nil {
		return "", err
	}
	if e.name == "" {
		e.name, e.taken = strings.TrimSpace(form.Get("name")), func(m *wire.ACLAuthMethod) error {
			return &Problem{
				Status: http.StatusConflict, Title: "An auth method already exists with the name " + m.Name, Text: "Nothing was saved.",
				Remedy: "Choose another name, or edit the existing one.", Next: &menuEntry{Name: "Show it", Link: r.Link("acls", "auth-methods", m.Name)},
			}
		}
	}
	if e.name == "" {
		return "", &Problem{Status: http.StatusBadRequest, Title: "The auth method has no name", Text: "Nothing was saved."}
	}
	e.write = func(m *wire.ACLAuthMethod, edits url.Values, cas ...string) error {
		m.Name, m.Type, m.MaxTokenTTL = cmp.Or(m.Name, e.name), cmp.Or(m.Type, form.Get("type")), ttl
		applyEdit(edits, "description", &m.Description)
		applyEdit(edits, "locality", &m.TokenLocality)
		if edits.Has("config") {
			m.Config = config
		}
		return r.write(http.MethodPut, nil, m, "/v1/acl/auth-method", "", cas...)
	}
	if err := e.save(r); err != nil {
		return "", refused(err, "The auth method was not saved").showKey(lines(form.Get("config")))
	}
	r.done("Saved the auth method " + e.name)
	return r.Link("acls", "auth-methods", e.name), nil
}

// typedConfig returns the configuration of an auth method. It is an object of JSON.
func typedConfig(text string) (config map[string]any, err error) {
	text = lines(text)
	if p := checkJSON(text); p != nil {
		return nil, p
	}
	if err := json.Unmarshal([]byte(text), &config); err != nil || config == nil {
		return nil, &Problem{
			Status: http.StatusBadRequest, Title: "The configuration is not an object", Text: "Nothing was saved.", Remedy: "Enclose its fields in braces:", Code: `{ "JWKSURL": "https://issuer.example/keys" }`,
		}
	}
	return config, nil
}

// typedDuration returns the duration of a field. It is 0 if the field is empty.
func typedDuration(text string) (time.Duration, error) {
	if text = strings.TrimSpace(text); text == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(strings.ReplaceAll(text, " ", ""))
	if err != nil {
		return 0, &Problem{Status: http.StatusBadRequest, Title: text + " is not a duration", Text: "Nothing was saved.", Remedy: "Write a number with the unit s, m or h, such as 30m, or 168h for 7 days."}
	}
	return d, nil
}

// removeAuthMethod asks before an auth method is deleted.
func removeAuthMethod(r *pageRequest) (any, error) {
	m, users := new(wire.ACLAuthMethod), new(users)
	if err := r.readACL(m, "/v1/acl/auth-method/", r.Part("name")); err != nil {
		return nil, err
	}
	if err := r.read(&users.Tokens, "/v1/acl/tokens", "", "authmethod", m.Name); err != nil {
		return nil, err
	}
	var err error
	users.Rules, err = r.bindingRules(m.Name)
	return removal{
		What: "the auth method", Name: m.Name, Users: users, Back: r.Link("acls", "auth-methods", m.Name), Version: authMethodFields(m).version(),
		Effect: "Its binding rules and the tokens it issued are also deleted. Clients that use these tokens lose access immediately.",
	}, err
}

func deleteAuthMethod(r *pageRequest) (string, error) {
	e := authMethodEdit(r)
	e.what += " " + e.name
	return e.remove(r, r.Link("acls", "auth-methods"))
}
