package http

import (
	"fmt"
	"net/http"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
)

// tokenNames has the names of the agent's own tokens in the path. Some have the name of their
// former configuration key as well.
var tokenNames = map[string]messages.TokenUse{
	"acl_token":              messages.TokenForRequests,
	"acl_agent_token":        messages.TokenForAgent,
	"agent_master":           messages.TokenForRecovery,
	"acl_agent_master_token": messages.TokenForRecovery,
	"acl_replication_token":  messages.TokenForReplication,
}

func init() {
	for _, use := range messages.TokenUses {
		tokenNames[string(use)] = use
	}
}

// agentTokenRequest holds the new secret for one of the agent's tokens.
type agentTokenRequest struct{ Token string }

// setAgentToken replaces one of the tokens that this agent itself uses.
func setAgentToken(r *request) (*answer, error) {
	if !r.api.cfg.Defaults.Load().ACLs {
		return aclDisabled(r)
	}
	if err := r.may(agentWrite(r)); err != nil {
		return nil, err
	}
	var body agentTokenRequest
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	use, ok := tokenNames[r.pathSuffix]
	if !ok {
		return nil, newError(http.StatusNotFound, fmt.Sprintf("Token %q is unknown", r.pathSuffix))
	}
	_, err := ask.Do(r.Context(), r.api.cfg.Tokens, &messages.SetAgentToken{Use: use, Secret: secret.Text(body.Token)})
	if err != nil {
		return nil, err
	}
	return emptyAnswer, nil
}
