package replication

import (
	"bytes"
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/request/aclresolver"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// maxBatch is the size of a log entry with several objects, in bytes. Consul's is the same.
const maxBatch = 256 << 10

// aclSet holds a datacenter's ACL objects by ID.
type aclSet struct {
	policies map[string]*wire.ACLPolicy
	roles    map[string]*wire.ACLRole
	tokens   map[string]*wire.ACLToken // nil in a target: tokens are not replicated
}

func policyID(p *wire.ACLPolicy) string { return p.ID }
func roleID(r *wire.ACLRole) string     { return r.ID }
func tokenID(t *wire.ACLToken) string   { return t.AccessorID }

func byID[T any](all []*T, id func(*T) string) map[string]*T {
	index := make(map[string]*T, len(all))
	for _, o := range all {
		index[id(o)] = o
	}
	return index
}

// The hashes of ACL objects do not suffice for a comparison. They omit a token's secret and expiration, join strings without separators,
// and stay the same when a linked object is deleted or comes back with a restore.

func samePolicy(local *wire.ACLPolicy, listed *wire.ACLPolicyStub) bool {
	return local != nil && bytes.Equal(local.Hash, listed.Hash) && local.Name == listed.Name && local.Description == listed.Description &&
		slices.Equal(local.Datacenters, listed.Datacenters)
}

// sameRole reports whether a local role equals a listed one, once the policies are those of the set.
func (s aclSet) sameRole(local, listed *wire.ACLRole) bool {
	return local != nil && bytes.Equal(local.Hash, listed.Hash) && local.Name == listed.Name && local.Description == listed.Description &&
		sameLinks(local.Policies, listed.Policies, s.policies) && sameIdentities(&local.ACLIdentities, &listed.ACLIdentities)
}

// sameToken is sameRole for tokens. Older versions of Consul list no secrets.
func (s aclSet) sameToken(local, listed *wire.ACLToken) bool {
	return local != nil && !local.Local && bytes.Equal(local.Hash, listed.Hash) && local.Description == listed.Description &&
		(listed.SecretID == "" || listed.SecretID == local.SecretID) && local.AuthMethod == listed.AuthMethod &&
		local.CreateTime.Equal(listed.CreateTime) && // it may have been deleted and created again
		local.Expires() == listed.Expires() && (!local.Expires() || local.ExpirationTime.Equal(*listed.ExpirationTime)) &&
		sameLinks(local.Policies, listed.Policies, s.policies) && sameLinks(local.Roles, listed.Roles, s.roles) &&
		sameIdentities(&local.ACLIdentities, &listed.ACLIdentities)
}

func sameLinks[T any](a, b []wire.ACLLink, existing map[string]*T) bool {
	return slices.Equal(aclresolver.Linked(a, existing), aclresolver.Linked(b, existing))
}

func sameIdentities(a, b *wire.ACLIdentities) bool {
	return sameElements(a.ServiceIdentities, b.ServiceIdentities) && sameElements(a.NodeIdentities, b.NodeIdentities) &&
		sameElements(a.TemplatedPolicies, b.TemplatedPolicies)
}

func sameElements[T any](a, b []T) bool { return len(a)+len(b) == 0 || reflect.DeepEqual(a, b) }

// aclPlan holds the writes that turn the local ACL objects into the target. They are made in the order of the fields, so that a token never
// links to an object that has not arrived yet.
type aclPlan struct {
	deleteTokens   []string
	suspendTokens  []*wire.ACLToken // see state_acl_suspend.go
	policies       [][]*wire.ACLPolicy
	roles          [][]*wire.ACLRole
	updateTokens   []*wire.ACLToken
	deleteRoles    []string
	deletePolicies []string
	addTokens      []*wire.ACLToken // new and suspended tokens

	losses map[subject]*losses
}

// planACLs compares by pointer: the target holds the local object wherever the two are equal.
func planACLs(local, target aclSet, rules *ruleChecker) *aclPlan {
	p := &aclPlan{losses: map[subject]*losses{policies: {}, roles: {}, tokens: {}}}
	var policySteps []map[string]*wire.ACLPolicy
	var roleSteps []map[string]*wire.ACLRole
	p.policies, policySteps, p.deletePolicies = policyNames.plan(local.policies, target.policies, p.losses[policies])
	p.roles, roleSteps, p.deleteRoles = roleNames.plan(local.roles, target.roles, p.losses[roles])
	if target.tokens == nil {
		return p
	}
	way := transition{from: local, to: target}
	now := local
	for _, step := range policySteps {
		now.policies = step
		way.beforeTokens = append(way.beforeTokens, now)
	}
	for _, step := range roleSteps {
		now.roles = step
		way.beforeTokens = append(way.beforeTokens, now)
	}
	way.afterTokens = []aclSet{now, {policies: now.policies, roles: target.roles}}
	p.planTokens(way, rules)
	return p
}

func (p *aclPlan) planTokens(way transition, rules *ruleChecker) {
	local, target := way.from.tokens, way.to.tokens
	secrets := make(map[string]bool, len(target))
	for _, t := range target {
		secrets[strings.ToLower(t.SecretID)] = true
	}
	for _, id := range builtinLast(local) {
		t, next := local[id], target[id]
		gone := next == nil && (!t.Local || secrets[strings.ToLower(t.SecretID)]) && !isBuiltin(id)
		if gone || next != nil && (next.SecretID != t.SecretID || t.Local) { // the state does not let a secret change
			p.deleteTokens = append(p.deleteTokens, id)
		}
		if gone || next != nil && next != t {
			p.losses[tokens].add(id, gone)
		}
	}
	for _, id := range builtinLast(target) {
		switch t, next := local[id], target[id]; {
		case t == nil || t.SecretID != next.SecretID || t.Local:
			p.addTokens = append(p.addTokens, next)
		case rules.widens(way, t, next):
			p.suspendTokens, p.addTokens = append(p.suspendTokens, suspended(t)), append(p.addTokens, next)
		case t != next:
			p.updateTokens = append(p.updateTokens, next)
		}
	}
	if len(p.suspendTokens) > 0 { // an interrupted plan may have left the policy, and this one deletes it last
		p.deletePolicies = slices.DeleteFunc(p.deletePolicies, func(id string) bool { return id == suspendedPolicyID })
	}
}

func isBuiltin(id string) bool { return strings.HasPrefix(id, acl.ReservedIDs) }

// builtinLast returns the sorted IDs, with those of built-in objects last. A server that has the built-in objects concludes that
// everything was replicated once.
func builtinLast[T any](objects map[string]*T) []string {
	ids := slices.Sorted(maps.Keys(objects))
	builtin := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !isBuiltin(id) })
	return append(slices.DeleteFunc(ids, isBuiltin), builtin...)
}

// named describes policies or roles, whose names are unique.
type named[T any] struct {
	name   func(*T) string
	size   func(*T) int // an estimate, in bytes
	rename func(o T, name string) *T
}

// objectSize is the estimated size of an object's fixed fields, and of each of its links.
const objectSize = 256

var policyNames = named[wire.ACLPolicy]{
	name: func(p *wire.ACLPolicy) string { return p.Name },
	size: func(p *wire.ACLPolicy) int { return objectSize + len(p.Description) + len(p.Rules) },
	rename: func(p wire.ACLPolicy, name string) *wire.ACLPolicy {
		p.Name = name
		p.SetHash()
		return &p
	},
}

var roleNames = named[wire.ACLRole]{
	name: func(r *wire.ACLRole) string { return r.Name },
	size: func(r *wire.ACLRole) int {
		return len(r.Description) + objectSize*(1+len(r.Policies)+len(r.ServiceIdentities)+len(r.NodeIdentities)+len(r.TemplatedPolicies))
	},
	rename: func(r wire.ACLRole, name string) *wire.ACLRole {
		r.Name = name
		r.SetHash()
		return &r
	},
}

// plan returns the batches to write, the objects after each batch, and the IDs to delete afterwards. If an object needs a name that
// is still in use, the current holder is renamed in the same batch. Deleting the holder would briefly lift its deny rules.
func (n named[T]) plan(local, target map[string]*T, lost *losses) (batches [][]*T, steps []map[string]*T, remove []string) {
	now, holders := maps.Clone(local), map[string]string{} // IDs by name
	for _, id := range builtinLast(local) {
		holders[strings.ToLower(n.name(local[id]))] = id
		gone := target[id] == nil && !isBuiltin(id)
		if gone {
			remove = append(remove, id)
		}
		if gone || target[id] != nil && target[id] != local[id] {
			lost.add(n.name(local[id]), gone)
		}
	}
	var batch []*T
	size := 0
	put := func(id string, o *T) {
		if was := now[id]; was != nil {
			delete(holders, strings.ToLower(n.name(was)))
		}
		now[id], holders[strings.ToLower(n.name(o))] = o, id
		batch, size = append(batch, o), size+n.size(o)
	}
	flush := func() { batches, steps, batch, size = append(batches, batch), append(steps, maps.Clone(now)), nil, 0 }
	for _, id := range slices.DeleteFunc(builtinLast(target), func(id string) bool { return target[id] == local[id] }) {
		if size > 0 && size+n.size(target[id]) > maxBatch {
			flush()
		}
		if holder := cmp.Or(holders[strings.ToLower(n.name(target[id]))], id); holder != id {
			put(holder, n.rename(*now[holder], "replaced-"+holder))
		}
		put(id, target[id])
	}
	if len(batch) > 0 {
		flush()
	}
	return batches, steps, remove
}
