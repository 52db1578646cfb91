package ask

import "github.com/asynkron/protoactor-go/actor"

// NewSystem returns an actor system for an agent or a test. Do not use the framework's
// NewActorSystem instead: on 32-bit machines its systems panic.
func NewSystem(options ...actor.ConfigOption) *actor.ActorSystem {
	sys := actor.NewActorSystem(options...)
	useOneBucket(sys.ProcessRegistry.LocalPIDs)
	return sys
}

// useOneBucket moves all registered actors to the first bucket of the registry, and
// removes the other buckets. The framework computes the bucket of a name as
// int(hash) % buckets. Where an int has 32 bits, the result is negative for half of all
// names, and the framework panics. With one bucket, the result is always 0.
//
// One bucket is fast enough: it has 32 shards, each with its own lock, and a PID remembers
// its actor after the first message.
func useOneBucket(pids *actor.SliceMap) {
	first := pids.LocalPIDs[0]
	for _, bucket := range pids.LocalPIDs[1:] {
		bucket.IterCb(func(name string, process any) { first.Set(name, process) })
	}
	pids.LocalPIDs = append(pids.LocalPIDs[:0:0], first) // a new slice, so that the others are freed
}
