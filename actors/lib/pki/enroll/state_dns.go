package enroll

import "github.com/actor-consul/consul/actors/lib/state"

// AdoptedDNSRules are the initial rules of DNSPolicy in an adopted cluster, whose DNS tokens may hide services.
const AdoptedDNSRules = "# Agents keep their own DNS tokens until you replace this comment with rules.\n"

// ManagesDNS reports whether the leader provides the agents' DNS tokens.
func ManagesDNS(view *state.View) bool {
	policy := view.ACLPolicy(nil, DNSPolicy.ID)
	return policy == nil || policy.Rules != AdoptedDNSRules
}
