package operations

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/memory"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/trafficrpc"
)

const (
	// maxTrafficRequests limits the reports and reads that wait in the telemetry actor's mailbox.
	maxTrafficRequests = 2048
	trafficTimeout     = 10 * time.Second
	// maxRejected is the number of services that a receipt lists.
	maxRejected = 5
)

// Telemetry configures the operations on traffic figures. With the zero value, they fail.
type Telemetry struct {
	Actor ask.Address[messages.Telemetry] // keeps the figures while this server leads

	waiting atomic.Int64
	proxies endpoint.ProxyCache
}

var errNoTraffic = errors.New("the leader does not collect traffic figures: set connect.enabled on the servers")

// ReportTraffic sends the traffic figures of an agent's proxies to the leader, which keeps them in memory.
var ReportTraffic = &dispatch.Operation[trafficrpc.Report, trafficrpc.Receipt]{
	Method: "Mesh.ReportTraffic",
	Traits: endpoint.Background | endpoint.NoLimit, // reports must not use up the limit for writes; see maxTrafficRequests
	Needs:  func(args *trafficrpc.Report) acl.Right { return acl.NodeWrite(args.Agent) },
	Run: func(ctx context.Context, a dispatch.Access, args *trafficrpc.Report, reply *trafficrpc.Receipt) error {
		view, rights, store := a.Agent().View(), a.Rights(), &trafficrpc.StoreReport{Report: args}
		for _, service := range args.Services {
			if verified, ok := endpoint.VerifyTraffic(view, rights, service); ok {
				store.Verified = append(store.Verified, verified)
				continue
			}
			metric.TrafficRejected.Add(1)
			if len(reply.Rejected) < maxRejected {
				reply.Rejected = append(reply.Rejected, service.Service)
			}
		}
		stored, err := askTelemetry(ctx, a, store)
		reply.Interval, reply.Store = stored.Interval, stored.Store
		return err
	},
}

// Traffic returns the leader's traffic figures for the services that the caller may read.
var Traffic = &dispatch.Operation[trafficrpc.Query, trafficrpc.Response]{
	Method: "Mesh.Traffic",
	Needs:  dispatch.Needs[trafficrpc.Query](acl.AnyToken),
	Run: func(ctx context.Context, a dispatch.Access, args *trafficrpc.Query, reply *trafficrpc.Response) error {
		if args.Window < 0 || args.Window > trafficrpc.MaxWindow {
			return fmt.Errorf("invalid window %v: it must be between 0 and %v", args.Window, trafficrpc.MaxWindow)
		}
		figures, err := askTelemetry(ctx, a, &trafficrpc.TakeSnapshot{Query: *args})
		if err != nil {
			return err
		}
		reserve := func(bytes int64) error { return memory.Of(ctx).Take(ctx, bytes) }
		env, proxies := a.Env(ctx), &dispatch.Feature[Telemetry](a).proxies
		if err := proxies.SummarizeTraffic(env, figures, args, reserve, reply); err != nil {
			return err
		}
		if !args.Failing {
			proxies.AddCoverage(env, figures, args, reply)
		}
		return nil
	},
}

// askTelemetry sends a request to the telemetry actor, unless too many are already waiting. It keeps waiting if the caller
// disconnects, because the request still occupies the mailbox.
func askTelemetry[R any](ctx context.Context, a dispatch.Access, request messages.Request[messages.Telemetry, R]) (none R, err error) {
	t := dispatch.Feature[Telemetry](a)
	if !t.Actor.Exists() {
		return none, errNoTraffic
	}
	defer t.waiting.Add(-1)
	if t.waiting.Add(1) > maxTrafficRequests {
		return none, messages.ErrOverloaded
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), trafficTimeout)
	defer cancel()
	return ask.Do(ctx, t.Actor, request)
}
