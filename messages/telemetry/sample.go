// Package telemetry defines the traffic figures of the service mesh: the samples that proxies report, and the summary that the
// HTTP API returns.
//
//	proxy ──Sample──▶ its agent ──merged samples──▶ leader ──Summary──▶ web interface, consul connect top
//
// Both proxies of a connection report it. The caller's proxy also sees failures to connect and the subset that it chose. The
// callee's proxy sees denials, and callers whose proxies do not report.
package telemetry

// Service identifies one end of a connection.
type Service struct {
	Name       string
	Datacenter string `json:",omitempty"` // "" for the local datacenter, and for a peer's service
	Peer       string `json:",omitempty"`
}

// Side says which proxy of a connection measured a sample.
type Side uint8

// The sides of a connection.
const (
	Outbound Side = iota + 1 // the caller's proxy or gateway
	Inbound                  // the callee's proxy
)

// Sample is the traffic between a proxy's own service and one other service since the proxy's previous report. It does not name
// the proxy's service, so a proxy cannot report for a different one.
type Sample struct {
	Side   Side
	Other  Service // the callee if Side is Outbound, otherwise the caller; a caller without a certificate has no name
	Subset string  // the callee's subset; only for Outbound
	Linked string  // the callee, if a terminating gateway reports Inbound for one of its linked services
	Counts
	Latency Histogram
}

// Counts are the totals for a period. L7 traffic counts requests, and TCP traffic counts connections and bytes.
type Counts struct {
	Requests uint64 // completed requests, including errors and denials
	Errors   uint64 // requests with a 5xx status, a gRPC status that indicates a server fault, or no response

	Connections       uint64 // new TCP connections, including failed and denied ones
	FailedConnections uint64
	BytesSent         uint64 // from the caller to the callee
	BytesReceived     uint64 // from the callee to the caller

	Denied uint64 // requests or connections that an intention denied
}

// Add adds the counts of another period or proxy.
func (c *Counts) Add(other Counts) {
	c.Requests += other.Requests
	c.Errors += other.Errors
	c.Connections += other.Connections
	c.FailedConnections += other.FailedConnections
	c.BytesSent += other.BytesSent
	c.BytesReceived += other.BytesReceived
	c.Denied += other.Denied
}

// IsGRPCError reports whether a gRPC status code counts as an error. These are the codes that correspond to a 5xx status.
func IsGRPCError(code int) bool {
	const unknown, deadlineExceeded, unimplemented, internal, unavailable, dataLoss = 2, 4, 12, 13, 14, 15
	switch code {
	case unknown, deadlineExceeded, unimplemented, internal, unavailable, dataLoss:
		return true
	}
	return false
}
