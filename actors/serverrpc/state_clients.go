package serverrpc

import (
	"net/netip"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/throttle"
)

// connCounts counts the open connections of each client, by IP address.
type connCounts struct {
	max    int // for each client
	counts map[netip.Addr]int
}

func newConnCounts(limit int) *connCounts {
	return &connCounts{max: limit, counts: map[netip.Addr]int{}}
}

// add counts a connection, or returns false if the client already has the maximum. Connections
// from an unknown address are not limited.
func (c *connCounts) add(client netip.Addr) bool {
	if !client.IsValid() {
		return true
	}
	if c.counts[client] >= c.max {
		return false
	}
	c.counts[client]++
	return true
}

// remove counts a connection that was closed.
func (c *connCounts) remove(client netip.Addr) {
	if c.counts[client]--; c.counts[client] <= 0 {
		delete(c.counts, client)
	}
}

const (
	// warningInterval is the shortest time between two log lines with the same text about the
	// same client.
	warningInterval = 10 * time.Minute
	// maxWarnings is the maximum number of such lines within warningInterval, for all clients
	// together.
	maxWarnings = 256
)

// warning is the key of a rate-limited log line about a client.
type warning struct {
	client netip.Addr
	text   string
}

func newWarnings() throttle.Lines[warning] {
	return throttle.Lines[warning]{Every: warningInterval, Max: maxWarnings}
}
