package cli

import "github.com/hashicorp/consul/api"

// AgentConfig is the Config object of /v1/agent/self.
type AgentConfig struct{ Datacenter, PrimaryDatacenter, NodeName, Version string }

// ReadAgentConfig reads /v1/agent/self. Unlike api.Agent.Self, it does not decode DebugConfig, which lists every configured service.
func ReadAgentConfig(agent *api.Client) (AgentConfig, error) {
	var self struct{ Config AgentConfig }
	_, err := agent.Raw().Query("/v1/agent/self", &self, nil)
	return self.Config, err
}
