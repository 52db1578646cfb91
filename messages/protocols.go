package messages

// Audit and the following types are the protocols. Each is the set of messages that the actor of that name handles, and the type
// parameter of its address.
type (
	Audit       interface{ toAudit() }
	Authority   interface{ toAuthority() }
	Autopilot   interface{ toAutopilot() }
	Certs       interface{ toCerts() }
	Coordinate  interface{ toCoordinate() }
	DNS         interface{ toDNS() }
	Event       interface{ toEvent() }
	Federation  interface{ toFederation() }
	Files       interface{ toFiles() }
	Gossip      interface{ toGossip() }
	GRPC        interface{ toGRPC() }
	Handler     interface{ toHandler() }
	Health      interface{ toHealth() }
	HTTP        interface{ toHTTP() }
	Inherit     interface{ toInherit() }
	Issuer      interface{ toIssuer() }
	Job         interface{ toJob() }
	LeaderActor interface{ toLeader() } // Leader is a Raft state
	Leave       interface{ toLeave() }
	Local       interface{ toLocal() }
	Logs        interface{ toLogs() }
	Mesh        interface{ toMesh() }
	Peering     interface{ toPeering() }
	Raft        interface{ toRaft() }
	Replication interface{ toReplication() }
	Router      interface{ toRouter() }
	RPC         interface{ toRPC() }
	ServerRPC   interface{ toServerRPC() }
	Session     interface{ toSession() }
	Status      interface{ toStatus() }
	Supervisor  interface{ toSupervisor() }
	Telemetry   interface{ toTelemetry() }
	Tokens      interface{ toTokens() }
)

// ToAudit and the following types are the markers. A message belongs to a protocol if it embeds that protocol's marker.
//
//nolint:unused // only a request needs the embedded field, and some actors take none
type (
	ToAudit       struct{ marker[Audit] }
	ToAuthority   struct{ marker[Authority] }
	ToAutopilot   struct{ marker[Autopilot] }
	ToCerts       struct{ marker[Certs] }
	ToCoordinate  struct{ marker[Coordinate] }
	ToDNS         struct{ marker[DNS] }
	ToEvent       struct{ marker[Event] }
	ToFederation  struct{ marker[Federation] }
	ToFiles       struct{ marker[Files] }
	ToGossip      struct{ marker[Gossip] }
	ToGRPC        struct{ marker[GRPC] }
	ToHandler     struct{ marker[Handler] }
	ToHealth      struct{ marker[Health] }
	ToHTTP        struct{ marker[HTTP] }
	ToInherit     struct{ marker[Inherit] }
	ToIssuer      struct{ marker[Issuer] }
	ToJob         struct{ marker[Job] }
	ToLeader      struct{ marker[LeaderActor] }
	ToLeave       struct{ marker[Leave] }
	ToLocal       struct{ marker[Local] }
	ToLogs        struct{ marker[Logs] }
	ToMesh        struct{ marker[Mesh] }
	ToPeering     struct{ marker[Peering] }
	ToRaft        struct{ marker[Raft] }
	ToReplication struct{ marker[Replication] }
	ToRouter      struct{ marker[Router] }
	ToRPC         struct{ marker[RPC] }
	ToServerRPC   struct{ marker[ServerRPC] }
	ToSession     struct{ marker[Session] }
	ToStatus      struct{ marker[Status] }
	ToSupervisor  struct{ marker[Supervisor] }
	ToTelemetry   struct{ marker[Telemetry] }
	ToTokens      struct{ marker[Tokens] }
)

func (*ToAudit) toAudit()             {}
func (*ToAuthority) toAuthority()     {}
func (*ToAutopilot) toAutopilot()     {}
func (*ToCerts) toCerts()             {}
func (*ToCoordinate) toCoordinate()   {}
func (*ToDNS) toDNS()                 {}
func (*ToEvent) toEvent()             {}
func (*ToFederation) toFederation()   {}
func (*ToFiles) toFiles()             {}
func (*ToGossip) toGossip()           {}
func (*ToGRPC) toGRPC()               {}
func (*ToHandler) toHandler()         {}
func (*ToHealth) toHealth()           {}
func (*ToHTTP) toHTTP()               {}
func (*ToInherit) toInherit()         {}
func (*ToIssuer) toIssuer()           {}
func (*ToJob) toJob()                 {}
func (*ToLeader) toLeader()           {}
func (*ToLeave) toLeave()             {}
func (*ToLocal) toLocal()             {}
func (*ToLogs) toLogs()               {}
func (*ToMesh) toMesh()               {}
func (*ToPeering) toPeering()         {}
func (*ToRaft) toRaft()               {}
func (*ToReplication) toReplication() {}
func (*ToRouter) toRouter()           {}
func (*ToRPC) toRPC()                 {}
func (*ToServerRPC) toServerRPC()     {}
func (*ToSession) toSession()         {}
func (*ToStatus) toStatus()           {}
func (*ToSupervisor) toSupervisor()   {}
func (*ToTelemetry) toTelemetry()     {}
func (*ToTokens) toTokens()           {}

// ToSelf marks a request that an actor gets from its own goroutines or from its guard. It belongs to no protocol.
type ToSelf struct{ marker[any] }

// marker ties a request to its protocol. A message with several markers has no receiver method, so it cannot be a Request.
type marker[P any] struct{}

func (*marker[P]) receiver(P) {}

// A Request is a message of protocol P that embeds Asked[R].
type Request[P, R any] interface {
	Refuser
	Expect() <-chan Result[R]
	receiver(P)
}
