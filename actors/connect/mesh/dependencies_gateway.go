package mesh

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/lib/mesh/apigateway"
	"github.com/actor-consul/consul/actors/lib/mesh/proxy"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/request/watch"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
	"github.com/actor-consul/consul/messages/wire"
)

// servicesAt watches the services that an ingress or terminating gateway serves.
type servicesAt struct{ gateway string }

func (dep servicesAt) watch(ctx context.Context, s *source, deliver func(any, error)) {
	read(ctx, s, s.caller, endpoint.GatewayServices, &wire.ServiceSpecificRequest{Datacenter: s.Datacenter, ServiceName: dep.gateway}, nil, deliver)
}

// boundRoutesOf watches the routes bound to an API gateway's listeners.
type boundRoutesOf struct{ gateway string }

func (dep boundRoutesOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	args := &wire.ConfigEntryQuery{Datacenter: s.Datacenter, Kind: wire.BoundAPIGateway, Name: dep.gateway}
	read(ctx, s, agent, endpoint.ConfigEntryGet, args, func(reply *wire.ConfigEntryResponse) any { return apigateway.BoundBy(reply.Entry) }, deliver)
}

// httpRoutes watches all http-route entries. The result is a list of them.
type httpRoutes struct{}

func (httpRoutes) watch(ctx context.Context, s *source, deliver func(any, error)) {
	read(ctx, s, agent, endpoint.ConfigEntryList, &wire.ConfigEntryQuery{Datacenter: s.Datacenter, Kind: api.HTTPRoute}, httpRoutesIn, deliver)
}

// ownRoutes is httpRoutes with the gateway's token. It fails if ACLs hide the routes.
type ownRoutes struct{}

var errRoutesHidden = fmt.Errorf("%w: the gateway's token needs mesh:read to read http-route entries", wire.ErrPermissionDenied)

func (ownRoutes) watch(ctx context.Context, s *source, deliver func(any, error)) {
	args := &wire.ConfigEntryQuery{Datacenter: s.Datacenter, Kind: api.HTTPRoute}
	watch.Read(ctx, s.Watches, s.caller, endpoint.ConfigEntryList, args, func(u watch.Update[wire.IndexedConfigEntries]) {
		if u.Err != nil || u.Reply.ResultsFilteredByACLs {
			deliver(nil, cmp.Or(u.Err, errRoutesHidden))
		} else {
			deliver(httpRoutesIn(u.Reply), nil)
		}
	})
}

func httpRoutesIn(reply *wire.IndexedConfigEntries) any {
	var all []*api.HTTPRouteConfigEntry
	for _, e := range reply.Entries {
		if route, ok := wire.PlainEntry(e).(*api.HTTPRouteConfigEntry); ok {
			all = append(all, route)
		}
	}
	return &all
}

// validityOf watches whether an inline certificate is valid. Proxies select their certificates for each new snapshot, so they
// need one when that changes.
type validityOf struct {
	entry *api.InlineCertificateConfigEntry
}

func (dep validityOf) watch(ctx context.Context, _ *source, deliver func(any, error)) {
	c, err := proxy.ParseInline(dep.entry)
	if err != nil { // the proxy reports it
		deliver(new(false), nil)
		return
	}
	now := time.Now()
	deliver(new(proxy.ValidAt(c, now)), nil)
	go func() {
		for _, date := range []time.Time{c.NotBefore, c.NotAfter} {
			if date.After(now) && wallclock.Sleep(ctx, date, 0) {
				deliver(new(proxy.ValidAt(c, date)), nil)
			}
		}
	}()
}

// services watches the list of all services.
type services struct{}

func (services) watch(ctx context.Context, s *source, deliver func(any, error)) {
	read(ctx, s, s.caller, endpoint.ServiceList, &wire.DCSpecificRequest{Datacenter: s.Datacenter}, nil, deliver)
}

// plainInstancesOf watches a service's instances, whether or not they are in the mesh.
type plainInstancesOf struct{ service, datacenter, filter string }

func (dep plainInstancesOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	args := &wire.ServiceSpecificRequest{Datacenter: dep.datacenter, ServiceName: dep.service, QueryOptions: wire.QueryOptions{Filter: dep.filter}}
	read(ctx, s, s.caller, endpoint.HealthServiceNodes, args, func(reply *wire.IndexedCheckServiceNodes) any { return &proxy.Instances{Nodes: reply.Nodes} }, deliver)
}

// serviceSettingsOf watches the settings that config entries define for a service.
type serviceSettingsOf struct{ service string }

func (dep serviceSettingsOf) watch(ctx context.Context, s *source, deliver func(any, error)) {
	read(ctx, s, s.caller, endpoint.ResolveServiceConfig, &wire.ServiceConfigRequest{Name: dep.service, Datacenter: s.Datacenter}, nil, deliver)
}

// federatedGateways watches the mesh gateways in the federation states. The result maps datacenters to gateways.
type federatedGateways struct{}

func (federatedGateways) watch(ctx context.Context, s *source, deliver func(any, error)) {
	read(ctx, s, s.caller, endpoint.FederationGateways, &wire.DCSpecificRequest{Datacenter: s.Datacenter}, func(reply *wire.DatacenterIndexedCheckServiceNodes) any {
		all := map[string]*proxy.Instances{}
		for name, nodes := range reply.DatacenterNodes {
			all[name] = &proxy.Instances{Nodes: nodes}
		}
		return &all
	}, deliver)
}

// datacenters polls the list of datacenters. The result is sorted by name.
type datacenters struct{}

// datacentersInterval is how often the datacenters are listed. They are not in the state store, so they cannot be watched.
const datacentersInterval = 30 * time.Second

func (datacenters) watch(ctx context.Context, s *source, deliver func(any, error)) {
	go func() {
		var last []string
		for ctx.Err() == nil {
			var names []string
			delay := datacentersInterval
			err := dispatch.Do(ctx, s.Invoker.As(agent), dispatch.ListDatacenters, &wire.DatacentersRequest{}, &names)
			slices.Sort(names) // they arrive sorted by round-trip time
			switch {
			case err != nil:
				deliver(nil, err)
				last, delay = nil, maxBackoff
			case !slices.Equal(names, last):
				last = names
				deliver(&names, nil)
			}
			wallclock.Pause(ctx, delay)
		}
	}()
}
