package http

import (
	consul "github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/rules/defaults"
	"github.com/actor-consul/consul/messages/wire"
)

// intentionCheck asks a server whether a service may connect to another. A list of intentions is filtered by the token, so a decision
// must never be derived from one. With ?default-policy, the response also contains the default policy, which is deny if
// the server or this agent denies by default, and the peers that share the source's trust domain.
var intentionCheck = query[wire.IntentionQueryRequest, wire.IntentionDecision]{
	read: endpoint.IntentionCheck, plainErrors: true,
	args: func(r *request, args *wire.IntentionQueryRequest) error {
		source, destination, err := r.sourceAndDestination()
		if err != nil {
			return err
		}
		args.Datacenter, args.MinQueryIndex = r.datacenter(), 0 // the response has no index to block on
		args.Check = &wire.IntentionPair{SourcePeer: source.Peer, SourceName: source.Name, DestinationName: destination}
		args.Check.SourceType = consul.IntentionSourceConsul // Consul's servers require it
		return wire.CheckSourceType(r.param("source-type"))
	},
	show: func(r *request, reply *wire.IntentionDecision) (*answer, error) {
		source, destination, err := r.sourceAndDestination()
		if err != nil {
			return nil, err
		}
		shown := *reply
		if source.Peer != "" && reply.DefaultPolicy == "" { // a Consul server ignores the peer, and decides for the local service
			matching, err := r.intentionsTo(r.access(), r.datacenter(), destination)
			if err != nil {
				return nil, err
			}
			shown.Allowed = mesh.Decide(matching, source, destination, r.deniesIntentions()).Allowed
		}
		if r.datacenter() == r.api.cfg.Facts.Datacenter && r.deniesIntentions() { // this agent's proxies apply its own default
			shown.Allowed, shown.DefaultPolicy = shown.Allowed && !shown.ByDefault, "deny"
		}
		if !r.query.Has("default-policy") {
			shown.DefaultPolicy, shown.TrustDomains = "", nil
		}
		return &answer{json: shown, withoutMeta: true}, nil
	},
}.handle

// deniesIntentions reports whether this agent denies a connection that no intention matches. Call it after a server has responded.
func (r *request) deniesIntentions() bool {
	return r.api.cfg.Defaults.Await(func(s defaults.Settings) bool { return s.IntentionsPending }).DenyIntentions
}

// intentionsTo returns all intentions that match a destination, or an error if the caller may not read them.
func (r *request) intentionsTo(as dispatch.Access, datacenter, destination string) ([]*wire.Intention, error) {
	args := &wire.IntentionQueryRequest{Datacenter: datacenter, Match: &wire.IntentionMatch{Type: "destination", Entries: []wire.IntentionMatchEntry{{Name: destination}}}}
	reply := new(wire.IndexedIntentionMatches)
	if err := dispatch.Read(r.Context(), as, endpoint.IntentionMatch, args, reply); err != nil || len(reply.Matches) == 0 {
		return nil, err
	}
	return reply.Matches[0], nil
}

// intentionsToAuthorize returns the intentions for /v1/agent/connect/authorize. That route only requires service:write, so the agent
// reads them with its own permissions if the caller's token may not.
func (r *request) intentionsToAuthorize(target string) ([]*wire.Intention, error) {
	as := r.access()
	if r.may(acl.IntentionRead(target)) != nil {
		as = r.api.cfg.Invoker.As(acl.Agent(Name))
	}
	return r.intentionsTo(as, r.api.cfg.Facts.Datacenter, target)
}
