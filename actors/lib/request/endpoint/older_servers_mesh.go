package endpoint

import (
	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

var (
	rateLimitsSince = ConsulRelease{1, 17}
	// No release of Consul's community edition routes by locality. It rejects the settings on write, and order-by-locality in a
	// stored entry makes it fail to configure the proxies that use the entry.
	localitySince = noConsulRelease
)

// admitEntry returns an error if a server would drop a config entry's rate limits, or could not apply its locality settings.
func admitEntry(env *Env, entry wire.ConfigEntry) error {
	switch e := wire.PlainEntry(entry).(type) {
	case *api.ServiceConfigEntry:
		if e.RateLimits != nil {
			return env.requireSupport("RateLimits", rateLimitsSince)
		}
	case *api.ProxyConfigEntry:
		if p := e.FailoverPolicy; p != nil && p.Mode == wire.OrderByLocality {
			return env.requireSupport("FailoverPolicy", localitySince)
		}
		return admitPriorities(env, e.PrioritizeByLocality)
	case *api.ServiceResolverConfigEntry:
		for _, f := range e.Failover {
			if f.Policy != nil && f.Policy.Mode != "" && !env.allServersSupport(localitySince) {
				return env.requireSupport("a failover's Policy", localitySince)
			}
		}
		return admitPriorities(env, e.PrioritizeByLocality)
	}
	return nil
}

func admitPriorities(env *Env, p *api.ServiceResolverPrioritizeByLocality) error {
	if p == nil || p.Mode == "" {
		return nil
	}
	return env.requireSupport("PrioritizeByLocality", localitySince)
}
