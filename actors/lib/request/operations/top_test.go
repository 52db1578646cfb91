package operations_test

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/toprpc"
	"github.com/actor-consul/consul/messages/wire"
)

// TestTopMergesServers has a hung leader, an older server, two followers, a Consul server and a failed server.
func TestTopMergesServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var servers []messages.Server
		for i, name := range []string{"a", "b", "c", "d", "e", "f"} {
			servers = append(servers, messages.Server{Name: name, Addr: netip.MustParseAddrPort("127.0.0.1:" + strconv.Itoa(i+1)), Consul: name == "e"})
		}
		cfg := dispatch.Config{Datacenter: "dc1", Client: true, View: state.NewStore().View, Routes: new(messages.Published[messages.Routes])}
		cfg.Routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{"dc1": servers[:5]}, Failed: map[string][]messages.Server{"dc1": servers[5:]}})
		cfg.Call = func(ctx context.Context, address, _ string, args wire.Request, reply any) error {
			switch address {
			case "127.0.0.1:1":
				<-ctx.Done()
				return ctx.Err()
			case "127.0.0.1:2":
				return wire.RemoteError("rpc: can't find method Operator.Top")
			}
			top := reply.(*toprpc.Top)
			top.Tokens = []toprpc.RequestLoad{{Name: address, Cost: 3}, {Name: "both", Requests: 1, Cost: 2}}
			if args.(*toprpc.Request).Part == toprpc.ServerStorage {
				top.Storage = new(toprpc.Storage)
			}
			return nil
		}
		var top toprpc.Top
		if err := operations.Top(t.Context(), dispatch.New(cfg).As(acl.Token("")), "", &top); err != nil {
			t.Fatal(err)
		}
		want := []toprpc.RequestLoad{{Name: "both", Requests: 2, Cost: 4}, {Name: "127.0.0.1:3", Cost: 3}, {Name: "127.0.0.1:4", Cost: 3}}
		if !slices.Equal(top.Tokens, want) || top.Storage.Server != "c" {
			t.Errorf("got %+v with the data of %s", top.Tokens, top.Storage.Server)
		}
		for i, want := range []string{"", "no response", "Consul", "", "", "Consul", "failed"} { // the client agent is first
			if got := top.Agents[i]; !strings.Contains(got.Error, want) || want == "" && got.Error != "" {
				t.Errorf("got %+v, want the error %q", got, want)
			}
		}
	})
}
