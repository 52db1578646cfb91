package endpoint

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/wire"
)

// bindings are what the binding rules of an auth method give to the token of a login. Roles and
// policies are named here; some may not exist.
type bindings struct {
	wire.ACLIdentities
	roles, policies []string
}

// bind applies all rules that select an identity. A rule whose name contains a value that the identity lacks gives
// nothing.
func bind(env *Env, rules []*wire.ACLBindingRule, id *authmethod.Identity) (*bindings, error) {
	b := new(bindings)
	for _, r := range rules {
		if ok, err := selects(env, r.Selector, id); err != nil || !ok {
			continue // Consul may have accepted a selector that is invalid here
		}
		if err := b.add(r, id.Variables, env.Datacenter); err != nil && !errors.Is(err, errUnknownVariable) {
			return nil, err
		}
	}
	return b, nil
}

// selects reports whether a selector matches an identity. The empty one does.
//
// The issuer has vouched for no value that the identity lacks. A comparison with one gives no rights, whatever its
// operator is: neither value.x == "" nor value.x != "a" nor not value.x == "a" match. "x" not in value does, unless x is unreadable.
func selects(env *Env, selector string, id *authmethod.Identity) (bool, error) {
	return selectsAssuming(env, selector, id, false)
}

// selectsAssuming evaluates a selector with an assumed result for comparisons of unreadable claims. Negations are resolved first, so
// false reports whether the selector certainly matches, and true whether it might.
func selectsAssuming(env *Env, selector string, id *authmethod.Identity, assumed bool) (bool, error) {
	if selector == "" {
		return true, nil
	}
	fields := reflect.ValueOf(id.Fields)
	test, err := (&compiler{effort: env.filtering(), known: true, unreadable: id.Unreadable, assumed: assumed}).compile(selector, fields.Type())
	return err == nil && test(fields), err
}

var (
	errUnknownBindType = errors.New("invalid Binding Rule: unknown BindType")
	errUnknownVariable = errors.New("unknown variable accessed")
)

// add applies one rule.
func (b *bindings) add(r *wire.ACLBindingRule, variables map[string]string, datacenter string) error {
	name, err := fillIn(r.BindName, variables)
	if err != nil {
		return err
	}
	var invalid error
	switch r.BindType {
	case wire.ACLBindService:
		b.ServiceIdentities = append(b.ServiceIdentities, &wire.ACLServiceIdentity{ServiceName: name})
		invalid = acl.CheckServiceIdentity(name, "token")
	case wire.ACLBindNode:
		b.NodeIdentities = append(b.NodeIdentities, &wire.ACLNodeIdentity{NodeName: name, Datacenter: datacenter})
		invalid = acl.CheckNodeIdentity(name, datacenter, "token")
	case wire.ACLBindRole:
		b.roles = append(b.roles, name)
		invalid = acl.CheckRoleName(name)
	case wire.ACLBindPolicy:
		b.policies = append(b.policies, name)
		if name != acl.GlobalReadOnly.Name {
			invalid = acl.CheckPolicyName(name)
		}
	case wire.ACLBindTemplatedPolicy:
		return b.addTemplate(r, name, variables)
	default:
		return fmt.Errorf("%w %q", errUnknownBindType, r.BindType)
	}
	if invalid != nil {
		return fmt.Errorf("invalid bind name: %q", name)
	}
	return nil
}

func (b *bindings) addTemplate(r *wire.ACLBindingRule, name string, variables map[string]string) error {
	template, ok := acl.TemplateByName(name)
	if !ok {
		return fmt.Errorf("Bind name for templated-policy bind type does not match existing template name: %s", name)
	}
	policy := &wire.ACLTemplatedPolicy{TemplateID: template.ID, TemplateName: template.Name}
	if r.BindVars != nil {
		value, err := fillIn(r.BindVars.Name, variables)
		if err != nil {
			return err
		}
		policy.TemplateVariables = &wire.ACLTemplatedPolicyVariables{Name: value}
	}
	if err := template.Validate(templateVariables(policy)); err != nil {
		return fmt.Errorf("templated policy failed validation: %w", err)
	}
	b.TemplatedPolicies = append(b.TemplatedPolicies, policy)
	return nil
}

// variable is an expression in a name; $${ stands for a literal ${.
var variable = lazyregexp.New(`\$?\$\{([^}]*)(\}?)`)

// fillIn replaces the variables in a name by their values in lower case, as most names need them.
func fillIn(text string, variables map[string]string) (string, error) {
	var failed error
	filled := variable().ReplaceAllStringFunc(text, func(found string) string {
		if rest, escaped := strings.CutPrefix(found, "$${"); escaped {
			return "${" + rest
		}
		parts := variable().FindStringSubmatch(found)
		name := strings.TrimSpace(parts[1])
		value, ok := variables[name]
		switch {
		case failed != nil:
		case parts[2] == "":
			failed = errors.New("error interpreting template: an expression that begins with ${ has no closing }")
		case !ok:
			failed = fmt.Errorf("error interpreting template: %s: %w: %s", position(text, strings.Index(text, found)+strings.Index(found, name)), errUnknownVariable, name)
		}
		return strings.ToLower(value)
	})
	return filled, failed
}

// position returns the line and the column of an index in a text, both from 1.
func position(text string, at int) string {
	before := text[:at]
	line := strings.LastIndexByte(before, '\n') + 1
	return fmt.Sprintf("%d:%d", strings.Count(before, "\n")+1, utf8.RuneCountInString(before[line:])+1)
}
