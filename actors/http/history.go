package http

import (
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes about earlier states. Consul has none of them.
var (
	keyHistory = query[wire.KeyHistoryRequest, wire.KeyHistory]{
		read: endpoint.KVHistory,
		args: func(r *request, args *wire.KeyHistoryRequest) error {
			args.Datacenter, args.Key, args.Recurse, args.Values = r.datacenter(), r.param("key"), r.flag("recurse"), r.flag("values")
			if args.Key == "" && !args.Recurse {
				return missing("key name")
			}
			return nil
		},
		show: func(_ *request, reply *wire.KeyHistory) (*answer, error) {
			return jsonAnswer(orEmpty(reply.Versions)), nil
		},
	}.handle

	healthHistory = query[wire.ServiceSpecificRequest, wire.IndexedHealthHistory]{
		read: endpoint.HealthHistory,
		args: func(r *request, args *wire.ServiceSpecificRequest) error {
			args.Datacenter, args.ServiceName = r.datacenter(), r.param("service")
			return nil
		},
		show: func(_ *request, reply *wire.IndexedHealthHistory) (*answer, error) {
			shown := reply.History
			shown.Services = orEmpty(shown.Services)
			return jsonAnswer(shown), nil
		},
	}.handle
)
