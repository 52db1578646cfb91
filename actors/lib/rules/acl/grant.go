package acl

// Grant is the Rights of a token.
type Grant struct {
	Rights           // what the rules of the token allow
	Accessor  string // identifies the token in errors and in the log
	Anonymous bool   // the token of requests that have none
	Local     bool   // other datacenters treat the token as anonymous

	// Unchecked says why the rights come from acl.down_policy instead of the token. Optional.
	Unchecked error

	// Explain returns the rule that decides about a right. nil: the rights do not come from rules.
	Explain func(Right) Decision

	// Changed has the channels that close when the token may have other rights. Each
	// change gives the token another Grant.
	Changed []<-chan struct{}
	// Since is the index of the change that gave the token these rights. 0: it has had no others
	// since this agent has known it.
	Since uint64
	// Replaced is closed when the caller has another token. Optional.
	Replaced <-chan struct{}
}

// Unresolved is the Rights of a caller whose token cannot be checked, for example because it
// does not exist. The caller may do only what is open to everybody.
type Unresolved struct{ Err error }

// Allows implements Rights.
func (*Unresolved) Allows(r Right) bool { return r == Anyone }

// Unlimited reports whether the caller may do everything, so that code which filters a list need
// not check each item.
func Unlimited(r Rights) bool {
	if g, ok := r.(*Grant); ok {
		r = g.Rights
	}
	return r == Everything
}
