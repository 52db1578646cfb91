package state

import (
	"errors"
	"fmt"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// ACLPolicySet creates or replaces policies.
func (tx *Tx) ACLPolicySet(req *wire.ACLPolicyBatchSet) error {
	for _, p := range req.Policies {
		if err := tx.aclPolicySet(p); err != nil {
			return err
		}
	}
	return nil
}

func (tx *Tx) aclPolicySet(p *wire.ACLPolicy) error {
	switch {
	case p == nil || p.ID == "":
		return errors.New("Missing ACL Policy ID")
	case p.Name == "":
		return errors.New("Missing ACL Policy Name")
	}
	existing := first[wire.ACLPolicy](tx.tx, tableACLPolicies, byID, p.ID)
	if builtin := ACLBuiltinPolicy(p.ID); builtin != nil && existing != nil {
		if !hasBuiltinRules(builtin, p.Rules) {
			return fmt.Errorf("Changing the Rules for the builtin %s policy is not permitted", builtin.Name)
		}
		if len(p.Datacenters) > 0 {
			return fmt.Errorf("Changing the Datacenters of the builtin %s policy is not permitted", builtin.Name)
		}
	}
	if other := first[wire.ACLPolicy](tx.tx, tableACLPolicies, byName, p.Name); other != nil && !identity.Equal(other.ID, p.ID) {
		return fmt.Errorf("A policy with name %q already exists", p.Name)
	}
	p.CreateIndex, p.ModifyIndex = tx.idx, tx.idx
	if existing != nil {
		p.CreateIndex = existing.CreateIndex
	}
	tx.insertPolicy(p)
	return nil
}

func (tx *Tx) insertPolicy(p *wire.ACLPolicy) {
	insert(tx.tx, tableACLPolicies, p)
	tx.raiseIndexesTo(p.ModifyIndex, tableACLPolicies)
}

// ACLPolicyDelete deletes the policies with these IDs. Tokens and roles may still link to them.
func (tx *Tx) ACLPolicyDelete(req *wire.ACLPolicyBatchDelete) error {
	for _, id := range req.PolicyIDs {
		if builtin := ACLBuiltinPolicy(id); builtin != nil {
			return fmt.Errorf("Deletion of the builtin %s policy is not permitted", builtin.Name)
		}
		if p := first[wire.ACLPolicy](tx.tx, tableACLPolicies, byID, id); p != nil {
			remove(tx.tx, tableACLPolicies, p)
			tx.raiseIndexes(tableACLPolicies)
		}
	}
	return nil
}

// ACLPolicy returns the policy with this ID, or nil.
func (q *Queries) ACLPolicy(ws memdb.WatchSet, id string) *wire.ACLPolicy {
	return aclRow[wire.ACLPolicy](q, ws, tableACLPolicies, byID, id)
}

// ACLPolicyByName returns the policy with this name in any case, or nil.
func (q *Queries) ACLPolicyByName(ws memdb.WatchSet, name string) *wire.ACLPolicy {
	return aclRow[wire.ACLPolicy](q, ws, tableACLPolicies, byName, name)
}

// ACLPolicies returns the policies with these IDs, without those that do not exist.
func (q *Queries) ACLPolicies(ws memdb.WatchSet, ids []string) []*wire.ACLPolicy {
	found := make([]*wire.ACLPolicy, 0, len(ids))
	for _, id := range ids {
		if p := q.ACLPolicy(ws, id); p != nil {
			found = append(found, p)
		}
	}
	return found
}

// AllACLPolicies returns all policies, sorted by name.
func (q *Queries) AllACLPolicies(ws memdb.WatchSet) (uint64, []*wire.ACLPolicy) {
	return aclRows[wire.ACLPolicy](q, ws, tableACLPolicies, byName+prefixOf)
}

// ACLPolicyIndex returns the index of the last write to the policies.
func (q *Queries) ACLPolicyIndex() uint64 { return q.maxIndex(tableACLPolicies) }

// aclRows returns the rows that match args, and the index of their table.
func aclRows[R any](q *Queries, ws memdb.WatchSet, table, index string, args ...string) (uint64, []*R) {
	ch, all := scanWatch[R](q.tx, table, index, args...)
	watch(ws, ch)
	var found []*R
	for row := range all {
		found = append(found, row)
	}
	return q.maxIndex(table), found
}
