package aclresolver

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
	"unique"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/wire"
)

// Remote lets a client agent resolve tokens at the servers.
type Remote struct {
	// Read asks a server for a token with its policies and roles (ACL.TokenRead). Required.
	Read func(context.Context, *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error)
	// ReadAsAgent is Read with the agent's own token, for idle tokens. It does not count towards limits.rpc_rate, and a server does not
	// log a deleted token as a client's attempt to use it. Required for Recheck.
	ReadAsAgent func(context.Context, *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error)

	// Protected reports whether some of the servers deny by default. Another server that says that access control is
	// off is then not believed. Optional.
	Protected func() bool
	// Blocked returns why this agent cannot call any server, or nil. Optional.
	Blocked func() error
	// Responds reports whether at least half of a datacenter's servers respond to a ping before the context is done. An empty name
	// means the primary datacenter. Optional.
	Responds func(ctx context.Context, datacenter string) bool

	DownPolicy string        // what to do while no server answers: allow, deny, extend-cache or async-cache
	TTL        time.Duration // how long a token is believed while no server answers, before DownPolicy decides
}

const (
	// fresh is how long the answer of a server is used without another question, also the answer that a
	// token does not exist. A token that is deleted works no longer than that at client agents.
	fresh = time.Second
	// patience is how long a request waits for a server if there is an older answer. It counts from the start of the lookup.
	patience = 200 * time.Millisecond
	// idleTokenWait is the longer wait if the cached response is older than the TTL. It counts from the start of the lookup.
	idleTokenWait = time.Second
	// failoverTime is how long a token's lookups must fail before the down policy applies although servers respond to pings. It
	// covers an election, because a follower asks the leader about a token that it does not have.
	failoverTime = 15 * time.Second
	// readTimeout is how long a request waits if there is no answer to fall back on.
	readTimeout = 5 * time.Second
	// disabledFor is how long a client agent believes servers which say that access control is off.
	disabledFor = 30 * time.Second
)

// remoteToken is what the servers have said about a token.
type remoteToken struct {
	mu      sync.Mutex
	rights  acl.Rights // nil: nothing, or that the token does not exist
	missing error      // why the token cannot be resolved
	at      time.Time  // of the last answer
	asked   time.Time  // when a request last started a question
	expires *time.Time // the token's ExpirationTime in the last answer; nil: never
	added   int64      // remoteTokens.added when a server last confirmed the token for a request
	reading *lookup    // the lookup in flight, or nil
	pending time.Time  // when the current series of unanswered lookups began; zero after an answer

	confirmed time.Time   // when a server last returned the token, for a request or a recheck
	doubted   bool        // the last recheck failed although the servers resolved other tokens, so the down policy does not extend it
	options   acl.Options // with which rights were compiled

	rules []unique.Handle[named] // set while the grant in rights lacks its Rights; tokens share equal texts
}

// remote returns the rights of a token at a client agent.
func (r *Resolver) remote(secret string) acl.Rights {
	if until := r.disabledUntil.Load(); until != nil && time.Now().Before(*until) && !r.protected() {
		return acl.Everything
	}
	t := r.cachedToken(secret)
	pending := r.cfg.Inherited.Load().ACLPending
	err := r.refresh(secret, t)
	if pending && err == nil && t.due(0) { // a server has responded, so the agent is about to learn the default policy
		r.cfg.Inherited.Await(func(s defaults.Settings) bool { return s.ACLPending })
		err = r.refresh(secret, t)
	}
	if err != nil {
		return &acl.Unresolved{Err: err}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return r.remoteRights(t)
}

func (r *Resolver) protected() bool { return r.cfg.Remote.Protected != nil && r.cfg.Remote.Protected() }

// cachedToken returns a token's entry, and creates it if needed. Any client can send any number of invented secrets, of any length, so
// tokens that no server has confirmed are in a separate cache, which keeps only their digests.
func (r *Resolver) cachedToken(secret string) *remoteToken {
	if t, ok := r.remoteTokens.get(secret); ok {
		return t
	}
	digest := sha256.Sum256([]byte(secret))
	t, ok := r.newTokens.get(digest)
	if !ok {
		t = new(remoteToken)
		r.newTokens.put(digest, t)
	}
	return t
}

// remoteRights returns the rights that follow from the last answer. The caller holds the lock of t.
func (r *Resolver) remoteRights(t *remoteToken) acl.Rights {
	if grant, ok := t.rights.(*acl.Grant); ok && grant.Rights == nil {
		r.compileToken(t, grant)
	}
	age := wallclock.Since(t.at)
	switch {
	case t.missing != nil:
		return &acl.Unresolved{Err: t.missing}
	case t.expires != nil && t.expires.Before(time.Now()):
		return &acl.Unresolved{Err: wire.ErrACLNotFound}
	case t.rights != nil && age < max(fresh, r.cfg.Remote.TTL):
		return t.rights
	}
	switch r.cfg.Remote.DownPolicy {
	case "allow":
		return acl.Everything
	case "deny":
		return r.down(false)
	default:
		if t.rights != nil && !t.doubted {
			return t.rights
		}
		return r.down(r.options().DefaultAllow)
	}
}

// down returns the rights of all tokens while no server can be asked about them. A denial is an error for every request, because
// a filtered list would look like an empty catalog.
func (r *Resolver) down(allow bool) acl.Rights {
	cause := errors.New("no server responds")
	if r.cfg.Remote.Blocked != nil {
		cause = cmp.Or(r.cfg.Remote.Blocked(), cause)
	}
	if r.cfg.Inherited.Load().ACLPending { // `consul join` is denied like any other request
		cause = fmt.Errorf("%w. This agent denies requests until it has learned the servers' default policy; give it retry_join, or set acl.default_policy", cause)
	}
	err := unchecked(cause.Error())
	if allow {
		return &acl.Grant{Rights: r.compileAll(nil, r.options()).Rights(), Accessor: endpoint.DownAccessor, Unchecked: err}
	}
	return &acl.Unresolved{Err: err}
}

func unchecked(cause string) error {
	return fmt.Errorf("%w: %w cannot be checked, because %s", wire.ErrPermissionDenied, endpoint.ErrTokenUnchecked, cause)
}

// readRemote asks the servers about a token, and stores their answer in t.
func (r *Resolver) readRemote(secret string, t *remoteToken) (answered bool) {
	defer metric.ACLResolve.Since(time.Now())
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	reply, err := r.cfg.Remote.Read(ctx, wire.TokenLookup(secret, r.cfg.Datacenter))
	t.mu.Lock()
	defer t.mu.Unlock()
	t.reading = nil
	return r.store(secret, t, reply, err)
}

// store records the result of a lookup. The caller holds the lock of t.
func (r *Resolver) store(secret string, t *remoteToken, reply *wire.ACLTokenResponse, err error) (answered bool) {
	var expires *time.Time
	switch {
	case err == nil && reply.Token != nil && reply.Token.Local && reply.SourceDatacenter != r.cfg.Datacenter:
		t.rights, t.at = nil, time.Now()
		t.missing = fmt.Errorf("%w: This is a local token in datacenter %q", wire.ErrPermissionDenied, reply.SourceDatacenter)
	case err == nil && reply.Token != nil:
		r.confirm(secret, t, reply)
		t.at = time.Now()
		r.tokenSource.Store(new(reply.SourceDatacenter))
		if reply.Token.Expires() {
			expires = reply.Token.ExpirationTime
		}
		r.remoteTokens.put(secret, t)
		t.added = r.remoteTokens.added.Load()
	case r.options().DefaultAllow && notYet(secret, err):
		r.confirm(wire.ACLTokenAnonymousSecret, t, &wire.ACLTokenResponse{Token: anonymousToken})
		t.at = time.Now()
	case err == nil || errors.Is(err, wire.ErrACLNotFound):
		t.rights, t.missing, t.at = nil, wire.ErrACLNotFound, time.Now()
	case errors.Is(err, wire.ErrACLDisabled) && !r.protected():
		until := time.Now().Add(disabledFor)
		r.disabledUntil.Store(&until)
		t.rights, t.missing, t.at, t.options = acl.Everything, nil, time.Now(), r.options()
	default: // no server answers: the last answer stays, also that the token does not exist
		return false
	}
	t.expires, t.pending = expires, time.Time{}
	return true
}

// notYet reports whether the servers do not know a token because their cluster has none yet. It is like
// countsAsAnonymous for a server's response.
func notYet(secret string, err error) bool {
	return errors.Is(err, wire.ErrACLNotFound) && (secret == wire.ACLTokenAnonymousSecret || errors.Is(err, wire.ErrNotBootstrapped))
}

// identitiesOf returns the identities of an expanded token and of its roles.
func identitiesOf(reply *wire.ACLTokenResponse) []*wire.ACLIdentities {
	identities := []*wire.ACLIdentities{&reply.Token.ACLIdentities}
	for _, role := range reply.ExpandedRoles {
		identities = append(identities, &role.ACLIdentities)
	}
	return identities
}

// confirm stores a token that a server has returned. A forwarded request needs only the accessor ID, so the rules are not compiled
// before the first local decision. The caller holds the lock of t.
func (r *Resolver) confirm(secret string, t *remoteToken, reply *wire.ACLTokenResponse) {
	was, _ := t.rights.(*acl.Grant)
	grant := &acl.Grant{Accessor: reply.Token.AccessorID, Local: reply.Token.Local, Anonymous: secret == wire.ACLTokenAnonymousSecret}
	t.rights, t.rules, t.missing, t.options, t.confirmed, t.doubted = grant, nil, nil, r.options(), time.Now(), false
	for _, rules := range r.rulesInEffect(reply.ExpandedPolicies, identitiesOf(reply)) {
		t.rules = append(t.rules, unique.Make(rules))
	}
	if was != nil && was.Rights != nil { // unchanged rules must keep their authorizer
		r.compileToken(t, grant)
		r.succeed(grant, was)
	}
}

// compileToken completes the grant of t. The caller holds the lock of t.
func (r *Resolver) compileToken(t *remoteToken, grant *acl.Grant) {
	rules := make([]named, len(t.rules))
	for i, handle := range t.rules {
		rules[i] = handle.Value()
	}
	slices.SortFunc(rules, func(a, b named) int { return cmp.Compare(a.name, b.name) }) // a server's order must not change the acl.Class
	grant.Rights, t.rules = r.rightsOf(r.compileAll(rules, t.options), grant.Accessor), nil
}
