package endpoint

import (
	"errors"
	"fmt"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/messages/wire"
)

// ACLBindingRuleRead returns a binding rule.
var ACLBindingRuleRead = Read[wire.ACLBindingRuleGetRequest, wire.ACLBindingRuleResponse]{"ACL.BindingRuleRead", AnyDC, aclBindingRuleRead}

func aclBindingRuleRead(env *Env, args *wire.ACLBindingRuleGetRequest, reply *wire.ACLBindingRuleResponse) error {
	if err := env.mayLogins(acl.ACLRead); err != nil {
		return err
	}
	reply.Index = env.View.ACLBindingRuleIndex()
	if reply.BindingRule = env.View.ACLBindingRule(env.Watch, args.BindingRuleID); reply.BindingRule == nil {
		return ErrNotFound
	}
	return nil
}

// ACLBindingRuleList returns the binding rules of an auth method, or all.
var ACLBindingRuleList = Read[wire.ACLBindingRuleListRequest, wire.ACLBindingRuleListResponse]{"ACL.BindingRuleList", AnyDC, aclBindingRuleList}

func aclBindingRuleList(env *Env, args *wire.ACLBindingRuleListRequest, reply *wire.ACLBindingRuleListResponse) error {
	if err := env.mayLogins(acl.ACLRead); err != nil {
		return err
	}
	reply.Index, reply.BindingRules = env.View.ACLBindingRules(env.Watch, args.AuthMethod)
	return nil
}

// ACLBindingRuleSet creates a binding rule, or changes the one with the ID.
var ACLBindingRuleSet = Change[wire.ACLBindingRuleSetRequest, wire.ACLBindingRuleBatchSet, wire.ACLBindingRule]{
	"ACL.BindingRuleSet", AnyDC, wire.ACLBindingRuleSetRequestType, prepareACLBindingRule,
	func(env *Env, result any, reply *wire.ACLBindingRule) error {
		if err, ok := result.(error); ok {
			return fmt.Errorf("Failed to apply binding rule upsert request: %w", err)
		}
		return newest(env.View.ACLBindingRule(nil, reply.ID), reply)
	},
}

func prepareACLBindingRule(env *Env, args *wire.ACLBindingRuleSetRequest, reply *wire.ACLBindingRule) (*wire.ACLBindingRuleBatchSet, error) {
	if err := env.mayLogins(acl.ACLWrite); err != nil {
		return nil, err
	}
	r := args.BindingRule
	if err := identifyBindingRule(env, &r); err != nil {
		return nil, err
	}
	method := env.View.ACLAuthMethod(nil, r.AuthMethod)
	if method == nil {
		return nil, fmt.Errorf("cannot find auth method with name %q", r.AuthMethod)
	}
	config, err := authmethod.Parse(method)
	if err != nil {
		return nil, err
	}
	if err := checkBindingRule(env, &r, config.Blank()); err != nil {
		return nil, err
	}
	reply.ID = r.ID
	return &wire.ACLBindingRuleBatchSet{BindingRules: []*wire.ACLBindingRule{&r}}, nil
}

// identifyBindingRule gives a new rule an ID. A rule keeps its auth method.
func identifyBindingRule(env *Env, r *wire.ACLBindingRule) (err error) {
	if r.ID == "" {
		r.ID, err = env.unusedID(func(id string) bool { return env.View.ACLBindingRule(nil, id) != nil })
		if err == nil && r.AuthMethod == "" {
			err = errors.New("Invalid Binding Rule: no AuthMethod is set")
		}
		return err
	}
	if !isUUID(r.ID) {
		return errors.New("Binding Rule ID invalid UUID")
	}
	existing := env.View.ACLBindingRule(nil, r.ID)
	switch {
	case existing == nil:
		return fmt.Errorf("cannot find binding rule %s", r.ID)
	case r.AuthMethod == "":
		r.AuthMethod = existing.AuthMethod
	case !strings.EqualFold(r.AuthMethod, existing.AuthMethod):
		return errors.New("the AuthMethod field of an Binding Rule is immutable")
	}
	return nil
}

// CheckBindingRule applies a stored rule to a blank identity of its auth method, and returns why logins cannot use it, or nil.
func CheckBindingRule(r *wire.ACLBindingRule, method authmethod.Method) error {
	return checkBindingRule(new(Env), r, method.Blank())
}

// checkBindingRule checks a rule against a blank identity of its auth method.
func checkBindingRule(env *Env, r *wire.ACLBindingRule, blank *authmethod.Identity) error {
	if _, err := selects(env, r.Selector, blank); err != nil {
		return fmt.Errorf("invalid Binding Rule: Selector is invalid: %w", err)
	}
	switch {
	case r.BindType == "":
		return errors.New("Invalid Binding Rule: no BindType is set")
	case r.BindName == "":
		return errors.New("Invalid Binding Rule: no BindName is set")
	case r.BindVars != nil && r.BindType != wire.ACLBindTemplatedPolicy:
		return errors.New("invalid Binding Rule: BindVars cannot be set when bind type is not templated-policy.")
	}
	values := map[string]string{}
	for name := range blank.Variables {
		values[name] = "fake" // fits everywhere
	}
	err := new(bindings).add(r, values, "dc")
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errUnknownBindType):
		return fmt.Errorf("Invalid Binding Rule: invalid BindName or BindVars: %w", err)
	default:
		return fmt.Errorf("Invalid Binding Rule: invalid BindName or BindVars: failed to validate bindType %q: %w", r.BindType, err)
	}
}

// ACLBindingRuleDelete deletes a binding rule.
var ACLBindingRuleDelete = Change[wire.ACLBindingRuleDeleteRequest, wire.ACLBindingRuleBatchDelete, bool]{
	"ACL.BindingRuleDelete", AnyDC, wire.ACLBindingRuleDeleteType, prepareACLBindingRuleDelete, deleted[bool]("binding rule"),
}

func prepareACLBindingRuleDelete(env *Env, args *wire.ACLBindingRuleDeleteRequest, reply *bool) (*wire.ACLBindingRuleBatchDelete, error) {
	if err := env.mayLogins(acl.ACLWrite); err != nil {
		return nil, err
	}
	r := env.View.ACLBindingRule(nil, args.BindingRuleID)
	if r == nil {
		return nil, notFound("binding rule")
	}
	*reply = true
	return &wire.ACLBindingRuleBatchDelete{BindingRuleIDs: []string{r.ID}}, nil
}
