package supervisor

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/consul/api"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/actors/agent/router"
	"github.com/actor-consul/consul/actors/lib/actorkit/actortest"
	"github.com/actor-consul/consul/messages"
)

// TestStoppingServerIsAvoided checks that the router learns of an orderly stop without a failed call, which would take the whole dial
// timeout at a silent address.
func TestStoppingServerIsAvoided(t *testing.T) {
	t.Parallel()
	for _, dc := range []string{"dc1", "dc2"} {
		server := newSite(t)
		server.start()

		cfg, sys := newSite(t).cfg, actortest.System(t)
		cfg.Logger = zap.NewNop()
		b := newBuilder(cfg, sys)
		t.Cleanup(b.end)
		t.Cleanup(b.pool.Close)
		b.dialer.TLS = func(string) (*tls.Config, error) { return nil, nil } // the certs actor does not run
		b.routes.Publish(&messages.Routes{Servers: map[string][]messages.Server{
			dc: {{Addr: netip.MustParseAddrPort("127.0.0.1:1")}, {Addr: server.addr["serverrpc"]}},
		}})
		failed := make(chan messages.ServerFailed, 2)
		_, err := sys.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
			if msg, ok := ctx.Message().(*messages.ServerFailed); ok {
				failed <- *msg
			}
		}), path(router.Name))
		if err != nil {
			t.Fatal(err)
		}

		_, err = b.pool.RaftStats(t.Context(), server.at("serverrpc"))
		if err != nil || len(failed) > 0 {
			t.Fatalf("a call to the running server: %v, with %d reports", err, len(failed))
		}
		server.tell("serverrpc", &messages.Drain{Budget: time.Minute})
		server.await("the report to the router", func() bool { return len(failed) > 0 })
		got, want := <-failed, messages.ServerFailed{Datacenter: dc, Address: server.at("serverrpc")}
		if got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

// TestStoppingServerIsReported holds each server in the first step of its plan. `consul operator ok-to-stop` relies on the node status.
func TestStoppingServerIsReported(t *testing.T) {
	shortenSteps(t, "grpc", time.Hour)
	first, second := newSite(t), newSite(t)
	second.cfg.Node.Name, second.cfg.Node.ID = "second", "6f6c1ae0-52b0-4b5e-8c8e-5a4e1d0f0a02"
	second.cfg.Raft.Bootstrap, second.follows = false, true
	second.cfg.Settings.RetryJoin = map[messages.Pool]messages.RetryJoin{messages.LAN: {Addresses: []string{first.at("lan")}}}
	first.start(intercept("grpc", receives[*messages.Drain]))
	second.start(intercept("grpc", receives[*messages.Drain]))
	awaitVoters := func(want map[string]string) {
		t.Helper()
		first.await(fmt.Sprint("the voters ", want), func() bool {
			var state api.AutopilotState
			err := json.Unmarshal([]byte(first.get("/v1/operator/autopilot/state")), &state)
			got := map[string]string{}
			for _, id := range state.Voters {
				got[state.Servers[id].Name] = state.Servers[id].NodeStatus
			}
			return err == nil && maps.Equal(got, want)
		})
	}
	awaitVoters(map[string]string{"site": "alive", "second": "alive"})

	_, err := second.agent.Drain(t.Context(), "a test")
	if err != nil {
		t.Fatal(err)
	}
	awaitVoters(map[string]string{"site": "alive", "second": "leaving"})

	_, err = first.agent.Leave(t.Context(), "a test")
	if err != nil {
		t.Fatal(err)
	}
	awaitVoters(map[string]string{"site": "leaving", "second": "leaving"})
}
