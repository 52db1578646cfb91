package messages

import (
	"fmt"

	"github.com/actor-consul/consul/messages/secret"
)

// TokenUse is what this agent uses one of its own ACL tokens for. The values are the names
// in /v1/agent/token/.
type TokenUse string

// The uses of the agent's own tokens.
const (
	// TokenForAgent is the token for the agent's own work, such as the registration of its
	// node.
	TokenForAgent TokenUse = "agent"
	// TokenForRequests is the token of HTTP and DNS requests that have none.
	TokenForRequests TokenUse = "default"
	// TokenForRecovery lets its owner use this agent while no server can check tokens. It is
	// valid at this agent only.
	TokenForRecovery TokenUse = "agent_recovery"
	// TokenForReplication is the token with which a server copies data of the primary
	// datacenter.
	TokenForReplication TokenUse = "replication"
	// TokenForDefinitions is the token for the services and checks of configuration files.
	TokenForDefinitions TokenUse = "config_file_service_registration"
	// TokenForDNS is the token of DNS queries.
	TokenForDNS TokenUse = "dns"
)

// TokenUses has all uses of the agent's own tokens.
var TokenUses = []TokenUse{TokenForAgent, TokenForRequests, TokenForRecovery, TokenForReplication, TokenForDefinitions, TokenForDNS}

// AgentTokens has the secrets of the agent's own ACL tokens. It must not be logged.
type AgentTokens struct {
	secrets  map[TokenUse]string
	replaced chan struct{}
}

// NewAgentTokens returns a set of tokens, by their uses. Empty secrets are left out.
func NewAgentTokens(secrets map[TokenUse]string) *AgentTokens {
	t := &AgentTokens{secrets: map[TokenUse]string{}, replaced: make(chan struct{})}
	for use, secret := range secrets {
		if secret != "" {
			t.secrets[use] = secret
		}
	}
	return t
}

// Secret returns the secret of the first of the uses that has a token. Without one it returns the
// empty secret, that of the anonymous token.
func (t *AgentTokens) Secret(uses ...TokenUse) string {
	if t != nil {
		for _, use := range uses {
			if secret := t.secrets[use]; secret != "" {
				return secret
			}
		}
	}
	return ""
}

// Replaced returns a channel that is closed after newer tokens were published.
func (t *AgentTokens) Replaced() <-chan struct{} {
	if t == nil {
		return nil
	}
	return t.replaced
}

// PublishAgentTokens replaces the published tokens.
func PublishAgentTokens(at *Published[AgentTokens], next *AgentTokens) {
	before := at.Load()
	at.Publish(next)
	if before != nil {
		close(before.replaced)
	}
}

// Has reports whether there is a token for a use.
func (t *AgentTokens) Has(use TokenUse) bool { return t != nil && t.secrets[use] != "" }

// String hides the secrets.
func (t *AgentTokens) String() string { return "<hidden>" }

// Format implements fmt.Formatter. It hides the secrets with every verb, also in a copy of the struct.
func (AgentTokens) Format(f fmt.State, _ rune) { _, _ = fmt.Fprint(f, "<hidden>") }

// SetAgentToken replaces one of the agent's own tokens. The empty secret removes it.
//
// From:  http
// Reply: Unit, once the token is in force and, if tokens are persisted, on disk
type SetAgentToken struct {
	ToTokens
	Asked[Unit]
	Use    TokenUse
	Secret secret.Text
}
