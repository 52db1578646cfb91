// Package fair divides an agent's resources among its callers, and records who uses them.
//
//	Pool       requests in flight, open streams, waiting queries
//	Rate       the configured rate limits
//	Scheduler  CPU time and the Raft log
//	Meter      the heaviest tokens, addresses and routes
//
// A caller that is alone gets the whole of each limit. See docs/design/fair-shares.md.
//
// The package is not an actor. It runs on the goroutines of the requests, and its types are safe for concurrent use.
package fair

import (
	"context"
	"net/netip"
)

// Caller is the owner of a share: a token, or the address of requests without a valid one.
type Caller struct {
	Accessor string
	Address  netip.Addr // zero if Accessor is set
	// Urgent marks session renewals, health updates and operator requests. They have a separate share, so they never wait behind
	// the same token's other requests. That share is limited like any other, because any client can send such requests.
	Urgent bool
}

// String names the caller in errors and logs.
func (c Caller) String() string {
	if c.Accessor != "" {
		return "token " + c.Accessor
	}
	return "address " + addressName(c.Address)
}

// NewCaller returns the caller of a request. accessor is empty if the request has no valid token.
func NewCaller(accessor string, address netip.Addr, urgent bool) Caller {
	if accessor != "" {
		return Caller{Accessor: accessor, Urgent: urgent}
	}
	return Caller{Address: address, Urgent: urgent}
}

type addressKey struct{}

// WithAddress returns the context for work that a client without a Request, such as a DNS client, has caused.
func WithAddress(ctx context.Context, client netip.Addr) context.Context {
	return context.WithValue(ctx, addressKey{}, client)
}

// AddressIn returns the argument of WithAddress, or the zero value.
func AddressIn(ctx context.Context) netip.Addr {
	client, _ := ctx.Value(addressKey{}).(netip.Addr)
	return client
}
