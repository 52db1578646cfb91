package state

import (
	"errors"
	"fmt"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// ACLRoleSet creates or replaces roles.
func (tx *Tx) ACLRoleSet(req *wire.ACLRoleBatchSet) error {
	for _, r := range req.Roles {
		if err := tx.aclRoleSet(r, req.AllowMissingLinks); err != nil {
			return err
		}
	}
	return nil
}

func (tx *Tx) aclRoleSet(r *wire.ACLRole, allowMissing bool) error {
	switch {
	case r == nil || r.ID == "":
		return errors.New("Missing ACL Role ID")
	case r.Name == "":
		return errors.New("Missing ACL Role Name")
	}
	if other := first[wire.ACLRole](tx.tx, tableACLRoles, byName, r.Name); other != nil && !identity.Equal(other.ID, r.ID) {
		return fmt.Errorf("A role with name %q already exists", r.Name)
	}
	if _, err := resolveLinks("role", "policy", r.Policies, tx.policyName, allowMissing); err != nil {
		return err
	}
	if err := checkIdentities("role", &r.ACLIdentities); err != nil {
		return err
	}
	r.CreateIndex, r.ModifyIndex = tx.idx, tx.idx
	if existing := first[wire.ACLRole](tx.tx, tableACLRoles, byID, r.ID); existing != nil {
		r.CreateIndex = existing.CreateIndex
	}
	tx.insertRole(r)
	return nil
}

func (tx *Tx) insertRole(r *wire.ACLRole) {
	insert(tx.tx, tableACLRoles, r)
	tx.raiseIndexesTo(r.ModifyIndex, tableACLRoles)
}

// ACLRoleDelete deletes the roles with these IDs. Tokens may still link to them.
func (tx *Tx) ACLRoleDelete(req *wire.ACLRoleBatchDelete) error {
	for _, id := range req.RoleIDs {
		if r := first[wire.ACLRole](tx.tx, tableACLRoles, byID, id); r != nil {
			remove(tx.tx, tableACLRoles, r)
			tx.raiseIndexes(tableACLRoles)
		}
	}
	return nil
}

// ACLRole returns the role with this ID, or nil.
func (q *Queries) ACLRole(ws memdb.WatchSet, id string) *wire.ACLRole {
	return q.currentRole(ws, aclRow[wire.ACLRole](q, ws, tableACLRoles, byID, id))
}

// ACLRoleByName returns the role with this name in any case, or nil.
func (q *Queries) ACLRoleByName(ws memdb.WatchSet, name string) *wire.ACLRole {
	return q.currentRole(ws, aclRow[wire.ACLRole](q, ws, tableACLRoles, byName, name))
}

// currentRole returns the role with its current links, or nil for nil.
func (q *Queries) currentRole(ws memdb.WatchSet, r *wire.ACLRole) *wire.ACLRole {
	if r == nil {
		return nil
	}
	policies := currentLinks(ws, r.Policies, q.policyName)
	if sameSlice(policies, r.Policies) {
		return r
	}
	current := *r
	current.Policies = policies
	return &current
}

// ACLRoles returns the roles with these IDs, without those that do not exist.
func (q *Queries) ACLRoles(ws memdb.WatchSet, ids []string) []*wire.ACLRole {
	found := make([]*wire.ACLRole, 0, len(ids))
	for _, id := range ids {
		if r := q.ACLRole(ws, id); r != nil {
			found = append(found, r)
		}
	}
	return found
}

// AllACLRoles returns the roles that link to a policy, or all roles, sorted by name, if policy is empty.
func (q *Queries) AllACLRoles(ws memdb.WatchSet, policy string) (uint64, []*wire.ACLRole) {
	index, args := byName+prefixOf, []string{}
	if policy != "" {
		index, args = byPolicy, []string{policy}
	}
	_, found := aclRows[wire.ACLRole](q, ws, tableACLRoles, index, args...)
	idx := q.maxIndexWatch(ws, tableACLRoles, tableACLPolicies) // the links have their names
	for i, r := range found {
		found[i] = q.currentRole(nil, r)
	}
	return idx, found
}

// ACLRoleIndex returns the index of the last write to the roles, and to the policies whose names
// they have.
func (q *Queries) ACLRoleIndex() uint64 { return q.maxIndex(tableACLRoles, tableACLPolicies) }
