package messages

import "net/netip"

// Routes lists the servers that can answer requests, by datacenter. A new version is
// published whenever a server joins, leaves or changes its address.
type Routes struct {
	// Servers are the servers that are alive, by datacenter. Each agent has its own
	// order, which spreads the agents of a datacenter over its servers.
	Servers map[string][]Server

	// Failed are the servers that their pool considers failed, by datacenter and
	// name. A datacenter that has only these is known but cannot be reached.
	Failed map[string][]Server

	// Impaired contains the addresses of Servers that failed a probe which another server of their datacenter passed.
	Impaired map[netip.AddrPort]bool
}

// ServerFailed reports that a server could not be reached, or is stopping. The router then
// prefers other servers.
//
// From:  dispatch, the connection pool
// Reply: none
type ServerFailed struct {
	ToRouter
	Datacenter string
	Address    string // host:port
}

// ServerSlow reports that a call to a datacenter is taking long. The router then probes the servers in use.
//
// From:  dispatch
// Reply: none
type ServerSlow struct {
	ToRouter
	Datacenter string
}

// FindServer asks for a server that responds to a probe. Only probes that begin after the request count.
//
// From:  dispatch
// Reply: the server's index in Among, or -1
type FindServer struct {
	ToRouter
	Asked[int]
	Among       []Server // all in one datacenter
	NeedsLeader bool     // the server must also know a leader
}
