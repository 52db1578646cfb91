package dispatch_test

import (
	"context"
	"net/netip"
	"slices"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/healthtag"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestIntentionWriteChecksPeersOnlyIfConsulMayLead(t *testing.T) {
	server := func(status messages.MemberStatus, tag, value string) messages.Member {
		tags := map[string]string{"role": "consul", "dc": "dc1", "port": "8300", "ft_fs": "1", tag: value}
		if tag != "consul" {
			tags[messages.OwnTag] = "1"
		}
		return messages.Member{Addr: netip.MustParseAddr("10.0.0.1"), Status: status, Tags: tags}
	}
	type pool = []messages.Member
	own := server(messages.MemberAlive, "", "")
	for name, tt := range map[string]struct {
		members    pool
		datacenter string
		checks     bool
	}{
		"the primary":                {pool{own}, "dc1", false},
		"a Consul server has left":   {pool{own, server(messages.MemberLeft, "consul", "")}, "dc1", false},
		"a Consul server has failed": {pool{own, server(messages.MemberFailed, "consul", "")}, "dc1", true},
		"a secondary":                {pool{own, server(messages.MemberAlive, messages.PrimaryTag, "dc0")}, "dc1", true},
		"a health tag":               {pool{server(messages.MemberAlive, healthtag.Name, healthtag.AllCritical)}, "dc1", true},
		"no known server":            {nil, "dc1", true},
		"another datacenter":         {pool{own}, "dc2", true},
	} {
		var called []string
		c := newCallingAgent(true, func(cfg *dispatch.Config) {
			cfg.LAN = new(messages.Published[messages.PoolView])
			cfg.LAN.Publish(&messages.PoolView{Local: "client", Members: tt.members})
			cfg.Call = func(_ context.Context, _, method string, _ wire.Request, _ any) error {
				called = append(called, method)
				return nil
			}
		})
		c.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {serverAt("dc1", "10.0.0.1:8300")}}})
		i := &wire.Intention{SourceName: "web", DestinationName: "db", Action: "allow"}
		err := c.inv.As(anonymous).ApplyIntentionByName(t.Context(), &wire.IntentionRequest{Datacenter: tt.datacenter, Op: wire.IntentionUpsert, Intention: i})
		if err != nil || slices.Contains(called, "ConfigEntry.Get") != tt.checks || !slices.Contains(called, "Intention.Apply") {
			t.Errorf("%s: called %v, error %v", name, called, err)
		}
	}
}
