package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/messages/wire"
)

// aclSection handles acl/. A role names its policies, because IDs differ between clusters.
type aclSection struct {
	policies sides[*wire.ACLPolicy]
	roles    sides[*wire.ACLRole]
}

type (
	policyObject = object[*wire.ACLPolicy]
	roleObject   = object[*wire.ACLRole]
)

func newPolicy(p *wire.ACLPolicy) *policyObject {
	o := &policyObject{value: p, path: policiesDir + p.Name, index: p.ModifyIndex}
	o.content = document(wire.ACLPolicy{Name: p.Name, Description: p.Description, Rules: p.Rules, Datacenters: p.Datacenters})
	if p.ID == enroll.DNSPolicy.ID {
		o.kept = "it belongs to the secure cluster"
	}
	return o
}

// showPolicy shows the rules as text, so that they are compared line by line.
func showPolicy(o *policyObject) (text string) {
	if p := o.value; p.Description != "" {
		text += fmt.Sprintf("(description %q)\n", p.Description)
	}
	if p := o.value; len(p.Datacenters) > 0 {
		text += fmt.Sprintf("(datacenters %q)\n", p.Datacenters)
	}
	return text + o.value.Rules
}

// isDefault reports whether every cluster that needs a policy creates it like this.
func isDefault(p *wire.ACLPolicy) bool {
	return state.ACLBuiltinPolicy(p.ID) != nil || p.ID == enroll.DNSPolicy.ID && p.Rules == enroll.DNSPolicy.Rules
}

func newRole(r *wire.ACLRole) *roleObject {
	declared := &wire.ACLRole{ID: r.ID, Name: r.Name, Description: r.Description}
	for _, link := range r.Policies {
		declared.Policies = append(declared.Policies, wire.ACLLink{Name: link.Name})
	}
	declared.Policies = slices.Compact(sortedByText(declared.Policies))
	declared.ServiceIdentities, declared.NodeIdentities = sortedByText(r.ServiceIdentities), sortedByText(r.NodeIdentities)
	declared.TemplatedPolicies = sortedByText(r.TemplatedPolicies)
	for _, t := range declared.TemplatedPolicies {
		if t != nil && t.TemplateName != "" {
			t.TemplateID = ""
		}
	}
	shown := *declared
	shown.ID = ""
	return &roleObject{value: declared, path: rolesDir + r.Name, content: document(shown), index: r.ModifyIndex}
}

// sortedByText sorts a list whose order has no meaning.
func sortedByText[T any](list []T) []T {
	return slices.SortedFunc(slices.Values(list), func(a, b T) int { return strings.Compare(document(a), document(b)) })
}

func (s *aclSection) dir() string   { return aclDir }
func (s *aclSection) isEmpty() bool { return s.policies.isEmpty() && s.roles.isEmpty() }
func (s *aclSection) records() []wire.MessageType {
	return []wire.MessageType{wire.ACLPolicySetRequestType, wire.ACLRoleSetRequestType}
}

func (s *aclSection) load(f *file, sc *scope) error {
	if name, ok := nameIn(policiesDir, f.path, ".hcl"); ok {
		rules, err := f.read()
		if err == nil {
			rules, err = textfile.Decode(rules)
		}
		if err == nil && !utf8.Valid(rules) {
			err = errors.New("the rules are not valid UTF-8; save the file as UTF-8")
		}
		if err != nil {
			return err
		}
		return s.policies.source.offer(newPolicy(&wire.ACLPolicy{Name: name, Rules: string(textfile.UnixLines(rules))}), f, sc)
	}
	if name, ok := nameIn(policiesDir, f.path, ".json"); ok {
		p := &wire.ACLPolicy{Name: name}
		if err := decode(f, p); err != nil {
			return err
		}
		return s.policies.source.offer(newPolicy(p), f, sc)
	}
	if name, ok := nameIn(rolesDir, f.path, ".json"); ok {
		r := &wire.ACLRole{Name: path.Base(name)}
		if err := decode(f, r); err != nil {
			return err
		}
		return s.roles.source.offer(newRole(r), f, sc)
	}
	return errors.New("unknown file; acl/ holds policies/NAME.hcl, policies/NAME.json and roles/NAME.json")
}

func (s *aclSection) restore(f *file, view *state.View, sc *scope) (err error) {
	_, policies := view.AllACLPolicies(nil)
	for _, p := range policies {
		if !isDefault(p) {
			err = cmp.Or(err, s.policies.source.offer(newPolicy(p), f, sc))
		}
	}
	_, roles := view.AllACLRoles(nil, "")
	for _, r := range roles {
		err = cmp.Or(err, s.roles.source.offer(newRole(r), f, sc))
	}
	return f.fail(err)
}

func (s *aclSection) read(ctx context.Context, c *cluster, sc *scope) error {
	if c.token == nil && sc.exports {
		return nil
	} else if c.token == nil {
		return errors.New("the source has policies or roles, but ACLs are disabled; enable them, or select other paths with -only")
	}
	if err := c.require(ctx, acl.ACLRead); err != nil {
		return err
	}
	var policies []*wire.ACLPolicy
	var roles []*wire.ACLRole
	if _, err := c.Raw().Query("/v1/acl/policies", &policies, c.query(ctx, c.primary)); err != nil {
		return err
	}
	if _, err := c.Raw().Query("/v1/acl/roles", &roles, c.query(ctx, c.primary)); err != nil {
		return err
	}
	err := each(ctx, c.progress, "Reading policies", policies, func(ctx context.Context, _ int, p *wire.ACLPolicy) error {
		_, err := c.Raw().Query(policyAPI+"/"+p.ID, p, c.query(ctx, c.primary)) // the list has no rules
		return err
	})
	for _, p := range policies {
		s.policies.cluster.put(newPolicy(p))
	}
	for _, r := range roles {
		s.roles.cluster.put(newRole(r))
	}
	return err
}

func (s *aclSection) plan(ctx context.Context, p *plan) error {
	env, known := leaderEnv(state.NewStore().View()), len(p.problems)
	s.policies.prepare(p, func(next, was *policyObject) error { return preparePolicy(env, next, was, p.prune) })
	manages := func(o *policyObject) bool {
		return !s.policies.isEmpty() && p.has(o.path) && !isDefault(o.value)
	}
	policies := s.policies.compare(p, manages, showPolicy)
	for _, o := range s.roles.source.sorted() { // also unchanged ones, whose policies may be deleted
		p.problems.add(o.fail(s.prepareRole(env, o, func(o *policyObject) bool { return p.prune && manages(o) && o.kept == "" })))
	}
	roles := s.roles.compareKind(p)
	if len(p.problems) > known {
		return nil
	}
	return s.order(ctx, p, policies, roles)
}

// preparePolicy validates a policy. Without -prune, a file of rules leaves the policy's other fields as they are.
func preparePolicy(env *endpoint.Env, next, was *policyObject, prune bool) error {
	p := next.value
	if was != nil {
		p.Name = was.value.Name // Consul cannot change only the case
		if !prune && strings.HasSuffix(next.file.path, ".hcl") {
			p.Description, p.Datacenters = was.value.Description, was.value.Datacenters
		}
		next.content = newPolicy(p).content
	}
	switch {
	case was != nil && state.ACLBuiltinPolicy(was.value.ID) != nil && was.content != next.content:
		return errors.New("a built-in policy cannot be changed; remove the file")
	case was != nil && was.content == next.content:
		return nil
	}
	_, err := endpoint.ACLPolicySet.Prepare(env, &wire.ACLPolicySetRequest{Policy: wire.ACLPolicy{Name: p.Name, Rules: p.Rules}}, new(wire.ACLPolicy))
	return err
}

// prepareRole validates a role, and normalizes it as the servers would. isDeleted reports whether a policy that the source lacks is pruned.
func (s *aclSection) prepareRole(env *endpoint.Env, o *roleObject, isDeleted func(*policyObject) bool) error {
	role := *o.value
	for i, link := range role.Policies {
		declared, stored := s.policies.source.get(policiesDir+link.Name), s.policies.cluster.get(policiesDir+link.Name)
		switch {
		case link.Name == "":
			return errors.New("each of the Policies needs a Name, because IDs differ between clusters")
		case declared == nil && stored == nil:
			return fmt.Errorf("no policy is named %q; add it to %s", link.Name, policiesDir)
		case declared == nil && isDeleted(stored):
			return fmt.Errorf("-prune would delete the policy %q; add it to %s, or remove it from the role", link.Name, policiesDir)
		}
		role.Policies[i].Name = cmp.Or(declared, stored).value.Name
	}
	was := s.roles.cluster.get(o.path)
	if was != nil {
		role.Name = was.value.Name
	}
	if was == nil || was.content != o.content {
		alone := &wire.ACLRoleSetRequest{Role: wire.ACLRole{Name: role.Name, ACLIdentities: role.ACLIdentities}}
		prepared, err := endpoint.ACLRoleSet.Prepare(env, alone, new(wire.ACLRole))
		if err != nil {
			return err
		}
		role.ACLIdentities = prepared.Roles[0].ACLIdentities
	}
	normal := newRole(&role)
	o.value, o.content = normal.value, normal.content
	return nil
}

func (s *aclSection) export(e *export, sc *scope) {
	for _, o := range s.policies.cluster.sorted() {
		p := o.value
		onlyRules := p.Description == "" && len(p.Datacenters) == 0 && !strings.ContainsAny(p.Rules, "\r\uFEFF")
		switch {
		case isDefault(p) || !sc.selects(o.path):
		case onlyRules && isPortable(p.Name+".hcl"):
			e.files[o.path+".hcl"] = p.Rules
			e.objects++
		default:
			e.addJSON(policiesDir, p.Name, o.content)
		}
	}
	for _, o := range s.roles.cluster.sorted() {
		if sc.selects(o.path) {
			e.addJSON(rolesDir, o.value.Name, o.content)
		}
	}
}
