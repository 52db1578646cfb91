package messages

import "time"

// RenewSession moves the deadline of a session to twice its TTL from now.
//
// From:  invoke
// Reply: true if the session is renewed; false if it has expired and is being ended,
// which a renewal cannot stop. ErrNotLeader unless this server leads
type RenewSession struct {
	ToSession
	Asked[bool]
	ID  string        // as the state has it
	TTL time.Duration // of the session; greater than 0
}
