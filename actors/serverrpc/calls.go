package serverrpc

import (
	"maps"
	"slices"

	"github.com/actor-consul/consul/actors/serverrpc/frame"
)

// Calls returns the names of all gRPC methods on port 8300.
func Calls() []string {
	return append(slices.Sorted(maps.Keys(peeringCalls)), frame.TransferLeader, subscribeMethod)
}
