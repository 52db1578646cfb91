package ui

import (
	"errors"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// bindingRule is a binding rule with the page of what it gives.
type bindingRule struct {
	*wire.ACLBindingRule
	Link string // empty: it has no page, or depends on the login
}

// Gives returns the name of what a login gets. That of a templated policy has its variable: builtin/service web.
func (b bindingRule) Gives() string {
	if b.BindVars != nil && b.BindVars.Name != "" {
		return b.BindName + " " + b.BindVars.Name
	}
	return b.BindName
}

// bindingRules returns the binding rules of an auth method.
func (r *pageRequest) bindingRules(method string) (all []bindingRule, err error) {
	var rules []*wire.ACLBindingRule
	if err := r.read(&rules, "/v1/acl/binding-rules", "", "authmethod", method); err != nil {
		return nil, err
	}
	for _, rule := range rules {
		row := bindingRule{ACLBindingRule: rule}
		var object struct{ ID string }
		switch rule.BindType {
		case wire.ACLBindPolicy:
			if r.read(&object, "/v1/acl/policy/name/", rule.BindName) == nil {
				row.Link = r.Link("acls", "policies", object.ID)
			}
		case wire.ACLBindRole:
			if r.read(&object, "/v1/acl/role/name/", rule.BindName) == nil {
				row.Link = r.Link("acls", "roles", object.ID)
			}
		case wire.ACLBindService:
			row.Link = r.Link("services", rule.BindName, "instances")
		}
		all = append(all, row)
	}
	return all, nil
}

var (
	// loginVariable matches a part of a bind name that a login fills in.
	loginVariable = lazyregexp.New(`\$\{.*?}`)
	// errNoLogins is the API's error in a datacenter that cannot have binding rules.
	errNoLogins = wire.NewError("Token replication is required")
)

// rename applies the edit of a role's or a policy's name. Binding rules refer to the name, so if one can yield the old name, the user
// must confirm the new one.
func (r *pageRequest) rename(bind string, name *string, edits url.Values) error {
	old, form := *name, r.http.PostForm
	if applyEdit(edits, "name", name); old == "" || strings.EqualFold(old, *name) || *name != "" && form.Get("anyway") == *name {
		return nil
	}
	var rules []*wire.ACLBindingRule
	if err := r.current(&rules, "/v1/acl/binding-rules", ""); err != nil && !errors.Is(err, errNoLogins) {
		return err
	}
	var affected []string
	for _, rule := range rules {
		pattern := loginVariable().ReplaceAllString(strings.ToLower(rule.BindName), "*")
		if matches, _ := path.Match(pattern, strings.ToLower(old)); matches && rule.BindType == bind { // an invalid name binds nothing
			affected = append(affected, "auth method "+rule.AuthMethod+": "+bind+" "+rule.BindName)
		}
	}
	if len(affected) == 0 {
		return nil
	}
	form.Set("anyway", *name)
	return &Problem{
		Status: http.StatusConflict, Title: "Binding rules refer to the name " + old, Text: "Nothing was saved. After the rename, new logins no longer get this " + bind + " by that name.",
		Remedy: "Save again to rename it anyway, and then update these binding rules:", Code: strings.Join(affected, "\n"),
	}
}
