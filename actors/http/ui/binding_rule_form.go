package ui

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// bindingRuleForm is what the form for a binding rule shows.
type bindingRuleForm struct {
	bindingRule
	Types  []string
	Fields loginFields
}

func editBindingRule(r *pageRequest) (any, error) {
	method := new(wire.ACLAuthMethod)
	if err := r.readACL(method, "/v1/acl/auth-method/", r.Part("name")); err != nil {
		return nil, err
	}
	rule := &wire.ACLBindingRule{AuthMethod: method.Name}
	if id := r.Part("id"); id != "" {
		if err := r.readACL(rule, "/v1/acl/binding-rule/", id); err != nil {
			return nil, err
		}
	}
	return bindingRuleForm{
		bindingRule: bindingRule{ACLBindingRule: rule}, Fields: fieldsOf(method),
		Types: []string{wire.ACLBindService, wire.ACLBindNode, wire.ACLBindRole, wire.ACLBindPolicy, wire.ACLBindTemplatedPolicy},
	}, nil
}

// Version returns the hidden field of the forms that change or delete the rule.
func (b bindingRule) Version() string { return bindingRuleFields(b.ACLBindingRule).version() }

func bindingRuleFields(rule *wire.ACLBindingRule) formFields {
	return formFields{
		textField("selector", "Selector", rule.Selector), lineField("type", "Type", rule.BindType),
		lineField("gives", "Name", bindingRule{ACLBindingRule: rule}.Gives()), lineField("description", "Description", rule.Description),
	}
}

func bindingRuleEdit(r *pageRequest) objectEdit[wire.ACLBindingRule] {
	return objectEdit[wire.ACLBindingRule]{what: "binding rule", path: "/v1/acl/binding-rule/", name: r.Part("id"), fields: bindingRuleFields}
}

// saveBindingRule creates or changes a binding rule, after a check of its selector.
func saveBindingRule(r *pageRequest) (string, error) {
	form, e, method := r.http.PostForm, bindingRuleEdit(r), new(wire.ACLAuthMethod)
	if err := r.current(method, "/v1/acl/auth-method/", r.Part("name")); err != nil {
		return "", err
	}
	selector := strings.TrimSpace(lines(form.Get("selector")))
	if err := checkSelector(selector, method); err != nil {
		return "", err
	}
	e.write = func(rule *wire.ACLBindingRule, edits url.Values, cas ...string) error {
		rule.AuthMethod = cmp.Or(rule.AuthMethod, method.Name)
		applyEdit(edits, "description", &rule.Description)
		if edits.Has("selector") {
			rule.Selector = selector
		}
		if edits.Has("type") || edits.Has("gives") {
			rule.BindType, rule.BindName, rule.BindVars = form.Get("type"), strings.TrimSpace(form.Get("gives")), nil
			if template, variable, found := strings.Cut(rule.BindName, " "); found && rule.BindType == wire.ACLBindTemplatedPolicy {
				rule.BindName, rule.BindVars = template, &wire.ACLTemplatedPolicyVariables{Name: strings.TrimSpace(variable)}
			}
		}
		return e.put(r, new(wire.ACLBindingRule), rule, cas)
	}
	if err := e.save(r); err != nil {
		return "", refused(err, "The binding rule was not saved").showSelector(selector)
	}
	r.done("Saved the binding rule")
	return r.Link("acls", "auth-methods", method.Name), nil
}

// removeBindingRule asks before a binding rule is deleted.
func removeBindingRule(r *pageRequest) (any, error) {
	rule := bindingRule{ACLBindingRule: new(wire.ACLBindingRule)}
	if err := r.readACL(rule.ACLBindingRule, "/v1/acl/binding-rule/", r.Part("id")); err != nil {
		return nil, err
	}
	return removal{
		What: "the binding rule for", Name: rule.BindType + " " + rule.Gives(), Back: r.Link("acls", "auth-methods", rule.AuthMethod), Version: rule.Version(),
		Effect: "New logins through " + rule.AuthMethod + " no longer get this binding. Logins that match no other rule are denied. Existing tokens keep their permissions.",
	}, nil
}

func deleteBindingRule(r *pageRequest) (string, error) {
	return bindingRuleEdit(r).remove(r, r.Link("acls", "auth-methods", r.Part("name")))
}
