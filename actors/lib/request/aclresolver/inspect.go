package aclresolver

import (
	"errors"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// Inspection is what the servers know about one of the agent's own tokens. The zero value describes a token that does not exist.
type Inspection struct {
	// Here and AtServers differ only in the default policy.
	Here, AtServers  *acl.Authorizer
	Created, Expires time.Time // Expires is zero if the token never expires
	OnlyNodeIdentity bool      // it has only the rules of this node's identity
}

// Exists reports whether the token is valid in this datacenter.
func (i Inspection) Exists() bool { return i.Here != nil }

// Inspect interprets the result of an expanded ACL.TokenRead. It returns an error if that says nothing about the token. Unlike Rights,
// it applies neither a cache nor the down policy.
func (r *Resolver) Inspect(secret string, reply *wire.ACLTokenResponse, err error) (Inspection, error) {
	opts := r.options()
	opts.DefaultAllow = opts.DefaultAllow || !r.enabled()
	switch {
	case notYet(secret, err) && (opts.DefaultAllow || secret == wire.ACLTokenAnonymousSecret),
		err != nil && !errors.Is(err, wire.ErrACLNotFound):
		return Inspection{}, err
	case err != nil, reply.Token == nil, reply.Token.Local && reply.SourceDatacenter != r.cfg.Datacenter:
		return Inspection{}, nil
	}
	rules := r.rulesInEffect(reply.ExpandedPolicies, identitiesOf(reply))
	i := Inspection{Here: r.compileAll(rules, opts), Created: reply.Token.CreateTime}
	i.OnlyNodeIdentity = len(rules) > 0 && !slices.ContainsFunc(rules, func(n named) bool { return n.rules != acl.NodeIdentityRules(r.cfg.NodeName) })
	if reply.SourceDatacenter == r.cfg.Datacenter { // the primary datacenter may have a different default policy
		opts.DefaultAllow = reply.AgentACLDefaultPolicy != "deny"
	}
	i.AtServers = r.compileAll(rules, opts)
	if reply.Token.ExpirationTime != nil {
		i.Expires = *reply.Token.ExpirationTime
	}
	return i, nil
}
