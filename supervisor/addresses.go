package supervisor

import (
	"github.com/actor-consul/consul/actors/agent/audit"
	"github.com/actor-consul/consul/actors/agent/certs"
	"github.com/actor-consul/consul/actors/agent/coordinate"
	"github.com/actor-consul/consul/actors/agent/event"
	"github.com/actor-consul/consul/actors/agent/files"
	"github.com/actor-consul/consul/actors/agent/handler"
	"github.com/actor-consul/consul/actors/agent/inherit"
	"github.com/actor-consul/consul/actors/agent/job"
	"github.com/actor-consul/consul/actors/agent/local"
	"github.com/actor-consul/consul/actors/agent/logs"
	"github.com/actor-consul/consul/actors/agent/router"
	"github.com/actor-consul/consul/actors/agent/status"
	"github.com/actor-consul/consul/actors/agent/tokens"
	"github.com/actor-consul/consul/actors/connect/authority"
	"github.com/actor-consul/consul/actors/connect/federation"
	"github.com/actor-consul/consul/actors/connect/grpc"
	"github.com/actor-consul/consul/actors/connect/mesh"
	"github.com/actor-consul/consul/actors/connect/peering"
	"github.com/actor-consul/consul/actors/connect/telemetry"
	"github.com/actor-consul/consul/actors/dns"
	"github.com/actor-consul/consul/actors/health"
	"github.com/actor-consul/consul/actors/http"
	"github.com/actor-consul/consul/actors/leave"
	"github.com/actor-consul/consul/actors/lib/actorkit/ask"
	"github.com/actor-consul/consul/actors/raft"
	"github.com/actor-consul/consul/actors/rpc"
	"github.com/actor-consul/consul/actors/server/autopilot"
	"github.com/actor-consul/consul/actors/server/issuer"
	"github.com/actor-consul/consul/actors/server/leader"
	"github.com/actor-consul/consul/actors/server/replication"
	"github.com/actor-consul/consul/actors/server/session"
	"github.com/actor-consul/consul/actors/serverrpc"
	"github.com/actor-consul/consul/messages"
)

// actorName is the name of an actor that handles protocol P.
type actorName[P any] string

// Only this table pairs an actor's name with its protocol. Every address comes from it.
var (
	toAudit      = declare[messages.Audit](audit.Name)
	toAuthority  = declare[messages.Authority](authority.Name)
	toAutopilot  = declare[messages.Autopilot](autopilot.Name)
	toCerts      = declare[messages.Certs](certs.Name)
	toCoordinate = declare[messages.Coordinate](coordinate.Name)
	toDNS        = declare[messages.DNS](dns.Name)
	toEvent      = declare[messages.Event](event.Name)
	toGRPC       = declare[messages.GRPC](grpc.Name)
	toHandler    = declare[messages.Handler](handler.Name)
	toHealth     = declare[messages.Health](health.Name)
	toHTTP       = declare[messages.HTTP](http.Name)
	toIssuer     = declare[messages.Issuer](issuer.Name)
	toJob        = declare[messages.Job](job.Name)
	toLAN        = declare[messages.Gossip](lanName)
	toLeave      = declare[messages.Leave](leave.Name)
	toLocal      = declare[messages.Local](local.Name)
	toLogs       = declare[messages.Logs](logs.Name)
	toMesh       = declare[messages.Mesh](mesh.Name)
	toPeering    = declare[messages.Peering](peering.Name)
	toRaft       = declare[messages.Raft](raft.Name)
	toRouter     = declare[messages.Router](router.Name)
	toRPC        = declare[messages.RPC](rpc.Name)
	toServerRPC  = declare[messages.ServerRPC](serverrpc.Name)
	toSession    = declare[messages.Session](session.Name)
	toStatus     = declare[messages.Status](status.Name)
	toSupervisor = declare[messages.Supervisor](Name)
	toTelemetry  = declare[messages.Telemetry](telemetry.Name)
	toTokens     = declare[messages.Tokens](tokens.Name)
	toWAN        = declare[messages.Gossip](wanName)

	// These actors receive only events.
	_ = declare[messages.Federation](federation.Name)
	_ = declare[messages.Files](files.Name)
	_ = declare[messages.Inherit](inherit.Name)
	_ = declare[messages.LeaderActor](leader.Name)
	_ = declare[messages.Replication](replication.Name)
)

// declared holds a function for each row of that table, which returns the actor's address.
var declared []func(b *builder, sender string) ask.Receiver

func declare[P any](name string) actorName[P] {
	declared = append(declared, func(b *builder, sender string) ask.Receiver { return b.address(actorName[P](name), sender) })
	return actorName[P](name)
}

// shared is the sender for code that several actors use, such as the dispatcher.
const shared = ""

// address returns the address that sender uses to reach an actor, whether that has started or not. If the tree does not have the
// actor, the address is empty.
func (b *builder) address[P any](to actorName[P], sender string) ask.Address[P] {
	if !b.has(string(to)) {
		return ask.Address[P]{}
	}
	address := ask.At[P](b.sys, b.sys.NewLocalPID(path(string(to))))
	if sender == shared {
		return address
	}
	return address.From(b.sys.NewLocalPID(path(sender)))
}

// everyActor returns the candidates for sender's events.
func (b *builder) everyActor(sender string) (all []ask.Receiver) {
	for _, address := range declared {
		all = append(all, address(b, sender))
	}
	return all
}
