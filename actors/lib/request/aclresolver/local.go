package aclresolver

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"weak"

	"github.com/hashicorp/go-memdb"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages/wire"
)

// anonymousToken stands for the anonymous token while no leader has written it: the first servers get access
// control before the leader does.
var anonymousToken = &wire.ACLToken{AccessorID: wire.ACLTokenAnonymousID, SecretID: wire.ACLTokenAnonymousSecret}

// countsAsAnonymous reports whether a token that cannot be resolved has the rights of the anonymous one. Before
// the bootstrap there are no tokens. Clients may send one already, and lose nothing while the default policy allows.
func (r *Resolver) countsAsAnonymous(err error) bool {
	return r.cfg.Tolerant || r.cfg.Options.DefaultAllow && (errors.Is(err, wire.ErrNoACLsYet) || errors.Is(err, wire.ErrNotBootstrapped))
}

// resolve finds the grant of a token in the state of this server.
func (r *Resolver) resolve(secret string, now time.Time) (*entry, error) {
	defer metric.ACLResolve.Since(time.Now())
	view := r.cfg.View()
	watch := memdb.NewWatchSet()
	watch.Add(view.Abandoned())
	if sameSecret(secret, view.SystemMetadata(watch, wire.SystemMetadataServerToken)) {
		return newEntry(&acl.Grant{Rights: acl.Everything, Accessor: wire.SystemMetadataServerToken}, watch), nil
	}
	clear(watch)
	watch.Add(view.Abandoned())
	token := view.ACLTokenBySecret(watch, secret)
	if secret == wire.ACLHiddenSecret { // old versions of Consul have copied tokens whose secrets they could not read
		token = nil
	}
	if token == nil && secret == wire.ACLTokenAnonymousSecret && r.cfg.Options.DefaultAllow && r.cfg.Remote == nil {
		token = anonymousToken
	}
	if token == nil || token.Expired(now) {
		// Each new leader writes the anonymous token first.
		if r.cfg.Remote == nil && (view.AwaitsRestore() || view.ACLTokenBySecret(nil, wire.ACLTokenAnonymousSecret) == nil) {
			return nil, fmt.Errorf("%w: %w", wire.ErrNoACLsYet, wire.ErrACLNotFound)
		}
		if view.ACLBootstrapIndex() == 0 && r.cfg.Remote == nil { // only the primary datacenter is bootstrapped
			return nil, fmt.Errorf("%w: %w", wire.ErrNotBootstrapped, wire.ErrACLNotFound)
		}
		return nil, wire.ErrACLNotFound
	}
	grants := grantsOf(token)
	for _, role := range view.ACLRoles(watch, ids(token.Roles)) {
		grants.add(role.Policies, &role.ACLIdentities)
	}
	policies := view.ACLPolicies(watch, grants.policies)
	rules := r.compile(policies, grants.identities)
	e := newEntry(&acl.Grant{
		Rights:    r.rightsOf(rules, token.AccessorID),
		Explain:   rules.Explain,
		Accessor:  token.AccessorID,
		Local:     token.Local,
		Anonymous: secret == wire.ACLTokenAnonymousSecret,
	}, watch)
	if token.ExpirationTime != nil {
		e.expires = *token.ExpirationTime
	}
	return e, nil
}

func newEntry(g *acl.Grant, watch memdb.WatchSet) *entry {
	for ch := range watch {
		g.Changed = append(g.Changed, ch)
	}
	return &entry{grant: g}
}

// grants is what gives rights to a token: directly, and through its roles.
type grants struct {
	policies   []string // IDs
	identities []*wire.ACLIdentities
}

func grantsOf(t *wire.ACLToken) *grants {
	return &grants{policies: ids(t.Policies), identities: []*wire.ACLIdentities{&t.ACLIdentities}}
}

func (g *grants) add(policies []wire.ACLLink, identities *wire.ACLIdentities) {
	for _, id := range ids(policies) {
		if !slices.Contains(g.policies, id) {
			g.policies = append(g.policies, id)
		}
	}
	g.identities = append(g.identities, identities)
}

func ids(links []wire.ACLLink) []string {
	all := make([]string, len(links))
	for i, l := range links {
		all[i] = l.ID
	}
	return all
}

// compile returns the rights that policies and identities give in this datacenter.
func (r *Resolver) compile(policies []*wire.ACLPolicy, identities []*wire.ACLIdentities) *acl.Authorizer {
	return r.compileAll(r.rulesInEffect(policies, identities), r.cfg.Options)
}

// TokenRules returns the rules that a token has in a datacenter, given the policies and roles by their IDs.
func TokenRules(datacenter string, t *wire.ACLToken, policies map[string]*wire.ACLPolicy, roles map[string]*wire.ACLRole) (rules []string) {
	all, identities := Linked(t.Policies, policies), []*wire.ACLIdentities{&t.ACLIdentities}
	for _, role := range Linked(t.Roles, roles) {
		all, identities = append(all, Linked(role.Policies, policies)...), append(identities, &role.ACLIdentities)
	}
	r := Resolver{cfg: Config{Datacenter: datacenter}}
	for _, p := range r.rulesInEffect(all, identities) {
		rules = append(rules, p.rules)
	}
	return rules
}

// Linked returns the objects that links lead to.
func Linked[T any](links []wire.ACLLink, existing map[string]*T) (found []*T) {
	for _, l := range links {
		if o := existing[l.ID]; o != nil {
			found = append(found, o)
		}
	}
	return found
}

func (r *Resolver) rulesInEffect(policies []*wire.ACLPolicy, identities []*wire.ACLIdentities) (all []named) {
	for _, p := range policies {
		if r.here(p.Datacenters) {
			all = append(all, named{p.Name, p.Rules})
		}
	}
	return append(all, r.identityRules(identities)...)
}

// compileAll returns the rights that rules give. Equal rights are the same object: see acl.ClassOf.
func (r *Resolver) compileAll(all []named, opts acl.Options) *acl.Authorizer {
	key := ruleSet{digest(all), opts}
	if a := r.compiled(key); a != nil {
		return a
	}
	parsed := make([]acl.NamedPolicy, len(all))
	for i, p := range all {
		parsed[i] = acl.NamedPolicy{Name: p.name, Policy: acl.ParseStored(p.rules)}
	}
	a := acl.Compile(parsed, opts)
	r.adding.Lock()
	defer r.adding.Unlock()
	if first := r.compiled(key); first != nil {
		return first
	}
	r.rules.put(key, weak.Make(a))
	return a
}

// compiled returns the authorizer for a rule set, or nil if none is in use.
func (r *Resolver) compiled(key ruleSet) *acl.Authorizer {
	a, _ := r.rules.get(key)
	return a.Value()
}

// digest identifies rules by their content. The ID and the index of a policy do not suffice: an archive of
// another cluster may have other rules under both.
func digest(all []named) (sum [sha256.Size]byte) {
	h := sha256.New()
	for _, p := range all {
		fmt.Fprintf(h, "%d %d ", len(p.name), len(p.rules))
		_, _ = io.WriteString(h, p.name)
		_, _ = io.WriteString(h, p.rules)
	}
	h.Sum(sum[:0])
	return sum
}

// here reports whether something with this list of datacenters is in force in ours.
func (r *Resolver) here(datacenters []string) bool {
	return len(datacenters) == 0 || slices.ContainsFunc(datacenters, func(dc string) bool { return strings.EqualFold(dc, r.cfg.Datacenter) })
}

// named has the rules of a policy, or those of an identity.
type named struct{ name, rules string }

// identityRules returns the policies of the identities that are in force in this datacenter.
func (r *Resolver) identityRules(identities []*wire.ACLIdentities) (all []named) {
	add := func(name, rules string) {
		if s := (named{name, rules}); !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	for _, ids := range identities {
		for _, s := range ids.ServiceIdentities {
			if r.here(s.Datacenters) {
				add("the service identity "+s.ServiceName, acl.ServiceIdentityRules(s.ServiceName))
			}
		}
		for _, n := range ids.NodeIdentities {
			if r.here([]string{n.Datacenter}) {
				add("the node identity "+n.NodeName, acl.NodeIdentityRules(n.NodeName))
			}
		}
		for _, t := range ids.TemplatedPolicies {
			if template, ok := acl.TemplateByName(t.TemplateName); ok && r.here(t.Datacenters) {
				vars := (*acl.Variables)(t.TemplateVariables)
				name := "the template " + t.TemplateName
				if vars != nil {
					name += " for " + vars.Name
				}
				add(name, template.Rules(vars))
			}
		}
	}
	return all
}

// recovery returns the rights of the recovery token: to read and command this agent, and to see
// all nodes.
func (r *Resolver) recovery() acl.Rights {
	rules := fmt.Sprintf("agent %q { policy = \"write\" }\nnode_prefix \"\" { policy = \"read\" }", r.cfg.NodeName)
	return &acl.Grant{
		Rights:   r.compileAll([]named{{"the recovery token", rules}}, r.options()),
		Accessor: "agent-recovery:" + r.cfg.NodeName,
	}
}
