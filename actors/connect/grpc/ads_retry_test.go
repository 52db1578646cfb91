package grpc

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"

	"github.com/actor-consul/consul/actors/connect/grpc/delta"
	"github.com/actor-consul/consul/actors/connect/grpc/envoy"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/state"
	"github.com/actor-consul/consul/messages"
)

// rejectingEnvoy accepts only fallbacks until it is repaired.
type rejectingEnvoy struct {
	discovery.AggregatedDiscoveryService_DeltaAggregatedResourcesServer
	requests chan *discovery.DeltaDiscoveryRequest
	repaired atomic.Bool
	pushes   atomic.Int64
}

func (*rejectingEnvoy) Context() context.Context {
	authorized := new(call)
	authorized.authorizing.Do(func() {})
	return context.WithValue(context.Background(), callKey{}, authorized)
}

func (e *rejectingEnvoy) Send(r *discovery.DeltaDiscoveryResponse) error {
	e.pushes.Add(1)
	reply := &discovery.DeltaDiscoveryRequest{TypeUrl: r.GetTypeUrl(), ResponseNonce: r.GetNonce()}
	if !e.repaired.Load() && !strings.Contains(r.String(), "consul.refusal") {
		reply.ErrorDetail = &statuspb.Status{Message: "Invalid path: /late"}
	}
	e.requests <- reply
	return nil
}

func TestRejectedResourcesAreRetriedQuietly(t *testing.T) {
	for _, kind := range []envoy.Kind{envoy.Listener, envoy.Cluster} {
		synctest.Test(t, func(t *testing.T) {
			core, logged := observer.New(zap.InfoLevel)
			e, ended := &rejectingEnvoy{requests: make(chan *discovery.DeltaDiscoveryRequest, 1)}, make(chan error)
			p := &envoyStream{
				services: &services{builds: newBuildSlots()}, stream: e, log: zap.New(core), id: "web-proxy", hasSlot: true, state: delta.New(),
				access:   dispatch.New(dispatch.Config{View: state.NewStore().View}).As(acl.Token("")),
				requests: e.requests, updates: make(watch.Latest[proxy.Update], 1), status: new(messages.Published[messages.ProxyStream]),
			}
			p.status.Publish(new(messages.ProxyStream))
			p.updates.Put(proxy.Update{Snapshot: snapshot()})
			e.requests <- &discovery.DeltaDiscoveryRequest{TypeUrl: kind.TypeURL()}
			go func() { _ = p.serve(ended) }()
			defer func() { ended <- io.EOF }()
			synctest.Wait()

			broken, lines := p.status.Load(), logged.Len()
			time.Sleep(time.Hour)
			if n := e.pushes.Load(); n < 60 || n > 260 || p.status.Load() != broken || logged.Len() != lines {
				t.Errorf("after %d pushes, the status is %+v instead of %+v, with %d new log lines", n, p.status.Load(), broken, logged.Len()-lines)
			}
			e.repaired.Store(true)
			time.Sleep(2 * maxNACKBackoff)
			e.pushes.Store(0)
			time.Sleep(time.Hour)
			if s := p.status.Load(); s.Refusing || s.Problem != "" || e.pushes.Load() > 0 {
				t.Errorf("the repaired proxy gets %d pushes, and its status is %+v", e.pushes.Load(), s)
			}
		})
	}
}
