package inherit

import (
	"cmp"
	"context"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// queryTimeout limits all calls to one server.
const queryTimeout = 5 * time.Second

// probeName is a service name that no intention or rule is expected to mention.
const probeName = "default-policy-probe"

// query asks a server for the policies that its tags lack. After an error, the result has the ones that are known.
func (c *Config) query(ctx context.Context, s server) (policies defaults.Servers, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if policies = s.policies; policies.ACL == defaults.Unknown {
		if policies.ACL, err = c.aclPolicy(ctx, s); err != nil {
			return policies, err
		}
	}
	if s.Consul && (policies.ACL == defaults.Deny || !hasIntentionSetting(s.Version)) {
		policies.Intentions = defaults.PolicyOf(policies.ACL == defaults.Deny)
		return policies, nil
	}
	policies.Intentions, err = c.intentionPolicy(ctx, s, policies.ACL)
	return policies, err
}

// aclPolicy reads a Consul server's ACL default from the expanded anonymous token, which needs no permission. A secondary datacenter
// without token replication returns the primary's, so there it tests a permission that only default allow gives to anonymous callers.
func (c *Config) aclPolicy(ctx context.Context, s server) (defaults.Policy, error) {
	options := wire.QueryOptions{AllowStale: true}
	var token wire.ACLTokenResponse
	err := c.Call(ctx, s.Server, endpoint.ACLTokenRead.Name(), &wire.ACLTokenGetRequest{
		TokenID: wire.ACLTokenAnonymousSecret, TokenIDType: wire.ACLTokenBySecret, Expanded: true, Datacenter: s.Datacenter, QueryOptions: options,
	}, &token)
	if err == nil && token.SourceDatacenter == s.Datacenter {
		return defaults.PolicyOf(token.AgentACLDefaultPolicy != string(defaults.Allow)), nil
	}
	var decisions []wire.ACLAuthorizationResponse
	err = c.Call(ctx, s.Server, endpoint.ACLAuthorize.Name(), &wire.RemoteACLAuthorizationRequest{
		Datacenter: s.Datacenter, Requests: []wire.ACLAuthorizationRequest{{Resource: "keyring", Access: "write"}}, QueryOptions: options,
	}, &decisions)
	if err != nil {
		return defaults.Unknown, err
	}
	return defaults.PolicyOf(len(decisions) != 1 || !decisions[0].Allow), nil
}

// intentionPolicy reads the intention default from an intention check, which needs service:read on the destination. If the agent's
// token lacks that, it uses a local service's token. If every token is denied, the ACL default applies.
func (c *Config) intentionPolicy(ctx context.Context, s server, acl defaults.Policy) (defaults.Policy, error) {
	policy, err := c.checkIntention(ctx, s, c.Tokens.Load().Secret(messages.TokenForAgent, messages.TokenForRequests), probeName)
	if local := c.Local.Load(); local != nil && !s.Consul { // Consul only returns the decision, so the destination matters
		for id, service := range local.Services.All() {
			if !wire.IsDenied(err) {
				break
			}
			policy, err = c.checkIntention(ctx, s, cmp.Or(local.Tokens.Get(id), c.Tokens.Load().Secret(messages.TokenForRequests)), service.RepresentedService())
		}
	}
	if wire.IsDenied(err) {
		return defaults.PolicyOf(acl == defaults.Deny), nil
	}
	return policy, err
}

func (c *Config) checkIntention(ctx context.Context, s server, token, destination string) (defaults.Policy, error) {
	var decision wire.IntentionDecision
	err := c.Call(ctx, s.Server, endpoint.IntentionCheck.Name(), &wire.IntentionQueryRequest{
		Datacenter: s.Datacenter, QueryOptions: wire.QueryOptions{Token: token, AllowStale: true},
		Check: &wire.IntentionPair{SourceName: probeName, DestinationName: destination, SourceType: api.IntentionSourceConsul},
	}, &decision)
	switch {
	case err != nil:
		return defaults.Unknown, err
	case decision.DefaultPolicy == "":
		return defaults.PolicyOf(!decision.Allowed || s.policies.ACL == defaults.Deny), nil
	}
	return defaults.PolicyOf(decision.DefaultPolicy != api.IntentionActionAllow), nil
}
