package endpoint

import (
	"strings"

	"github.com/actor-consul/consul/messages/wire"
)

// Traits tell the request path how to treat a method. They are one placement and any number of flags.
type Traits uint32

// A placement says when a secondary datacenter forwards a method to the primary one, which owns config entries, policies, roles and
// global tokens. The placements for policies and tokens apply only while ACLs are enabled.
const (
	AnyDC                    Traits = iota // never
	PrimaryDC                              // always
	PrimaryUnlessInternal                  // unless the agent itself is the caller
	PrimaryOrPolicyReplica                 // unless policies and roles are replicated
	PrimaryOrTokenReplica                  // unless tokens are replicated
	PrimaryUnlessLocalToken                // unless tokens are replicated, and the request writes a local token
	PrimaryIfReplicatedToken               // if tokens are replicated, and the request writes a global token
)

const placementBits = 3

// The flags.
const (
	AnyServer     Traits = 1 << (placementBits + iota) // every server executes it itself, with or without a leader
	AnyPeerSet                                         // a server that is starting, or in a minority peer set, also executes it
	BeforeRestore                                      // servers execute it while they wait for a snapshot restore
	InReplica                                          // it needs only nodes, services and checks, which a client agent replicates
	Cached                                             // Consul's agents cache it for ?cached, and thus serve it during an outage

	Urgent          // operators or agents need it during an overload
	UrgentWithToken // it is Urgent if the call has a valid token
	Background      // agents call it for their own housekeeping

	NoLimit        // no rate limit applies
	NoServerLimit  // only a client agent's rate limit applies
	LimitedAsRead  // it counts towards the rate limit for reads, although it may write
	LimitedAsWrite // it counts towards the rate limit for writes, although its request is a read
)

// Declared implements Method for the types that embed Traits.
func (t Traits) Declared() Traits { return t }

// Placement returns the traits without the flags.
func (t Traits) Placement() Traits { return t & (1<<placementBits - 1) }

// Has reports whether any of the flags is set.
func (t Traits) Has(flags Traits) bool { return t&flags != 0 }

// TraitsOf returns the traits that a method declares, and the flags that all methods of its RPC service share.
func TraitsOf(m Method) Traits {
	t := m.Declared()
	switch serviceOf(m) {
	case "ACL":
		t |= Urgent
	case "Operator":
		t |= Urgent | NoServerLimit
	case "Status":
		t |= Urgent | NoServerLimit | Background
	case "Replica": // without changes, client agents would send all reads to the servers
		t |= NoLimit | Background
	}
	return t
}

// ErrPeeringAtConsul is returned for a peering request that a Consul server would have to execute.
var ErrPeeringAtConsul = wire.NewError("the leader is a HashiCorp Consul server, which accepts peering requests only from HashiCorp Consul agents: send the request to one of those agents")

// ErrorAtConsul returns the error for a method that must not be sent to a Consul server, or nil. Consul's servers log each request
// for a method that they lack, and close its stream.
func ErrorAtConsul(m Method) error {
	switch serviceOf(m) {
	case "Peering":
		return ErrPeeringAtConsul
	case "Replica":
		return wire.ErrNoReplicas
	}
	if IsCAS(m) || strings.HasPrefix(m.Name(), "ACL.WebLogout") {
		return wire.ErrUnknownMethod
	}
	return nil
}

func serviceOf(m Method) string {
	service, _, _ := strings.Cut(m.Name(), ".")
	return service
}
