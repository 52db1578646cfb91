package endpoint

import (
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages/wire"
)

// With merge-central-config, a client gets proxies and gateways merged with the settings from config entries. A registration's
// own values take precedence.

// withCentralConfig returns an instance merged with central configuration. The reply's index advances when that changes.
func withCentralConfig(env *Env, meta *wire.QueryMeta, s *wire.NodeService) *wire.NodeService {
	merged, _ := mergeCentralConfig(env, meta, s)
	return merged
}

// mergeCentralConfig is withCentralConfig that also returns the rate limits, which a registration has no field for.
func mergeCentralConfig(env *Env, meta *wire.QueryMeta, s *wire.NodeService) (*wire.NodeService, *api.RateLimits) {
	if s.Kind == wire.ServiceKindTypical || env.peer != "" {
		return s, nil
	}
	changed := env.LastChange
	env.LastChange = 0
	config := new(wire.ServiceConfigResponse)
	resolveFor(env, wire.SettingsRequest(s), config)
	meta.Index = max(meta.Index, env.LastChange)
	if env.LastChange = max(changed, env.LastChange); changed == 0 { // the index of the reply is exact
		env.LastChange = 0
	}
	merged := *s
	wire.CompleteProxy(&merged.Proxy, config)
	return &merged, config.RateLimits
}

// VirtualIPForService returns a mesh service's virtual IP, or "". The DNS listeners of Consul's client agents call it.
var VirtualIPForService = Read[wire.ServiceSpecificRequest, string]{"Catalog.VirtualIPForService", AnyDC, virtualIPForService}

func virtualIPForService(env *Env, args *wire.ServiceSpecificRequest, reply *string) error {
	if err := env.may(acl.ServiceRead(args.ServiceName)); err != nil {
		return err
	}
	*reply = env.View.VirtualIP(env.Watch, wire.PeeredServiceName{ServiceName: wire.ServiceName{Name: args.ServiceName}, Peer: args.PeerName})
	return nil
}
