package routing

import (
	"fmt"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// managementToken is for the agents and the operator. Services and proxies get only the permissions that the manual gives them.
const managementToken = "11111111-2222-3333-4444-555555555555"

// tokenKey identifies a token by its cluster and its holder.
type tokenKey struct {
	authority *agenttest.Agent
	holder    string
}

// token returns a holder's token in a datacenter's cluster. The first call creates it, with some rules and service identities.
func (m *mesh) token(dc *datacenter, holder, rules string, services ...string) string {
	key, acl := tokenKey{dc.authority, holder}, dc.authority.Manager().ACL()
	if m.tokens[key] != "" {
		return m.tokens[key]
	}
	token := &api.ACLToken{Description: holder}
	for _, name := range services {
		token.ServiceIdentities = append(token.ServiceIdentities, &api.ACLServiceIdentity{ServiceName: name})
	}
	if rules != "" {
		policy, _, err := acl.PolicyCreate(&api.ACLPolicy{Name: holder, Rules: rules}, nil)
		agenttest.Check(m.t, err)
		token.Policies = []*api.ACLTokenPolicyLink{{ID: policy.ID}}
	}
	token, _, err := acl.TokenCreate(token, nil)
	agenttest.Check(m.t, err)
	m.tokens[key] = token.SecretID
	return token.SecretID
}

func (m *mesh) identityToken(dc *datacenter, service string) string {
	return m.token(dc, service, "", service)
}

// gatewayToken returns a gateway's token. A terminating gateway also needs the identities of its linked services.
func (m *mesh) gatewayToken(dc *datacenter, name, kind string, linked ...string) string {
	rules := fmt.Sprintf(`service %q { policy = "write" }
		service_prefix "" { policy = "read" }
		node_prefix "" { policy = "read" }
		agent_prefix "" { policy = "read" }`, name)
	switch api.ServiceKind(kind) {
	case api.ServiceKindMeshGateway:
		rules += `
		mesh = "write"
		peering = "read"`
	case api.ServiceKindAPIGateway:
		rules += `
		mesh = "read"`
	default:
	}
	return m.token(dc, name, rules, linked...)
}

func (m *mesh) callerToken(name, kind string) string {
	if kind == ingress || kind == apiGateway {
		return m.gatewayToken(m.primary(), name, kind)
	}
	return m.identityToken(m.primary(), name)
}

// register registers a service with a token, once that is valid at the agent.
func (m *mesh) register(agent *agenttest.Agent, r *api.AgentServiceRegistration, token string) {
	agenttest.Retry(m.t, "register "+r.Name, func() error {
		return agent.Client().Agent().ServiceRegisterOpts(r, api.ServiceRegisterOpts{Token: token})
	})
}
