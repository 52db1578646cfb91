package endpoint

// Placement says when a secondary datacenter forwards a method to the primary one, which owns config entries, policies, roles and
// global tokens. The placements for policies and tokens apply only while ACLs are enabled.
type Placement uint8

// The placements, and when each one forwards.
const (
	AnyDC                    Placement = iota // never
	PrimaryDC                                 // always
	PrimaryUnlessInternal                     // unless the agent itself is the caller
	PrimaryOrPolicyReplica                    // unless policies and roles are replicated
	PrimaryOrTokenReplica                     // unless tokens are replicated
	PrimaryUnlessLocalToken                   // unless tokens are replicated, and the request writes a local token
	PrimaryIfReplicatedToken                  // if tokens are replicated, and the request writes a global token
)

// RunsIn implements Method for the types that embed a Placement.
func (p Placement) RunsIn() Placement { return p }
