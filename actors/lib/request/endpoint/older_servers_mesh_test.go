package endpoint

import (
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

func TestMeshFieldsWaitForOlderServers(t *testing.T) {
	s := aclStore(t)
	near, ordered := &api.ServiceResolverPrioritizeByLocality{Mode: wire.LocalityFailover}, &api.ServiceResolverFailoverPolicy{Mode: wire.OrderByLocality}
	for _, e := range []wire.ConfigEntry{
		&api.ServiceConfigEntry{Kind: api.ServiceDefaults, Name: "a", RateLimits: &api.RateLimits{}},
		&api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, PrioritizeByLocality: near},
		&api.ProxyConfigEntry{Kind: api.ProxyDefaults, Name: api.ProxyConfigGlobal, FailoverPolicy: ordered},
		&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "a", PrioritizeByLocality: near},
		&api.ServiceResolverConfigEntry{Kind: api.ServiceResolver, Name: "a", Failover: map[string]api.ServiceResolverFailover{"*": {Service: "b", Policy: ordered}}},
	} {
		_, err := prepareEntry(clusterEnv(s, "old"), &wire.ConfigEntryRequest{Entry: e}, new(bool))
		if err == nil || !strings.HasSuffix(err.Error(), `upgrade or remove the server "old"`) {
			t.Errorf("%+v with an older server: %v", e, err)
		}
		_, err = prepareEntry(clusterEnv(s, ""), &wire.ConfigEntryRequest{Entry: e}, new(bool))
		errorIs(t, err, "")
	}
}
