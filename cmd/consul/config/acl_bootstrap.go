package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/nearest"
	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

// Policy is a policy that the first leader creates (`acl.bootstrap.policies`).
type Policy struct {
	Name        string   `config:"name"` // required
	Description string   `config:"description"`
	Rules       string   `config:"rules"`       // in Consul's language
	Datacenters []string `config:"datacenters"` // where it is in force; empty: all
}

// Token is a token that the first leader creates (`acl.bootstrap.tokens`).
type Token struct {
	SecretID          secret.Text `config:"secret_id"`   // a UUID; required
	AccessorID        string      `config:"accessor_id"` // a UUID; "": the leader makes one
	Description       string      `config:"description"`
	Policies          []string    `config:"policies"`           // by name: of the configuration, or built in
	ServiceIdentities []string    `config:"service_identities"` // names of services
	NodeIdentities    []string    `config:"node_identities"`    // names of nodes of this datacenter
}

func (p Policy) mistake() string {
	if err := acl.CheckPolicyName(p.Name); err != nil {
		return textOf(err)
	}
	if _, err := acl.Parse(p.Rules); err != nil {
		return fmt.Sprintf("the rules of policy %q: %s", p.Name, textOf(err))
	}
	return ""
}

func (t Token) mistake() string {
	if problem := idMistake("secret_id", t.SecretID.Reveal()); problem != "" {
		return problem // without the value: it is a secret
	}
	if t.AccessorID != "" {
		if problem := idMistake("accessor_id", t.AccessorID); problem != "" {
			return problem
		}
	}
	if t.AccessorID != "" && strings.EqualFold(t.AccessorID, t.SecretID.Reveal()) {
		return "accessor_id and secret_id must differ, because the accessor ID is not secret"
	}
	for _, name := range t.ServiceIdentities {
		if err := acl.CheckServiceIdentity(name, "token"); err != nil {
			return textOf(err)
		}
	}
	for _, name := range t.NodeIdentities {
		if err := acl.CheckNodeIdentity(name, "dc", "token"); err != nil {
			return textOf(err)
		}
	}
	return ""
}

var anyUUID = lazyregexp.New(`^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$`)

// idMistake returns what is wrong with an ID of a token, without the ID, or "".
func idMistake(key, id string) string {
	switch {
	case id == "":
		return "a token needs a " + key + ": generate a UUID with uuidgen"
	case !anyUUID().MatchString(id):
		return key + " is not a UUID; generate one with uuidgen"
	case strings.HasPrefix(id, acl.ReservedIDs):
		return fmt.Sprintf("%s begins with %s, which is reserved", key, acl.ReservedIDs)
	}
	return ""
}

func (Policy) ids() []usedID { return nil }
func (Token) ids() []usedID  { return nil }

// aclBootstrap checks and converts the first policies and tokens, all together: they may be in several files.
func (r *resolver) aclBootstrap() {
	a := &r.ACL
	if len(a.Policies)+len(a.Tokens) == 0 {
		return
	}
	a.FirstPolicies, a.FirstTokens = firstPolicies(a.Policies), firstTokens(a.Tokens, r.Datacenter)
	known := []string{acl.GlobalManagement.Name, acl.GlobalReadOnly.Name}
	for _, p := range a.Policies {
		if slices.Contains(known, p.Name) {
			r.bad("acl.bootstrap.policies", "has two policies with the name %q", p.Name)
		}
		known = append(known, p.Name)
	}
	ids := map[string]bool{}
	management := a.InitialManagement != ""
	for i, t := range a.Tokens {
		for _, id := range []string{t.SecretID.Reveal(), t.AccessorID} {
			if id = strings.ToLower(id); id != "" && ids[id] {
				r.bad("acl.bootstrap.tokens", "[%d]: another token has the same accessor_id or secret_id", i)
			}
			ids[id] = true
		}
		for _, name := range t.Policies {
			if !slices.Contains(known, name) {
				r.bad("acl.bootstrap.tokens", "[%d]: there is no policy %q in acl.bootstrap.policies%s", i, name, didYouMean(name, known))
			}
			management = management || name == acl.GlobalManagement.Name
		}
		if t.SecretID.Reveal() == a.InitialManagement {
			r.bad("acl.bootstrap.tokens", "[%d]: is also acl.tokens.initial_management; remove one of them", i)
		}
	}
	switch {
	case !a.Enabled:
		r.warn("acl.bootstrap.tokens", "acl.bootstrap has no effect while ACLs are disabled: set acl.enabled to true")
	case r.Server && !management:
		r.warn("acl.bootstrap.tokens", "no token in acl.bootstrap has the policy %q: any client can obtain one by being the first to run `consul acl bootstrap`", acl.GlobalManagement.Name)
	}
}

func didYouMean(word string, known []string) string {
	if near := nearest.Typo(word, known); near != "" {
		return fmt.Sprintf("; did you mean %q?", near)
	}
	return ""
}

// firstPolicies converts the policies that the first leader creates.
func firstPolicies(policies []Policy) (all []wire.ACLPolicy) {
	for _, p := range policies {
		all = append(all, wire.ACLPolicy{Name: p.Name, Description: p.Description, Rules: p.Rules, Datacenters: p.Datacenters})
	}
	return all
}

// firstTokens converts the tokens that the first leader creates. Their links have the names of policies.
func firstTokens(tokens []Token, datacenter string) (all []wire.ACLToken) {
	for _, t := range tokens {
		token := wire.ACLToken{AccessorID: strings.ToLower(t.AccessorID), SecretID: t.SecretID.Reveal(), Description: t.Description}
		for _, name := range t.Policies {
			token.Policies = append(token.Policies, wire.ACLLink{Name: name})
		}
		for _, name := range t.ServiceIdentities {
			token.ServiceIdentities = append(token.ServiceIdentities, &wire.ACLServiceIdentity{ServiceName: name})
		}
		for _, name := range t.NodeIdentities {
			token.NodeIdentities = append(token.NodeIdentities, &wire.ACLNodeIdentity{NodeName: name, Datacenter: datacenter})
		}
		all = append(all, token)
	}
	return all
}
