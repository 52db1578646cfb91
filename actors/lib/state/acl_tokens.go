package state

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/messages/identity"
	"github.com/actor-consul/consul/messages/wire"
)

// The errors of writes to tokens. Clients match their texts, which are Consul's.
var (
	ErrTokenHasNoPrivileges  = errors.New("Token has no privileges")
	ErrBootstrapNotAllowed   = wire.NewError("ACL bootstrap no longer allowed")
	ErrBootstrapInvalidIndex = errors.New("Invalid ACL bootstrap reset index")
)

// bootstrapKey is the row of the index table that has the index of the last bootstrap.
const bootstrapKey = "acl-token-bootstrap"

// ACLBootstrap creates the first management token. After a bootstrap there is another one only with
// the index of the last one, which an operator must write into a file on the leader.
func (tx *Tx) ACLBootstrap(req *wire.ACLTokenBootstrap) error {
	if last := tx.ACLBootstrapIndex(); last != 0 && req.ResetIndex == 0 {
		return ErrBootstrapNotAllowed
	} else if last != 0 && req.ResetIndex != last {
		return ErrBootstrapInvalidIndex
	}
	if err := tx.aclTokenSet(&req.Token, &wire.ACLTokenBatchSet{}); err != nil {
		return fmt.Errorf("failed inserting bootstrap token: %w", err)
	}
	tx.raiseIndexes(bootstrapKey)
	return nil
}

// ACLBootstrapIndex returns the index of the last bootstrap, or 0 if there was none.
func (q *Queries) ACLBootstrapIndex() uint64 { return q.maxIndex(bootstrapKey) }

// ACLTokenSet creates or replaces tokens.
func (tx *Tx) ACLTokenSet(req *wire.ACLTokenBatchSet) error {
	for _, t := range req.Tokens {
		if err := tx.aclTokenSet(t, req); err != nil {
			return err
		}
	}
	return nil
}

func (tx *Tx) aclTokenSet(t *wire.ACLToken, opts *wire.ACLTokenBatchSet) error {
	switch {
	case t == nil || t.SecretID == "":
		return errors.New("Missing ACL Token SecretID")
	case t.AccessorID == "":
		return errors.New("Missing ACL Token AccessorID")
	case opts.FromReplication && t.Local:
		return errors.New("Cannot replicate local tokens")
	}
	existing := first[wire.ACLToken](tx.tx, tableACLTokens, byID, t.AccessorID)
	if opts.CAS && !unchangedSince(existing, t.ModifyIndex) {
		return nil
	}
	if err := tx.checkToken(t, opts); err != nil {
		return err
	}
	t.CreateIndex, t.ModifyIndex = tx.idx, tx.idx
	if existing != nil {
		if existing.SecretID != t.SecretID {
			return errors.New("The ACL Token SecretID field is immutable")
		}
		t.CreateIndex = existing.CreateIndex
	}
	if len(t.Hash) == 0 {
		t.SetHash()
	}
	tx.insertToken(t)
	return nil
}

// unchangedSince reports whether a token has the index that a check-and-set expects: 0 if there is
// none.
func unchangedSince(existing *wire.ACLToken, index uint64) bool {
	if existing == nil {
		return index == 0
	}
	return existing.ModifyIndex == index
}

func (tx *Tx) checkToken(t *wire.ACLToken, opts *wire.ACLTokenBatchSet) error {
	policies, err := resolveLinks("token", "policy", t.Policies, tx.policyName, opts.AllowMissingLinks)
	if err != nil {
		return err
	}
	roles, err := resolveLinks("token", "role", t.Roles, tx.roleName, opts.AllowMissingLinks)
	if err != nil {
		return err
	}
	if t.AuthMethod != "" && !opts.FromReplication && tx.ACLAuthMethod(nil, t.AuthMethod) == nil {
		return fmt.Errorf("No such auth method with Name: %s", t.AuthMethod)
	}
	if err := checkIdentities("token", &t.ACLIdentities); err != nil {
		return err
	}
	if opts.ProhibitUnprivileged && policies+roles+len(t.ServiceIdentities)+len(t.NodeIdentities)+len(t.TemplatedPolicies) == 0 {
		return ErrTokenHasNoPrivileges
	}
	return nil
}

// insertToken stores a token. As in Consul, it replaces another token with the same secret.
func (tx *Tx) insertToken(t *wire.ACLToken) {
	tx.tokenChanged()
	if other := first[wire.ACLToken](tx.tx, tableACLTokens, bySecret, secretKey(t.SecretID)); other != nil && !identity.Equal(other.AccessorID, t.AccessorID) {
		remove(tx.tx, tableACLTokens, other)
	}
	insert(tx.tx, tableACLTokens, t)
	tx.raiseIndexesTo(t.ModifyIndex, tableACLTokens)
}

// ACLTokenDelete deletes the tokens with these accessors.
func (tx *Tx) ACLTokenDelete(req *wire.ACLTokenBatchDelete) error {
	for _, accessor := range req.TokenIDs {
		if accessor == wire.ACLTokenAnonymousID {
			return errors.New("Deletion of the builtin anonymous token is not permitted")
		}
		if t := first[wire.ACLToken](tx.tx, tableACLTokens, byID, accessor); t != nil {
			tx.deleteToken(t)
		}
	}
	return nil
}

func (tx *Tx) deleteToken(t *wire.ACLToken) {
	tx.tokenChanged()
	remove(tx.tx, tableACLTokens, t)
	tx.raiseIndexes(tableACLTokens)
}

// ACLTokenBySecret returns the token with this secret, or nil. The token may have expired.
func (q *Queries) ACLTokenBySecret(ws memdb.WatchSet, secret string) *wire.ACLToken {
	return q.aclToken(ws, bySecret, secretKey(secret))
}

// ACLTokenByAccessor returns the token with this accessor, or nil. The token may have expired.
func (q *Queries) ACLTokenByAccessor(ws memdb.WatchSet, accessor string) *wire.ACLToken {
	return q.aclToken(ws, byID, accessor)
}

func (q *Queries) aclToken(ws memdb.WatchSet, index, key string) *wire.ACLToken {
	t := aclRow[wire.ACLToken](q, ws, tableACLTokens, index, key)
	if t == nil {
		return nil
	}
	return q.currentToken(ws, t)
}

// currentToken returns the token with its current links.
func (q *Queries) currentToken(ws memdb.WatchSet, t *wire.ACLToken) *wire.ACLToken {
	policies, roles := currentLinks(ws, t.Policies, q.policyName), currentLinks(ws, t.Roles, q.roleName)
	if sameSlice(policies, t.Policies) && sameSlice(roles, t.Roles) {
		return t
	}
	current := *t
	current.Policies, current.Roles = policies, roles
	return &current
}

// sameSlice reports whether a and b are one slice, not only equal ones.
func sameSlice(a, b []wire.ACLLink) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
}

// ACLTokenFilter selects tokens. At most one of Policy, Role, AuthMethod and Service is set.
type ACLTokenFilter struct {
	Local, Global            bool // equal: tokens of both localities
	Policy, Role, AuthMethod string
	Service                  string // the name in a service identity
}

// ACLTokens returns the tokens that match the filter, sorted by accessor if the filter has only
// localities.
func (q *Queries) ACLTokens(ws memdb.WatchSet, f ACLTokenFilter) (uint64, []*wire.ACLToken) {
	index, args := byID+prefixOf, []string{}
	switch {
	case f.Policy != "":
		index, args = byPolicy, []string{f.Policy}
	case f.Role != "":
		index, args = byRole, []string{f.Role}
	case f.AuthMethod != "":
		index, args = byAuthMethod, []string{f.AuthMethod}
	case f.Service != "":
		index, args = byService, []string{f.Service}
	case f.Local != f.Global:
		index, args = byLocality, []string{locality(f.Local)}
	}
	ch, all := scanWatch[wire.ACLToken](q.tx, tableACLTokens, index, args...)
	watch(ws, ch)
	idx := q.maxIndexWatch(ws, tableACLTokens, tableACLPolicies, tableACLRoles) // the links have their names
	var found []*wire.ACLToken
	for t := range all {
		if f.Local == f.Global || t.Local == f.Local {
			found = append(found, q.currentToken(nil, t))
		}
	}
	return idx, found
}

// ACLTokenIndex returns the index of the last write to the tokens, and to the policies and roles whose
// names they have.
func (q *Queries) ACLTokenIndex() uint64 {
	return q.maxIndex(tableACLTokens, tableACLPolicies, tableACLRoles)
}

// ACLExpired returns the accessors of the tokens of a locality that have expired, at most limit, and
// the time at which the next token expires. The time is zero if no token will.
func (q *Queries) ACLExpired(local bool, now time.Time, limit int) (accessors []string, next time.Time) {
	for t := range scan[wire.ACLToken](q.tx, tableACLTokens, byExpiration+prefixOf, locality(local), "") {
		if !t.Expired(now) || len(accessors) == limit {
			return accessors, *t.ExpirationTime
		}
		accessors = append(accessors, t.AccessorID)
	}
	return accessors, time.Time{}
}
