package ui

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// tokenView is a token with all that gives it rights.
type tokenView struct {
	tokenRow
	wire.ACLExpandedToken
	Secret string // empty: the user has not asked for it
	Hidden bool   // the user may not see the secret
	Own    bool   // the user has logged in with it
}

// BuiltIn reports that the token is that of requests without a token.
func (v tokenView) BuiltIn() bool { return v.AccessorID == wire.ACLTokenAnonymousID }

// token shows a token. The one with which the user has logged in also has the address acls/tokens/self, for which no
// right is needed; the API then leaves out the rules.
func token(r *pageRequest) (any, error) {
	var body []byte
	if err := r.readACL(&body, "/v1/acl/token/", r.Part("id"), "expanded", ""); err != nil {
		return nil, err
	}
	t := new(wire.ACLToken)
	view := tokenView{tokenRow: tokenRow{t}}
	if err := json.Unmarshal(body, t); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(body, &view.ACLExpandedToken); err != nil {
		return nil, err
	}
	view.Hidden, view.Own = t.SecretID == wire.ACLHiddenSecret, t.SecretID == r.secret
	if r.Param("secret") != "" && !view.Hidden {
		view.Secret = t.SecretID
	}
	return view, nil
}

// policyTitle returns what people call a policy of a token. Those of services and nodes are not stored, and have long
// names.
func policyTitle(p *wire.ACLPolicy) string {
	_, template, synthetic := strings.Cut(p.Description, "generated from templated policy: ")
	if !synthetic || !strings.HasPrefix(p.Name, "synthetic-policy-") {
		return p.Name
	}
	return "from the template " + template
}

// tokenForm is what the form for a token shows.
type tokenForm struct {
	*wire.ACLToken
	Rights *rightsForm
}

// New reports that the form creates a token.
func (f tokenForm) New() bool { return f.AccessorID == "" }

// Version returns the form's hidden field.
func (f tokenForm) Version() string { return tokenRow{f.ACLToken}.Version() }

func editToken(r *pageRequest) (any, error) {
	form := tokenForm{ACLToken: new(wire.ACLToken)}
	if id := r.Part("id"); id != "" {
		if err := r.readACL(&form.ACLToken, "/v1/acl/token/", id); err != nil {
			return nil, err
		}
	}
	var err error
	form.Rights, err = r.rightsForm(form.Policies, form.Roles, &form.ACLIdentities, true)
	return form, err
}

func tokenFields(t *wire.ACLToken) formFields {
	return append(formFields{lineField("description", "Description", t.Description), linkField("role", "Roles", t.Roles)},
		rightsFields(t.Policies, &t.ACLIdentities)...)
}

// Version returns the hidden field of the forms that change, clone or delete the token.
func (t tokenRow) Version() string { return tokenFields(t.ACLToken).version() }

func tokenEdit(r *pageRequest) objectEdit[wire.ACLToken] {
	return objectEdit[wire.ACLToken]{what: "token", path: "/v1/acl/token/", name: r.Part("id"), fields: tokenFields}
}

// saveToken creates or changes a token. What a token keeps for good is not in the form of an existing one.
func saveToken(r *pageRequest) (string, error) {
	form, e, saved := r.http.PostForm, tokenEdit(r), new(wire.ACLToken)
	ttl, err := typedDuration(form.Get("ttl"))
	if err != nil {
		return "", err
	}
	var granted []wire.ACLLink
	e.write = func(t *wire.ACLToken, edits url.Values, cas ...string) error {
		if err := r.editRights(edits, &t.Policies, &t.ACLIdentities); err != nil {
			return err
		}
		applyEdit(edits, "description", &t.Description)
		editLinks(edits, "role", &t.Roles)
		t.SecretID, t.Policies = "", append(t.Policies, granted...)
		if e.name == "" {
			t.Local, t.ExpirationTTL = form.Get("local") != "", ttl
		}
		return e.put(r, saved, t, cas)
	}
	if err := r.withGrants(form.Get("description"), &granted, e); err != nil {
		return "", refused(err, "The token was not saved")
	}
	if e.name != "" {
		r.done("Saved the token " + tokenName(saved))
		return r.Link("acls", "tokens", saved.AccessorID), nil
	}
	return r.created(saved), nil
}

// created returns the page of a new token, which shows its secret.
func (r *pageRequest) created(t *wire.ACLToken) string {
	r.done("Created the token. Copy its SecretID: clients send it with their requests.")
	return r.Link("acls", "tokens", t.AccessorID) + "?secret=show"
}

// cloneToken creates a token with the rights that the user saw, and another secret.
func cloneToken(r *pageRequest) (string, error) {
	e, clone := tokenEdit(r), new(wire.ACLToken)
	e.confirms, e.write = true, func(_ *wire.ACLToken, edits url.Values, _ ...string) error {
		body := map[string]string{"Description": strings.TrimSpace(edits.Get("description"))} // empty: the original's
		return r.write(http.MethodPut, clone, body, e.path, e.name+"/clone")
	}
	if err := e.save(r); err != nil {
		return "", refused(err, "The token was not cloned")
	}
	return r.created(clone), nil
}

func removeToken(r *pageRequest) (any, error) {
	t := new(wire.ACLToken)
	if err := r.readACL(t, "/v1/acl/token/", r.Part("id")); err != nil {
		return nil, err
	}
	return removal{
		What: "the token", Name: tokenName(t), Back: r.Link("acls", "tokens", t.AccessorID), Version: tokenRow{t}.Version(),
		Effect: "Clients that use it lose access immediately. A deleted token cannot be restored.",
	}, nil
}

func deleteToken(r *pageRequest) (string, error) {
	return tokenEdit(r).remove(r, r.Link("acls", "tokens"))
}
