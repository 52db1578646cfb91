// Package operations declares the RPC methods of the features that call an actor or an external service: logins, credentials,
// maintenance, peering, proxies, traffic figures and the status. Package dispatch forwards and executes them.
//
// A feature keeps its actor addresses and its state in one struct. The supervisor lists that struct in dispatch.Config.Features, and the
// feature's operations get it with dispatch.Feature.
package operations

import (
	"slices"

	"github.com/actor-consul/consul/actors/lib/request/dispatch"
	"github.com/actor-consul/consul/actors/lib/request/endpoint"
)

// All lists every operation that port 8300 serves.
var All = slices.Concat(dispatch.Operations, []endpoint.Method{
	ACLLogin, ACLOIDCAuthURL, ACLOIDCCallback, AutoConfigure, IntentionApplyByName, IntentionApplyCAS,
	CredentialsSync, CredentialsStatus, CredentialsRotate, CredentialsRemove, JoinTokenCreate, JoinTokenList, JoinTokenRevoke,
	Maintenance, PeeringEstablish, PeeringDescribe, ReportProxyErrors, ProxyErrors, catalogProxies, ReportTraffic, Traffic,
	operatorStatus, reportStatus, SnapshotStored, recordBackup, operatorTop,
})

// Logins holds the state of the login operations. The zero value is ready for use.
type Logins = issuers

// WithoutActors returns the dispatch.Config.Features of an Invoker that runs outside an agent.
func WithoutActors() []any {
	return []any{new(AutoConfig), new(Conditions), new(Credentials), new(Logins), new(Mesh), new(Orders), new(Peering), new(Telemetry)}
}
