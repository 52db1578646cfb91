package supervisor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/agent/local"
	"github.com/actor-consul/consul/actors/agent/tokens"
	"github.com/actor-consul/consul/actors/catalog"
	"github.com/actor-consul/consul/actors/catalog/replica"
	"github.com/actor-consul/consul/actors/gossip"
	"github.com/actor-consul/consul/actors/lib/request/aclresolver"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/actors/server/leader"
	"github.com/actor-consul/consul/actors/server/replication"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func (b *builder) agentTokens() actor.Producer {
	a := b.cfg.ACL
	return tokens.New(tokens.Config{
		Logger: b.logger(tokens.Name), Configured: b.cfg.Settings.Tokens, Persist: a.PersistTokens, DataDir: b.cfg.DataDir, Tokens: &b.tokens,
		Checks: b.tokenChecks(), Credentials: &b.credentials, Local: b.address(toLocal, tokens.Name), Recheck: b.resolver.Recheck,
	})
}

// tokenChecks returns nil if Config.Rights replaces the resolver, because stored tokens then decide nothing.
func (b *builder) tokenChecks() *tokens.Checks {
	if b.cfg.Rights != nil {
		return nil
	}
	return &tokens.Checks{
		Needs: tokens.Needs{
			Node: b.cfg.Node.Name, Server: b.cfg.Server, Secondary: !b.primary(), DNS: len(b.cfg.DNS.Addrs) > 0, ACLs: b.mayHaveACLs(),
			Managed: b.cfg.Secure != nil,
		},
		Conditions: b.reporter(tokens.Name), ServersHaveACLs: b.serversHaveACLs, Interval: b.tokenInterval, Inspect: b.inspectToken,
	}
}

// serversHaveACLs reports whether a server in the LAN pool has ACLs enabled.
func (b *builder) serversHaveACLs() bool {
	pool := b.lan.Load()
	return pool != nil && slices.ContainsFunc(pool.Members, func(m messages.Member) bool {
		s, ok := m.Server()
		return ok && !pool.Foreign(s) && m.Tags["acls"] == "1" && m.Status != messages.MemberLeft
	})
}

// Client agents check their credentials every minCredentialInterval, unless that would exceed credentialChecksPerSecond in total.
const (
	minCredentialInterval     = 5 * time.Second
	credentialChecksPerSecond = 32
)

func (b *builder) credentialInterval() time.Duration {
	if pool := b.lan.Load(); pool != nil && !b.cfg.Server {
		return max(minCredentialInterval, time.Duration(len(pool.Members))*time.Second/credentialChecksPerSecond)
	}
	return minCredentialInterval
}

// tokenInterval is the time between two checks of the agent's tokens, which only report conditions.
func (b *builder) tokenInterval() time.Duration {
	return max(2*minCredentialInterval, b.credentialInterval())
}

func (b *builder) inspectToken(ctx context.Context, secret string, stale bool) (aclresolver.Inspection, error) {
	if b.cfg.Inherited.ACLs && !b.defaults.Load().ACLs {
		return aclresolver.Inspection{}, wire.ErrACLDisabled
	}
	secret = cmp.Or(secret, wire.ACLTokenAnonymousSecret)
	reply := new(wire.ACLTokenResponse)
	err := dispatch.Read(ctx, b.invoker.As(acl.Token(secret)), endpoint.ACLTokenRead, &wire.ACLTokenGetRequest{
		TokenID: secret, TokenIDType: wire.ACLTokenBySecret, Expanded: true, Datacenter: b.cfg.Node.Datacenter,
		QueryOptions: wire.QueryOptions{Token: secret, AllowStale: stale},
	}, reply)
	return b.resolver.Inspect(secret, reply, err)
}

func (b *builder) newResolver() *aclresolver.Resolver {
	a := b.cfg.ACL
	cfg := aclresolver.Config{
		Enabled:    a.Enabled,
		Datacenter: b.cfg.Node.Datacenter,
		NodeName:   b.cfg.Node.Name,
		Options:    acl.Options{DefaultAllow: a.DefaultAllow(), KeyList: a.KeyListPolicy},
		Tokens:     &b.tokens,
		View:       b.fsm.ACLView,
		Server:     b.cfg.Server,
		Inherited:  b.inheritedDefaults(),
	}
	if a.Trial {
		cfg.Trial = aclresolver.NewTrial(b.cfg.Logger.Named("acl"))
	}
	if !b.cfg.Server || !b.primary() {
		cfg.Remote = b.remoteTokens()
		cfg.Copied = func() bool { return b.aclCopies().Tokens }
	}
	return aclresolver.New(cfg)
}

// remoteTokens resolves tokens at other servers: for a client agent at those of its datacenter, for a
// server at those of the primary datacenter.
func (b *builder) remoteTokens() *aclresolver.Remote {
	return &aclresolver.Remote{
		Read: func(ctx context.Context, args *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
			reply := new(wire.ACLTokenResponse)
			return reply, dispatch.Read(ctx, b.invoker.As(acl.Token(args.TokenID)), endpoint.ACLTokenRead, args, reply)
		},
		ReadAsAgent: func(ctx context.Context, args *wire.ACLTokenGetRequest) (*wire.ACLTokenResponse, error) {
			reply := new(wire.ACLTokenResponse)
			return reply, dispatch.Read(ctx, b.invoker.As(acl.Agent("acl")), endpoint.ACLTokenRead, args, reply)
		},
		Blocked:    func() error { return b.invoker.Blocked() }, // the invoker is created later
		Responds:   func(ctx context.Context, dc string) bool { return b.invoker.DatacenterResponds(ctx, dc) },
		Protected:  b.protected(),
		DownPolicy: b.cfg.ACL.DownPolicy,
		TTL:        min(b.cfg.ACL.TokenTTL, b.cfg.ACL.PolicyTTL, b.cfg.ACL.RoleTTL), // one answer has all three
	}
}

// protected returns a function that reports whether servers of this client agent deny by default. It is nil on a
// server, which asks those of another datacenter.
func (b *builder) protected() func() bool {
	if b.cfg.Server {
		return nil
	}
	return (&gossip.ProtectedPool{Logger: zap.NewNop(), LAN: &b.lan}).Denies
}

// accessor returns the function that names a token for fair shares, or nil if Config.Rights replaces the resolver.
func (b *builder) accessor() func(secret string, timeout time.Duration) string {
	if b.cfg.Rights != nil {
		return nil
	}
	return b.resolver.Accessor
}

// newTokens returns a client agent's token cache, or nil.
func (b *builder) newTokens() dispatch.NewTokens {
	if b.cfg.Server || b.cfg.Rights != nil {
		return nil
	}
	return b.resolver
}

// rights returns the function that says what a caller may do.
func (b *builder) rights() func(acl.Caller) acl.Rights {
	switch {
	case b.cfg.Rights != nil:
		return b.cfg.Rights
	case b.cfg.Server && !b.cfg.ACL.Enabled:
		return (&gossip.ProtectedPool{Logger: b.cfg.Logger, LAN: &b.lan, Allowing: b.allowing()}).Rights
	default:
		return b.resolver.Rights
	}
}

// allowing returns the rights of callers at this server without access control, while others have it and allow by
// default. As there, access to the tokens needs a rule, and rules may deny more. Clients send tokens that do not exist.
func (b *builder) allowing() func(acl.Caller) acl.Rights {
	checked := aclresolver.New(aclresolver.Config{
		Enabled: true, Tolerant: true, Server: true, Datacenter: b.cfg.Node.Datacenter, NodeName: b.cfg.Node.Name,
		Options: acl.Options{DefaultAllow: true}, Tokens: &b.tokens, View: b.fsm.ACLView,
	})
	return func(c acl.Caller) acl.Rights {
		if b.fsm.ACLView().SystemMetadata(nil, wire.SystemMetadataServerToken) == "" {
			return acl.Unrestricted(c) // no leader has had access control: there are no tokens
		}
		return checked.Rights(c)
	}
}

// aclSettings returns what the methods about access control need to know.
func (b *builder) aclSettings() endpoint.ACLSettings {
	a := b.cfg.ACL
	return endpoint.ACLSettings{
		Enabled: a.Enabled, DefaultPolicy: b.defaultPolicy(), DownPolicy: a.DownPolicy,
		NodeName: b.cfg.Node.Name, PrimaryDatacenter: b.cfg.Node.PrimaryDatacenter,
		Copies: b.aclCopies, Replication: b.replicated.Load, GuardEnvoyOverrides: b.cfg.Connect.GuardEnvoyOverrides,
		GuardSharedRouting: b.cfg.Connect.GuardSharedRouting,
	}
}

// defaultPolicy returns the policy in force for what no rule covers.
func (b *builder) defaultPolicy() string {
	return string(defaults.PolicyOf(b.defaults.Load().DenyRequests))
}

// aclCopies returns which ACLs of the primary datacenter this server has copies of. The built-in ones are
// copied last.
func (b *builder) aclCopies() endpoint.ACLCopies {
	if !b.cfg.Server || b.primary() || !b.tokens.Load().Has(messages.TokenForReplication) {
		return endpoint.ACLCopies{}
	}
	view := b.fsm.View()
	return endpoint.ACLCopies{
		Policies: view.ACLPolicy(nil, acl.GlobalManagement.ID) != nil,
		Tokens:   b.cfg.ACL.ReplicateTokens && view.ACLTokenByAccessor(nil, wire.ACLTokenAnonymousID) != nil,
	}
}

func (b *builder) replication() actor.Producer {
	a := b.cfg.ACL
	return replication.New(replication.Config{
		Logger:     b.logger(replication.Name),
		Datacenter: b.cfg.Node.Datacenter,
		Primary:    b.cfg.Node.PrimaryDatacenter,
		Raft:       b.address(toRaft, replication.Name),
		Status:     &b.raft,
		View:       b.fsm.View,
		Tokens:     &b.tokens,
		LAN:        &b.lan,
		DataDir:    b.cfg.DataDir,
		Progress:   &b.replicated,
		Conditions: b.reporter(replication.Name),
		Read: func(ctx context.Context, m endpoint.ReadMethod, args wire.Request, reply any) error {
			return b.invoker.As(b.callerFor(messages.TokenForReplication)).Invoke(ctx, m, args, reply)
		},
		ACL: a.Enabled, ACLTokens: a.ReplicateTokens, DefaultAllow: a.DefaultAllow(),
	})
}

// primary reports whether this datacenter owns the policies, the roles and the global tokens.
func (b *builder) primary() bool {
	settings := b.aclSettings()
	return settings.IsPrimary(b.cfg.Node.Datacenter)
}

// expiredTokens returns the function with which the leader finds tokens to delete, or nil if there are
// none.
func (b *builder) expiredTokens() func(time.Time) ([]string, time.Time) {
	if !b.cfg.ACL.Enabled {
		return nil
	}
	return func(now time.Time) ([]string, time.Time) { return leader.ExpiredTokens(b.fsm.View(), now, b.primary()) }
}

// callerFor returns the caller of requests without a token of their own, given the uses of the
// agent's tokens for them.
func (b *builder) callerFor(uses ...messages.TokenUse) acl.Caller {
	return acl.Token(b.tokens.Load().Secret(uses...))
}

// dnsAccess returns the access of DNS clients, who have no tokens.
func (b *builder) dnsAccess() dispatch.Access { return b.invoker.As(acl.Token(b.dnsToken())) }

func (b *builder) dnsToken() string {
	return b.tokens.Load().Secret(messages.TokenForDNS, messages.TokenForRequests)
}

func (b *builder) dnsView() *state.View { return b.fsm.ViewFor(b.dnsToken) }

// replicaHolder reserves the replica for the DNS token, unless the agent has a token for a complete one.
func (b *builder) replicaHolder() replica.Holder {
	secret, isToken := b.replicaCaller().Secret()
	if !isToken {
		secret = b.resolver.AgentSecret() // the servers check this token
	}
	if scope, ok := acl.CatalogScope(b.invoker.As(acl.Token(secret)).Rights()); ok && scope == 0 {
		return replica.Holder{}
	}
	if _, ok := acl.CatalogScope(b.dnsAccess().Rights()); !ok { // it reads nothing, or has not been resolved yet
		return replica.Holder{}
	}
	return replica.Holder{Reserved: true, Token: b.dnsToken()}
}

// replicaAccess returns the access for a request of the replica actor.
func (b *builder) replicaAccess(reserved bool, token string) dispatch.Access {
	if reserved {
		return b.invoker.As(acl.Token(token))
	}
	return b.invoker.As(b.replicaCaller())
}

// replicaCaller returns the caller that copies the whole catalog for a client agent. Its DNS clients may often read
// everything, while the token of the agent is for its own node alone. An agent that allows by default, or
// is without access control, shows the copy to all clients. It therefore copies what a client without a token may read.
func (b *builder) replicaCaller() acl.Caller {
	if !b.defaults.Load().DenyRequests {
		return b.callerFor(messages.TokenForRequests)
	}
	if b.tokens.Load().Has(messages.TokenForDNS) && endpoint.MayCopyCatalog(b.dnsAccess().Rights()) {
		return acl.Token(b.dnsToken())
	}
	return acl.Agent(catalog.Name)
}

// dnsRights returns what DNS clients may read, until the agent gets another token for them.
func (b *builder) dnsRights() acl.Rights {
	replaced := b.tokens.Load().Replaced()
	rights := b.dnsAccess().Rights()
	if g, ok := rights.(*acl.Grant); ok {
		until := *g
		until.Replaced = replaced
		return &until
	}
	return rights
}

// hidesServices reports whether the servers may filter services from this agent's own reads. They check its token, whereas the caller
// acl.Agent has every permission locally.
func (b *builder) hidesServices() bool {
	return !b.cfg.Server && !b.invoker.As(acl.Token(b.resolver.AgentSecret())).Rights().Allows(acl.ServiceReadAll)
}

// registerLocal writes a registration of this agent to the catalog. The node itself is the
// agent's own; services and checks have their own tokens.
func (b *builder) registerLocal(ctx context.Context, r *wire.RegisterRequest) error {
	caller := acl.Agent(local.Name)
	ordered := r.Token == "" && len(r.Checks) == 1 && r.Checks[0].CheckID == wire.NodeMaint // the token of the order is not known here
	if r.Service != nil || len(r.Checks) > 0 && !ordered {
		if caller = acl.Token(r.Token); r.Token == "" {
			caller = b.callerFor(messages.TokenForRequests)
		}
	}
	return dispatch.Write(ctx, b.invoker.As(caller), endpoint.Register, r, new(struct{}))
}

// deregisterLocal removes an entry of this node from the catalog with the agent token, or else with the token that registered it.
func (b *builder) deregisterLocal(ctx context.Context, r *wire.DeregisterRequest) error {
	own := r.Token
	err := b.deregister(local.Name)(ctx, r)
	if own != "" && wire.IsDenied(err) {
		return dispatch.Write(ctx, b.invoker.As(acl.Token(own)), endpoint.Deregister, r, new(struct{}))
	}
	return err
}
