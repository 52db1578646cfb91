//go:build browser

package browser

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	reporting "github.com/actor-consul/consul/actors/lib/mesh/report"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
	"github.com/actor-consul/consul/messages/telemetry"
)

const exampleNode = "elm"

// registerExample stores an example mesh, with one instance of each service.
func registerExample(t *testing.T, a *agenttest.Agent, services []string, calls []meshCall) {
	t.Helper()
	ops := api.TxnOps{{Node: &api.NodeTxnOp{Verb: api.NodeSet, Node: api.Node{Node: exampleNode, Address: "10.1.10.2"}}}}
	egress := &api.TerminatingGatewayConfigEntry{Kind: api.TerminatingGateway, Name: "egress"}
	entries := []api.ConfigEntry{egress}
	for _, name := range services {
		own := slices.DeleteFunc(slices.Clone(calls), func(c meshCall) bool { return c.from != name || c.seen })
		for _, s := range exampleRegistrations(name, own) {
			ops = append(ops, &api.TxnOp{Service: &api.ServiceTxnOp{Verb: api.ServiceSet, Node: exampleNode, Service: s}})
		}
		switch {
		case name == downService:
			check := api.HealthCheck{Node: exampleNode, CheckID: name, Name: "HTTP", ServiceID: name, Status: api.HealthCritical, Output: "connection refused"}
			ops = append(ops, &api.TxnOp{Check: &api.CheckTxnOp{Verb: api.CheckSet, Check: check}})
		case slices.Contains(externalServices, name):
			egress.Services = append(egress.Services, api.LinkedService{Name: name})
		case isIngress(name):
			ingress := &api.IngressGatewayConfigEntry{Kind: api.IngressGateway, Name: name}
			for i, c := range own {
				ingress.Listeners = append(ingress.Listeners, api.IngressListener{Port: 8443 + i, Services: []api.IngressService{{Name: c.to}}})
			}
			entries = append(entries, ingress)
		}
	}
	for _, c := range calls {
		if c.denied {
			entries = append(entries, &api.ServiceIntentionsConfigEntry{Kind: api.ServiceIntentions, Name: c.to, Sources: []*api.SourceIntention{{Name: c.from, Action: api.IntentionActionDeny}}})
		}
	}
	for some := range slices.Chunk(ops, 64) {
		if ok, response, _, err := a.Client().Txn().Txn(some, nil); !ok {
			t.Fatal(response, err)
		}
	}
	a.WriteConfig(t, entries...)
}

// exampleRegistrations returns a service and, last, its proxy if it has one.
func exampleRegistrations(name string, calls []meshCall) []api.AgentService {
	service := api.AgentService{ID: name, Service: name, Port: 8080}
	switch {
	case name == "egress":
		service.Kind = api.ServiceKindTerminatingGateway
	case isIngress(name):
		service.Kind = api.ServiceKindIngressGateway
	case !slices.Contains(externalServices, name):
		config := &api.AgentServiceConnectProxyConfig{DestinationServiceName: name, DestinationServiceID: name}
		for i, c := range calls {
			config.Upstreams = append(config.Upstreams, api.Upstream{DestinationName: c.to, LocalBindPort: 9100 + i})
		}
		id := name + "-sidecar-proxy"
		return []api.AgentService{service, {ID: id, Service: id, Kind: api.ServiceKindConnectProxy, Port: 21000, Proxy: config}}
	}
	return []api.AgentService{service}
}

// simulateProxies reports an example's traffic until the test ends, with the gRPC method that the built-in proxy uses.
func simulateProxies(t *testing.T, a *agenttest.Agent, services []string, calls []meshCall) {
	t.Helper()
	conn, err := grpc.NewClient(a.GRPCAddr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	var summary telemetry.Summary // the simulated traffic starts with the collection, so that the rates are as specified
	a.Await("the traffic figures", func() bool {
		_, err := a.Client().Raw().Query("/v1/connect/traffic", &summary, nil)
		return err == nil && !summary.Since.IsZero()
	})
	var proxies sync.WaitGroup
	t.Cleanup(func() {
		proxies.Wait()
		conn.Close()
	})
	for _, name := range services {
		if strings.HasPrefix(name, "legacy-") || slices.Contains(externalServices, name) {
			continue
		}
		own := slices.DeleteFunc(slices.Clone(calls), func(c meshCall) bool { return c.from != name || c.rate == 0 })
		proxies.Go(func() {
			if err := simulateProxy(t.Context(), conn, name, own, summary.Since); t.Context().Err() == nil {
				t.Errorf("the proxy of %s cannot report: %v", name, err)
			}
		})
	}
}

// reportSlots keeps the simulated proxies, which share an address, below the agent's limit for pending calls.
var reportSlots = make(chan struct{}, 32)

func simulateProxy(ctx context.Context, conn *grpc.ClientConn, service string, calls []meshCall, start time.Time) error {
	registered := exampleRegistrations(service, nil)
	source := reporting.Source{Node: exampleNode, ID: registered[len(registered)-1].ID, Service: service}
	for reported := time.Duration(0); ctx.Err() == nil; wallclock.Pause(ctx, reporting.MinInterval) {
		var samples []telemetry.Sample
		now := time.Since(start)
		for _, c := range calls {
			samples = append(samples, c.sample(reported, now))
		}
		data, err := reporting.Encode(source, samples)
		if reported = now; err == nil {
			reportSlots <- struct{}{}
			err = conn.Invoke(ctx, reporting.FullMethod, wrapperspb.Bytes(data), new(durationpb.Duration))
			<-reportSlots
		}
		if err != nil {
			return err
		}
	}
	return nil
}
