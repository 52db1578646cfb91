package endpoint

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// An update replaces an ACL object, and the objects have no history. So an update is rejected if it omits a field that determines
// access and has a value. Merging is not an option: the Go client revokes a token's last policy by omitting the list.

// CheckOmitted returns an error if a write would erase one of the fields in its wire.Precondition.Omitted.
func CheckOmitted(env *Env, args wire.Request) error {
	update, ok := args.(wire.Conditional)
	if !ok || len(*update.OmittedFields()) == 0 || env.mayACL(acl.ACLWrite) != nil { // the write itself reports a denial
		return nil
	}
	switch omitted := *update.OmittedFields(); args := args.(type) {
	case *wire.ACLTokenSetRequest:
		if t := env.View.ACLTokenByAccessor(nil, args.ACLToken.AccessorID); t != nil && !t.Expired(env.Now) {
			return CheckErased("token", t, omitted)
		}
	case *wire.ACLRoleSetRequest:
		return CheckErased("role", env.View.ACLRole(nil, args.Role.ID), omitted)
	case *wire.ACLPolicySetRequest:
		return CheckErased("policy", env.View.ACLPolicy(nil, args.Policy.ID), omitted)
	case *wire.ACLAuthMethodSetRequest:
		return CheckErased("auth method", env.View.ACLAuthMethod(nil, args.AuthMethod.Name), omitted)
	case *wire.ACLBindingRuleSetRequest:
		return CheckErased("binding rule", env.View.ACLBindingRule(nil, args.BindingRule.ID), omitted)
	}
	return nil
}

// CheckErased returns an error if a stored object has a value for one of the omitted fields. stored may be nil.
func CheckErased[T any](kind string, stored *T, omitted []string) error {
	if stored == nil {
		return nil // the write creates the object, or fails with Consul's error
	}
	erased := slices.DeleteFunc(slices.Clone(omitted), func(name string) bool {
		value := reflect.ValueOf(stored).Elem().FieldByName(name)
		return !value.IsValid() || value.IsZero() || value.Kind() == reflect.Slice && value.Len() == 0
	})
	if len(erased) == 0 {
		return nil
	}
	return fmt.Errorf("%w: The update would erase the %s's %s, because it replaces the whole %[2]s. "+
		"Send each of these fields with its current value to keep it, or as null to erase it", wire.ErrInvalidRequest, kind, strings.Join(erased, ", "))
}
