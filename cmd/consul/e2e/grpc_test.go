package e2e

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul-server-connection-manager/discovery"
	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// TestConnectionManager connects to three servers as Consul's programs in Kubernetes do, with their library. The client must go to
// another server when its own is killed, and when the next one stops.
func TestConnectionManager(t *testing.T) {
	t.Parallel()
	port := agenttest.FreePortOn(t, "0.0.0.0") // free on all addresses: clients know one port for all servers
	c := newServers(t, 3, 181, "-grpc-port", fmt.Sprint(port), "-grpc-tls-port", "-1")
	var all []string
	for _, s := range c.Servers {
		all = append(all, s.Addr)
	}
	watcher, err := discovery.NewWatcher(t.Context(), discovery.Config{
		Addresses: "exec=echo " + strings.Join(all, " "), GRPCPort: port,
		BackOff: discovery.BackOffConfig{InitialInterval: 10 * time.Millisecond, MaxInterval: 100 * time.Millisecond},
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	moved := watcher.Subscribe()
	go watcher.Run()
	defer watcher.Stop()
	state := next(t, moved)
	if !state.DataplaneFeatures["DATAPLANE_FEATURES_ENVOY_BOOTSTRAP_CONFIGURATION"] {
		t.Errorf("the features are %v", state.DataplaneFeatures)
	}
	servers, err := pbserverdiscovery.NewServerDiscoveryServiceClient(state.GRPCConn).WatchServers(t.Context(), &pbserverdiscovery.WatchServersRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for known := []string(nil); !slices.Equal(known, all); { // until the leader has written all of them into the catalog
		list, err := servers.Recv()
		if err != nil {
			t.Fatal(err)
		}
		known = nil
		for _, s := range list.GetServers() {
			known = append(known, s.GetAddress())
		}
		slices.Sort(known)
	}

	for _, end := range []func(*agenttest.Agent){(*agenttest.Agent).Kill, (*agenttest.Agent).Terminate} {
		host, _, err := net.SplitHostPort(state.Address.String())
		if err != nil {
			t.Fatal(err)
		}
		end(c.Servers[slices.Index(all, host)])
		for before := state.Address.String(); state.Address.String() == before; {
			state = next(t, moved)
		}
		if _, err := pbdataplane.NewDataplaneServiceClient(state.GRPCConn).GetSupportedDataplaneFeatures(t.Context(), &pbdataplane.GetSupportedDataplaneFeaturesRequest{}); err != nil {
			t.Errorf("after %s was lost: %v", host, err)
		}
		t.Logf("the client went from %s to %v", host, state.Address)
	}
}

// next waits until a client has a server.
func next(t *testing.T, moved <-chan discovery.State) discovery.State {
	t.Helper()
	select {
	case state := <-moved:
		return state
	case <-time.After(agenttest.Patience):
		t.Fatal("the client finds no server")
		return discovery.State{}
	}
}
