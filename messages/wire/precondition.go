package wire

// Precondition holds what an ACL write expects of the stored object.
type Precondition struct {
	// CAS is the expected ModifyIndex; 0: the object must not exist. Only the methods whose names end in CAS read it: a server that
	// would ignore the index lacks those methods, and rejects the request.
	CAS uint64 `codec:",omitempty"`
	// Omitted names the fields that the client has not sent, and that must therefore be empty. Consul's servers and 0.9.0 ignore it.
	Omitted []string `codec:",omitempty"`
}

// Expected returns the address of the index.
func (p *Precondition) Expected() *uint64 { return &p.CAS }

// OmittedFields returns the address of Omitted.
func (p *Precondition) OmittedFields() *[]string { return &p.Omitted }

// Conditional is a request that embeds Precondition.
type Conditional interface {
	Expected() *uint64
	OmittedFields() *[]string
}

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
