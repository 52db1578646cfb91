package local

import (
	"context"
	"net/netip"
	"testing"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	store "github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

func TestReadNodeIgnoresAMatchByID(t *testing.T) {
	var routes messages.Published[messages.Routes]
	routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": {{Datacenter: "dc1", Addr: netip.MustParseAddrPort("10.0.0.1:8300")}}}})
	for returned, own := range map[string]bool{"db": true, "DB": true, "web": false} {
		servers := dispatch.New(dispatch.Config{
			Datacenter: "dc1", Client: true, View: store.NewStore().View, Status: new(messages.Published[messages.RaftStatus]), Routes: &routes,
			Call: func(_ context.Context, _, _ string, _ wire.Request, reply any) error {
				if found, ok := reply.(*wire.IndexedNodeServices); ok {
					found.NodeServices = &wire.NodeServices{Node: &wire.Node{Node: returned, ID: "db000000-0000-4000-8000-000000000000"}}
				}
				return nil
			},
		})
		got, _, err := ReadNode(t.Context(), servers.As(acl.Token("")), "dc1", "db")
		if err != nil || (got != nil) != own {
			t.Errorf("the catalog returns the node %s: got %+v, %v", returned, got, err)
		}
	}
}
