package issuer

import (
	"fmt"
	"time"

	"github.com/hashicorp/go-uuid"

	"github.com/actor-consul/consul/actors/lib/pki/enroll"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// aclTokens returns the secrets of a node's tokens. It creates missing ones, so deleting a token rotates it.
func (w *worker) aclTokens(node *enroll.Node, adopted bool) (agent, dns string, err error) {
	if w.View().ACLPolicy(nil, enroll.DNSPolicy.ID) == nil {
		policy := enroll.DNSPolicy
		if adopted {
			policy.Rules = enroll.AdoptedDNSRules
		}
		if w.View().ACLPolicyByName(nil, policy.Name) != nil {
			policy.Name += "-" + policy.ID
		}
		policy.SetHash()
		if err := w.propose(wire.ACLPolicySetRequestType, &wire.ACLPolicyBatchSet{Policies: []*wire.ACLPolicy{&policy}}); err != nil {
			return "", "", err
		}
	}
	forAgent, forDNS := new(wire.ACLToken), new(wire.ACLToken)
	forAgent.AccessorID, forDNS.AccessorID = node.Accessors()
	forAgent.NodeIdentities = []*wire.ACLNodeIdentity{{NodeName: node.Name, Datacenter: w.Own.Load().Datacenter}}
	forDNS.Policies = []wire.ACLLink{{ID: enroll.DNSPolicy.ID}}
	if agent, err = w.ensureToken(forAgent, "Agent", node); err == nil && enroll.ManagesDNS(w.View()) {
		dns, err = w.ensureToken(forDNS, "DNS", node)
	}
	return agent, dns, err
}

func (w *worker) ensureToken(token *wire.ACLToken, use string, node *enroll.Node) (secret string, err error) {
	if existing := w.View().ACLTokenByAccessor(nil, token.AccessorID); existing != nil {
		return existing.SecretID, nil
	}
	if token.SecretID, err = uuid.GenerateUUID(); err != nil {
		return "", err
	}
	token.Description = fmt.Sprintf("%s token of node %s (replaced if deleted)", use, node.Name)
	token.Local, token.CreateTime = true, time.Now().Round(0)
	token.SetHash()
	return token.SecretID, w.propose(wire.ACLTokenSetRequestType, &wire.ACLTokenBatchSet{Tokens: []*wire.ACLToken{token}})
}

func (w *worker) deleteACLTokens(node *enroll.Node) error {
	agent, dns := node.Accessors()
	if w.View().ACLTokenByAccessor(nil, agent) == nil && w.View().ACLTokenByAccessor(nil, dns) == nil {
		return nil
	}
	return w.propose(wire.ACLTokenDeleteRequestType, &wire.ACLTokenBatchDelete{TokenIDs: []string{agent, dns}})
}

// createManagementToken stores the token that the operator already has in a file. It counts as the ACL bootstrap.
func (w *worker) createManagementToken(cluster *enroll.Cluster) error {
	if w.ManagementToken == "" || w.View().ACLTokenBySecret(nil, w.ManagementToken.Reveal()) != nil {
		return nil
	}
	token := wire.ACLToken{
		AccessorID: cluster.ManagementAccessor(), SecretID: w.ManagementToken.Reveal(),
		Description: "Management token of the first server", CreateTime: time.Now().Round(0),
	}
	token.Policies = []wire.ACLLink{{ID: acl.GlobalManagement.ID}}
	token.SetHash()
	return w.propose(wire.ACLBootstrapRequestType, &wire.ACLTokenBootstrap{Token: token, ResetIndex: w.View().ACLBootstrapIndex()})
}
