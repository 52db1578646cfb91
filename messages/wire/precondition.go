package wire

// Precondition holds the index of a check-and-set. Only the methods whose names end in CAS read it: a server that would ignore the
// index lacks those methods, and rejects the request.
type Precondition struct {
	CAS uint64 `codec:",omitempty"` // the expected ModifyIndex; 0: the object must not exist
}

// Expected returns the address of the index.
func (p *Precondition) Expected() *uint64 { return &p.CAS }

// Conditional is a request that embeds Precondition.
type Conditional interface{ Expected() *uint64 }

// Modified returns ModifyIndex, for code that handles several types of objects.
func (r *RaftIndex) Modified() uint64 { return r.ModifyIndex }

// The errors of a check-and-set on an ACL object or an intention. Nothing was written.
var (
	// ErrCASConflict is returned if the object does not have the expected index.
	ErrCASConflict = NewError("check-and-set conflict")
	// ErrCASSecondary is returned by a secondary datacenter for an object that it only replicates.
	ErrCASSecondary = NewError("check-and-set needs the primary datacenter's index")
	// ErrInvalidRequest precedes the text of a validation error.
	ErrInvalidRequest = NewError("invalid request")
)
