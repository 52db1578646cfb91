// Package aclresolver finds out what the caller of a request may do.
//
//	every request ──Rights(caller)──▶ resolve ──on servers──▶ the published state
//	                                          ──on client agents──▶ the servers, with a cache
//	                                          ──on servers of other datacenters──▶ the primary one
//
// A token has the rules of its policies, of those of its roles, and of its identities. Servers
// resolve it with their own state, so a change of a policy or a token holds with the next
// request. The rights of a token are found once and then used until one of its objects changes
// (acl.Grant).
//
// Requests that parts of this agent make for themselves (acl.Agent) may do everything here. At
// other agents they have the token that AgentSecret returns.
//
// The package is no actor. It runs on the goroutines of the requesters.
package aclresolver

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Config is what a Resolver needs.
type Config struct {
	// Enabled turns access control on. While it is off, every known caller may do everything.
	Enabled bool

	Datacenter string                                    // required
	NodeName   string                                    // required
	Options    acl.Options                               // the settings that decide together with the rules
	Tokens     *messages.Published[messages.AgentTokens] // required: the agent's own tokens
	View       func() *state.View                        // required on servers: the newest state

	// Inherited replaces Enabled and Options.DefaultAllow on a client agent that takes them from its servers. Optional.
	Inherited *defaults.Current

	// Tolerant gives clients whose token does not exist the rights of the anonymous token. It is for a server that
	// checks no tokens itself.
	Tolerant bool

	// Trial hears what the default policy "deny" would refuse. nil: there is no trial.
	Trial *Trial

	// Server is false for a client agent, whose state has no tokens.
	Server bool
	// Remote asks other servers about the tokens that are not in the state: on client agents about
	// all, on the servers of a datacenter that is not the primary one about the global tokens.
	Remote *Remote
	// Copied reports whether the state has copies of the global tokens, so that Remote is not needed.
	// nil: it has none.
	Copied func() bool
}

// Resolver finds the rights of callers. Any number of goroutines may use it.
type Resolver struct {
	cfg    Config
	grants cache[string, *entry]                        // by the secret of the token
	rules  cache[ruleSet, weak.Pointer[acl.Authorizer]] // kept alive by grants and queries
	adding sync.Mutex                                   // held while adding to rules

	// These are for tokens that other servers know.
	remoteTokens  cache[string, *remoteToken]            // by the secret of the token
	newTokens     cache[[sha256.Size]byte, *remoteToken] // those that no server has known yet, by the digest of the secret
	tokenSource   atomic.Pointer[string]                 // the datacenter that last resolved a token
	disabledUntil atomic.Pointer[time.Time]              // until when access control is off at the servers
	lookups       atomic.Int32                           // that Accessor has started, and that are in flight
}

// AgentSecret returns the secret that the agent's own requests carry to other agents.
func (r *Resolver) AgentSecret() string {
	if r.cfg.Server {
		// A server without access control may have it, too, from a leader with access control.
		if secret := r.cfg.View().SystemMetadata(nil, wire.SystemMetadataServerToken); secret != "" || r.cfg.Enabled {
			return secret
		}
	}
	return r.cfg.Tokens.Load().Secret(messages.TokenForAgent, messages.TokenForRequests)
}

// New returns a Resolver.
func New(cfg Config) *Resolver {
	r := &Resolver{cfg: cfg}
	r.grants.obsolete, r.remoteTokens.obsolete = r.deleted, r.superseded
	r.rules.obsolete = func(_ ruleSet, a weak.Pointer[acl.Authorizer]) bool { return a.Value() == nil }
	r.newTokens.obsolete = func(_ [sha256.Size]byte, t *remoteToken) bool { return t.settled() }
	return r
}

func (r *Resolver) enabled() bool { return r.cfg.Enabled || r.cfg.Inherited.Load().ACLs }

func (r *Resolver) options() acl.Options {
	options := r.cfg.Options
	if r.cfg.Inherited != nil {
		options.DefaultAllow = !r.cfg.Inherited.Load().DenyRequests
	}
	return options
}

// ruleSet identifies rules by their digest, together with what holds where there is none.
type ruleSet struct {
	digest [sha256.Size]byte
	opts   acl.Options
}

// entry is the grant of a token, with the time at which the token expires.
type entry struct {
	grant   *acl.Grant
	expires time.Time // zero: never
}

// current reports whether the token still has the grant.
func (e *entry) current() bool {
	if !e.expires.IsZero() && e.expires.Before(time.Now()) {
		return false
	}
	for _, ch := range e.grant.Changed {
		select {
		case <-ch:
			return false
		default:
		}
	}
	return true
}

// errRootACL is returned for the secrets that had a meaning of their own in old versions of
// Consul.
var errRootACL = errors.New("Cannot resolve root ACL")

// sameSecret reports whether a client has a secret of this agent; "" is none. The time that it takes does
// not depend on how much of the secret is right.
func sameSecret(client, own string) bool {
	return own != "" && subtle.ConstantTimeCompare([]byte(client), []byte(own)) == 1
}

// Rights returns what a caller may do now.
func (r *Resolver) Rights(c acl.Caller) acl.Rights { return r.rights(c, r.remote) }

// rights calls remote for a token that only other servers can resolve.
func (r *Resolver) rights(c acl.Caller, remote func(secret string) acl.Rights) acl.Rights {
	secret, isToken := c.Secret()
	if !isToken || !r.enabled() {
		return acl.Unrestricted(c)
	}
	switch secret {
	case "":
		secret = wire.ACLTokenAnonymousSecret
	case "allow", "deny", "manage":
		return &acl.Unresolved{Err: errRootACL}
	}
	if tokens := r.cfg.Tokens.Load(); sameSecret(secret, tokens.Secret(messages.TokenForRecovery)) {
		return r.recovery()
	}
	if !r.cfg.Server {
		return remote(secret)
	}
	was, known := r.grants.get(secret)
	if known && was.current() {
		return was.grant
	}
	e, err := r.resolve(secret, time.Now())
	if err != nil && r.cfg.Remote != nil && (r.cfg.Copied == nil || !r.cfg.Copied()) {
		return remote(secret)
	}
	if err != nil && secret != wire.ACLTokenAnonymousSecret && r.countsAsAnonymous(err) {
		return r.rights(acl.Token(""), remote)
	}
	if err != nil {
		return &acl.Unresolved{Err: err}
	}
	if known {
		r.succeed(e.grant, was.grant)
	}
	r.grants.put(secret, e)
	return e.grant
}

// succeed notes in a grant since when the token has it instead of the one before.
func (r *Resolver) succeed(is, was *acl.Grant) {
	is.Since = was.Since
	if is.Rights != was.Rights && r.cfg.Server {
		is.Since = max(was.Since, r.cfg.View().LastIndex())
	}
}
