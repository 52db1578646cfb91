package http

import (
	"fmt"
	"maps"
	"net/http"
	"time"

	"github.com/actor-consul/consul/actors/http/ui"
	"github.com/actor-consul/consul/actors/lib/request/operations"
	"github.com/actor-consul/consul/messages/trafficrpc"
	"github.com/actor-consul/consul/messages/wire"
)

// connectTraffic returns the traffic figures of the service mesh. Consul has no such route.
func connectTraffic(r *request) (*answer, error) {
	ans, err := operation[trafficrpc.Query, trafficrpc.Response]{do: operations.Traffic, args: trafficArgs, show: showTraffic}.handle(r)
	if wire.IsUnknownMethod(err) {
		return nil, newError(http.StatusNotImplemented,
			"A server runs HashiCorp Consul, which does not collect traffic figures: upgrade the servers")
	}
	return ans, err
}

func trafficArgs(r *request, args *trafficrpc.Query) error {
	args.AllowStale = false // only the leader has the figures
	args.Datacenter, args.Service, args.Series = r.datacenter(), r.param("service"), r.flag("series")
	if r.has("service") && args.Service == "" {
		return newError(http.StatusBadRequest, "?service is empty: name a service, or omit the parameter to get all")
	}
	if args.Series && args.Service == "" {
		return newError(http.StatusBadRequest, "?series requires ?service=NAME, because time series for the whole mesh would be too large")
	}
	if r.flag("failing") && args.Service != "" {
		return newError(http.StatusBadRequest, "?failing cannot be combined with ?service: omit one of them")
	}
	_, merges := r.trafficPrometheus()
	args.Failing = r.flag("failing") && !merges // adding pairs from Prometheus requires the coverage and the healthy pairs
	// A service's pages need to know only whether any unrelated proxy is silent.
	args.Involved = ui.FromPage(r.Context()) && args.Service != "" && !merges
	if r.has("window") {
		window, err := time.ParseDuration(r.param("window"))
		if err != nil || window <= 0 || window > trafficrpc.MaxWindow {
			return newError(http.StatusBadRequest, fmt.Sprintf("Invalid value for ?window: %q; use a positive duration of at most 1h, such as 5m", r.param("window")))
		}
		args.Window = window
	}
	return nil
}

func showTraffic(r *request, reply *trafficrpc.Response) (*answer, error) {
	if reply.ResultsFilteredByACLs {
		r.out.Header().Set("X-Consul-Results-Filtered-By-ACLs", "true")
	}
	summary := &trafficrpc.Traffic{Summary: reply.Summary, Hidden: trafficrpc.Hidden{}}
	maps.Copy(summary.Hidden, reply.Hidden)
	r.addPrometheusTraffic(summary)
	if r.flag("failing") {
		summary.Pairs, summary.Coverage = trafficrpc.OnlyFailing(summary.Pairs), nil
	}
	summary.Pairs, summary.Coverage = orEmpty(summary.Pairs), orEmpty(summary.Coverage)
	return jsonAnswer(summary), nil
}
