package state

import (
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// The tables of access control. Their names are Consul's, because the index rows of a snapshot have
// them as keys.
const (
	tableACLTokens       = "acl-tokens"
	tableACLPolicies     = "acl-policies"
	tableACLRoles        = "acl-roles"
	tableACLBindingRules = "acl-binding-rules"
	tableACLAuthMethods  = "acl-auth-methods"
	tableSystemMetadata  = "system-metadata"
)

// The names of their indexes.
const (
	bySecret     = "secret"
	byPolicy     = "policy"
	byRole       = "role"
	byAuthMethod = "auth_method"
	byLocality   = "locality"
	byExpiration = "expiration"
)

func aclTables() []tableSchema {
	return []tableSchema{
		table(tableACLTokens,
			unique(byID, fold(func(r *wire.ACLToken) []string { return []string{r.AccessorID} })),
			unique(bySecret, exact(func(r *wire.ACLToken) []string { return []string{secretKey(r.SecretID)} })),
			nonUnique(byPolicy, foldEach(func(r *wire.ACLToken) []string { return linkedIDs(r.Policies) })),
			nonUnique(byRole, foldEach(func(r *wire.ACLToken) []string { return linkedIDs(r.Roles) })),
			nonUnique(byService, exactEach(identityServices)),
			nonUnique(byAuthMethod, fold(func(r *wire.ACLToken) []string { return optional(r.AuthMethod) })),
			nonUnique(byLocality, exact(func(r *wire.ACLToken) []string { return []string{locality(r.Local)} })),
			nonUnique(byExpiration, exact(expirationKey))),
		table(tableACLPolicies,
			unique(byID, fold(func(r *wire.ACLPolicy) []string { return []string{r.ID} })),
			unique(byName, fold(func(r *wire.ACLPolicy) []string { return []string{r.Name} }))),
		table(tableACLRoles,
			unique(byID, fold(func(r *wire.ACLRole) []string { return []string{r.ID} })),
			unique(byName, fold(func(r *wire.ACLRole) []string { return []string{r.Name} })),
			nonUnique(byPolicy, foldEach(func(r *wire.ACLRole) []string { return linkedIDs(r.Policies) }))),
		table(tableACLBindingRules,
			unique(byID, fold(func(r *wire.ACLBindingRule) []string { return []string{r.ID} })),
			nonUnique(byAuthMethod, fold(func(r *wire.ACLBindingRule) []string { return []string{r.AuthMethod} }))),
		table(tableACLAuthMethods,
			unique(byID, fold(func(r *wire.ACLAuthMethod) []string { return []string{r.Name} }))),
		table(tableSystemMetadata,
			unique(byID, fold(func(r *wire.SystemMetadataEntry) []string { return []string{r.Key} }))),
	}
}

// secretKey returns the key of a secret in the index. A look-up takes longer, the more of the key is
// right. The digest keeps that from telling a client how much of a guessed secret is right.
func secretKey(secret string) string {
	digest := sha256.Sum256([]byte(secret))
	return string(digest[:])
}

func linkedIDs(links []wire.ACLLink) (ids []string) {
	for _, l := range links {
		ids = append(ids, l.ID)
	}
	return ids
}

func identityServices(t *wire.ACLToken) (names []string) {
	for _, s := range t.ServiceIdentities {
		if s != nil {
			names = append(names, s.ServiceName)
		}
	}
	return names
}

func locality(local bool) string {
	if local {
		return "local"
	}
	return "global"
}

// expirationKey sorts the tokens of a locality by the time at which they expire. Tokens that do not
// expire are not in the index.
func expirationKey(t *wire.ACLToken) []string {
	if !t.Expires() {
		return nil
	}
	return []string{locality(t.Local), timeKey(*t.ExpirationTime)}
}

// timeKey returns a text that sorts like a time.
func timeKey(t time.Time) string { return fmt.Sprintf("%012d.%09d", max(t.Unix(), 0), t.Nanosecond()) }
