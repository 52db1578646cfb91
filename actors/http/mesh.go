package http

import (
	"net/http"

	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/messages/wire"
)

// The routes of the service mesh. This agent runs no proxies. It finds the proxies and
// mesh-capable services that clients have registered, and reads the services behind a gateway
// from the gateway's config entry.
var (
	catalogConnect = query[wire.ServiceSpecificRequest, wire.IndexedServiceNodes]{
		read: endpoint.ServiceNodes, agentCache: true, cacheable: true, encodingName: encodedAs("service"),
		args: func(r *request, args *wire.ServiceSpecificRequest) error {
			args.Connect = true
			return serviceArgs(r, args)
		},
	}.list()

	catalogGatewayServices = query[wire.ServiceSpecificRequest, wire.IndexedGatewayServices]{
		read: endpoint.GatewayServices,
		args: func(r *request, args *wire.ServiceSpecificRequest) error {
			if r.pathSuffix == "" {
				return newError(http.StatusBadRequest, "Missing gateway name")
			}
			return serviceArgs(r, args)
		},
		show: func(_ *request, reply *wire.IndexedGatewayServices) (*answer, error) {
			return jsonAnswer(orEmpty(reply.Services)), nil
		},
	}.handle

	healthConnect = query[wire.ServiceSpecificRequest, wire.IndexedCheckServiceNodes]{
		plainErrors: true, read: endpoint.HealthServiceNodes, agentCache: true, cacheable: true,
		health: healthFilter, encodingName: instancesEncoding,
		args: func(r *request, args *wire.ServiceSpecificRequest) error {
			args.Connect = true
			return serviceArgs(r, args)
		},
	}.list()

	healthIngress = query[wire.ServiceSpecificRequest, wire.IndexedCheckServiceNodes]{
		plainErrors: true, read: endpoint.HealthServiceNodes, agentCache: true, cacheable: true,
		health: healthFilter, encodingName: instancesEncoding,
		args: func(r *request, args *wire.ServiceSpecificRequest) error {
			args.Ingress = true
			return serviceArgs(r, args)
		},
	}.list()
)

// virtualIPRequest lists a service's manual virtual IPs.
type virtualIPRequest struct {
	Service    string
	ManualVIPs []string
}

// assignVirtualIP sets the virtual addresses that a user has chosen for a service.
func assignVirtualIP(r *request) (*answer, error) {
	if err := r.checkTenancy(refuseTenancy); err != nil {
		return nil, err
	}
	var given virtualIPRequest
	if err := r.decode(&given); err != nil {
		return nil, err
	}
	r.audit(audited{Type: "service", Name: given.Service})
	args, reply := &wire.ManualVirtualIPsRequest{Service: given.Service, ManualVIPs: given.ManualVIPs}, new(wire.ManualVirtualIPsResponse)
	args.Datacenter = r.datacenter()
	if err := r.access().Invoke(r.Context(), &endpoint.AssignManualVIPs, args, reply); err != nil {
		return nil, err
	}
	return jsonAnswer(reply), nil
}
