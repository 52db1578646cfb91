package http

import (
	consul "github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/actors/http/promtraffic"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// trafficPrometheus returns the Prometheus server that completes the request's figures, if there is one. It skips other datacenters,
// where the token may have different permissions.
func (r *request) trafficPrometheus() (server messages.MetricsProxy, ok bool) {
	server = r.api.settings.Load().MetricsProxy
	return server, server.Prometheus && server.BaseURL != "" && r.datacenter() == r.api.cfg.Facts.Datacenter
}

// addPrometheusTraffic adds the traffic of proxies that do not report, if Prometheus is configured.
func (r *request) addPrometheusTraffic(traffic *trafficrpc.Traffic) {
	server, ok := r.trafficPrometheus()
	if !ok {
		return
	}
	f := filter{r, r.rights()}
	sees := func(s telemetry.Service) bool { return f.showsIf(endpoint.SeesTraffic(f.rights, s)) }
	r.api.prometheus.Complete(r.Context(), &traffic.Summary, promtraffic.Request{
		Server: server, Datacenter: r.datacenter(), Service: r.param("service"), Series: r.flag("series"),
		Resolvers: r.serviceResolvers, Sees: sees, Hide: traffic.Hidden.Recorder(r.param("service"), r.flag("failing"), sees),
	})
}

// serviceResolvers returns the service resolvers that the request's token may read.
func (r *request) serviceResolvers() ([]wire.ConfigEntry, error) {
	args, reply := &wire.ConfigEntryQuery{Kind: consul.ServiceResolver, Datacenter: r.datacenter()}, new(wire.IndexedConfigEntries)
	args.AllowStale = true
	err := dispatch.Read(r.Context(), r.access(), endpoint.ConfigEntryList, args, reply)
	return reply.Entries, err
}
