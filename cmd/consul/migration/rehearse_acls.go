package migration

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/authmethod"
	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// A restore stores ACL objects without interpreting them, so the rehearsal runs the code that a request would. Its errors can quote
// secrets, and are not reported.

// tryPolicies adds the policies whose rules cannot be parsed.
func (r *rehearsal) tryPolicies(ctx context.Context) {
	for _, listed := range readRestored[[]struct{ ID, Name string }](ctx, r, "/v1/acl/policies") {
		policy := readRestored[struct{ Rules string }](ctx, r, "/v1/acl/policy/"+listed.ID)
		if acl.ParseStored(policy.Rules).Unreadable != nil {
			r.addUnusable("ACL policy "+listed.Name, "its rules cannot be parsed")
		}
	}
}

// tryLogins adds the auth methods and binding rules that a login cannot use. It contacts no identity provider.
func (r *rehearsal) tryLogins(ctx context.Context) {
	rules := readRestored[[]wire.ACLBindingRule](ctx, r, "/v1/acl/binding-rules")
	for _, listed := range readRestored[[]struct{ Name, Type string }](ctx, r, "/v1/acl/auth-methods") {
		if !slices.Contains(authmethod.Types, listed.Type) {
			continue // findBroken reports it
		}
		stored := readRestored[struct{ Config map[string]any }](ctx, r, "/v1/acl/auth-method/"+listed.Name)
		method, err := authmethod.Parse(&wire.ACLAuthMethod{Name: listed.Name, Type: listed.Type, Config: stored.Config})
		if err != nil {
			r.addUnusable("auth method "+listed.Name, "its configuration is not supported, so logins fail")
			continue
		}
		for _, rule := range rules {
			if identity.Equal(rule.AuthMethod, listed.Name) && endpoint.CheckBindingRule(&rule, method) != nil {
				r.addUnusable("binding rule for "+rule.BindName+" of the auth method "+listed.Name,
					"its selector, bind type or bind name cannot be evaluated, so logins fail or lack its permissions")
			}
		}
	}
}

func (r *rehearsal) addUnusable(subject, effect string) {
	const advice = "change or delete it; to see the error, create it on a test agent that runs this binary"
	r.Broken = append(r.Broken, Finding{Blocks, withoutIDs(subject), effect, advice})
}

// readRestored decodes a response of the restored state. It reports a failure as unchecked.
func readRestored[T any](ctx context.Context, r *rehearsal, path string) (value T) {
	_, body, err := r.restored.send(ctx, request{path: path})
	if err == nil {
		err = json.Unmarshal(body, &value) // an error response is not JSON
	}
	if err != nil {
		r.Unchecked = append(r.Unchecked, withoutIDs(path)+": cannot be read from the restored state")
	}
	return value
}
