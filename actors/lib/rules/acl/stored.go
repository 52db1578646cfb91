package acl

import (
	"fmt"

	"github.com/hashicorp/hcl"
	"github.com/hashicorp/hcl/hcl/ast"
)

// ParseStored reads rules that are in the log, in a snapshot or on another server already. It
// takes from them what Consul takes, and ignores the rest without a word, so that all servers
// decide alike.
func ParseStored(rules string) *Policy {
	p, err := decode(rules)
	if err != nil {
		return &Policy{Unreadable: err}
	}
	return p
}

// storedRules are the words that mean something to Consul. The HCL library ignores all others.
type storedRules struct {
	ACL             string          `hcl:"acl"`
	Keyring         string          `hcl:"keyring"`
	Mesh            string          `hcl:"mesh"`
	Operator        string          `hcl:"operator"`
	Peering         string          `hcl:"peering"`
	Agents          []storedRule    `hcl:"agent"`
	AgentPrefixes   []storedRule    `hcl:"agent_prefix"`
	Events          []storedRule    `hcl:"event"`
	EventPrefixes   []storedRule    `hcl:"event_prefix"`
	Keys            []storedRule    `hcl:"key"`
	KeyPrefixes     []storedRule    `hcl:"key_prefix"`
	Nodes           []storedRule    `hcl:"node"`
	NodePrefixes    []storedRule    `hcl:"node_prefix"`
	Queries         []storedRule    `hcl:"query"`
	QueryPrefixes   []storedRule    `hcl:"query_prefix"`
	Services        []storedService `hcl:"service"`
	ServicePrefixes []storedService `hcl:"service_prefix"`
	Sessions        []storedRule    `hcl:"session"`
	SessionPrefixes []storedRule    `hcl:"session_prefix"`
}

// storedIdentities are words that only the newer versions of Consul know.
type storedIdentities struct {
	Identities       []storedService `hcl:"identity"`
	IdentityPrefixes []storedService `hcl:"identity_prefix"`
}

type storedRule struct {
	Name   string `hcl:",key"`
	Policy string `hcl:"policy"`
}

type storedService struct {
	Name       string `hcl:",key"`
	Policy     string `hcl:"policy"`
	Intentions string `hcl:"intentions"`
}

// decode reads rules as Consul does, and fails where Consul fails.
func decode(rules string) (*Policy, error) {
	if rules == "" {
		return &Policy{}, nil
	}
	if bad := checkDepth(rules, maxStoredDepth); bad != nil {
		return nil, bad
	}
	var file *ast.File
	var s storedRules
	err := withoutPanic(func() (err error) {
		if file, err = hcl.ParseString(rules); err != nil {
			return err
		}
		return hcl.DecodeObject(&s, file)
	})
	if err != nil {
		return nil, err
	}
	p := &Policy{}
	for _, one := range []struct {
		resource Resource
		level    string
	}{
		{ACLResource, s.ACL}, {KeyringResource, s.Keyring}, {MeshResource, s.Mesh}, {OperatorResource, s.Operator}, {PeeringResource, s.Peering},
	} {
		if one.level == "" {
			continue
		}
		if err := p.add(Rule{Resource: one.resource}, one.level, ""); err != nil {
			return nil, err
		}
	}
	for _, some := range []struct {
		resource        Resource
		exact, prefixes []storedRule
	}{
		{AgentResource, s.Agents, s.AgentPrefixes},
		{EventResource, s.Events, s.EventPrefixes},
		{KeyResource, s.Keys, s.KeyPrefixes},
		{NodeResource, s.Nodes, s.NodePrefixes},
		{QueryResource, s.Queries, s.QueryPrefixes},
		{SessionResource, s.Sessions, s.SessionPrefixes},
	} {
		if err := p.addNamed(some.resource, withoutIntentions(some.exact), withoutIntentions(some.prefixes)); err != nil {
			return nil, err
		}
	}
	if err := p.addNamed(ServiceResource, s.Services, s.ServicePrefixes); err != nil {
		return nil, err
	}
	p.addIdentities(file)
	sortRules(p.Rules)
	return p, nil
}

// addIdentities adds the rules for identities. Older versions of Consul do not look at them, so
// what is wrong there spoils nothing else.
func (p *Policy) addIdentities(file *ast.File) {
	if top, ok := file.Node.(*ast.ObjectList); ok && len(top.Filter("identity").Items)+len(top.Filter("identity_prefix").Items) == 0 {
		return
	}
	var s storedIdentities
	if withoutPanic(func() error { return hcl.DecodeObject(&s, file) }) != nil {
		return
	}
	if identities := (&Policy{}); identities.addNamed(IdentityResource, s.Identities, s.IdentityPrefixes) == nil {
		p.Rules = append(p.Rules, identities.Rules...)
	}
}

func withoutIntentions(rules []storedRule) []storedService {
	list := make([]storedService, len(rules))
	for i, r := range rules {
		list[i] = storedService{Name: r.Name, Policy: r.Policy}
	}
	return list
}

func (p *Policy) addNamed(r Resource, exact, prefixes []storedService) error {
	for _, one := range exact {
		if err := p.add(Rule{Resource: r, Name: one.Name}, one.Policy, one.Intentions); err != nil {
			return err
		}
	}
	for _, one := range prefixes {
		if err := p.add(Rule{Resource: r, Name: one.Name, Prefix: true}, one.Policy, one.Intentions); err != nil {
			return err
		}
	}
	return nil
}

// add adds a rule with these levels.
func (p *Policy) add(r Rule, access, intentions string) error {
	w, _ := wordFor(r.Resource)
	var ok bool
	if r.Access, ok = level(access, w.list); !ok {
		return fmt.Errorf("invalid %s policy: %q", r.Resource, access)
	}
	if intentions != "" {
		if r.Intentions, ok = level(intentions, false); !ok {
			return fmt.Errorf("invalid %s intentions policy: %q", r.Resource, intentions)
		}
	}
	p.Rules = append(p.Rules, r)
	return nil
}

// withoutPanic calls the HCL library, which panics on some malformed text, such as an invalid
// escape sequence. Nothing else belongs into call: no panic of our own may be hidden.
func withoutPanic(call func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%v", r)
		}
	}()
	return call()
}
