package raft

import "time"

const (
	// defaultSilence replaces a failed leader within a second. It exceeds the longest gap between two heartbeats, a fifth of the lease.
	defaultSilence = 700 * time.Millisecond
	// defaultLease is the same as in Consul.
	defaultLease = 2500 * time.Millisecond
	// noTimeout turns off a timer of the library.
	noTimeout = 365 * 24 * time.Hour
)

// timing determines how fast the servers notice that a leader has failed.
type timing struct {
	// silence is how long a follower waits for its leader before it asks for an election.
	silence time.Duration
	// lease is how long a leader waits for a quorum before it steps down. After a false alarm, followers wait just as long.
	lease time.Duration
}

// timingFor returns the timing for a raft_multiplier; 0 means that it is not set. As in Consul, it is a follower's timeout in seconds.
func timingFor(multiplier int) timing {
	silence := max(defaultSilence, time.Duration(multiplier)*time.Second)
	return timing{silence: silence, lease: max(defaultLease, silence)}
}
