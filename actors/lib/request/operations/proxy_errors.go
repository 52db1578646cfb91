package operations

import (
	"context"
	"errors"
	"slices"

	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
	"github.com/actor-consul/consul/actors/lib/rules/acl"
	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Mesh configures the operations on proxies. With the zero value, they fail.
type Mesh struct {
	Actor ask.Address[messages.Mesh] // configures this agent's proxies, and keeps the errors that agents report
}

var errNoMesh = errors.New("the leader does not collect proxy errors: it needs connect.enabled, and ports.grpc_tls or ports.grpc")

// ReportProxyErrors sends an agent's proxy errors, such as NACKs, to the leader, which keeps them in memory.
var ReportProxyErrors = &dispatch.Operation[wire.ProxyErrorsRequest, struct{}]{
	Method: "Mesh.ReportTroubles", Traits: endpoint.Background,
	Needs: func(args *wire.ProxyErrorsRequest) acl.Right { return acl.NodeWrite(args.Agent) },
	Run: func(ctx context.Context, a dispatch.Access, args *wire.ProxyErrorsRequest, _ *struct{}) error {
		mesh := dispatch.Feature[Mesh](a).Actor
		if !mesh.Exists() {
			return errNoMesh
		}
		_, err := ask.Do(ctx, mesh, &messages.RecordProxyErrors{Agent: args.Agent, Errors: args.Troubles})
		return err
	},
}

// ProxyErrors returns the proxy errors that agents have reported, for the services that the caller may read.
var ProxyErrors = &dispatch.Operation[wire.DCSpecificRequest, wire.ProxyErrors]{
	Method: "Mesh.Troubles",
	Needs:  dispatch.Needs[wire.DCSpecificRequest](acl.MeshRead),
	Run: func(ctx context.Context, a dispatch.Access, _ *wire.DCSpecificRequest, reply *wire.ProxyErrors) error {
		mesh := dispatch.Feature[Mesh](a).Actor
		if !mesh.Exists() {
			return errNoMesh
		}
		all, err := ask.Do(ctx, mesh, &messages.ListProxyErrors{})
		reply.Troubles = slices.DeleteFunc(all, func(t wire.ProxyError) bool { return a.May(acl.ServiceRead(t.Service)) != nil })
		return err
	},
}
