// Package trafficrpc defines how traffic figures reach the leader and how they are read: two RPC methods that Consul does not have,
// and the messages that pass them to the leader's telemetry actor.
package trafficrpc

import (
	"slices"
	"time"

	"github.com/actor-consul/consul/messages/telemetry"
	"github.com/actor-consul/consul/messages/telemetry/display"
	"github.com/actor-consul/consul/messages/wire"
)

// The period that a summary covers.
const (
	DefaultWindow = time.Minute
	MaxWindow     = time.Hour
)

// Report is the request of Mesh.ReportTraffic: the traffic that an agent's proxies have measured since its previous report.
type Report struct {
	Datacenter string
	Agent      string // the sender's node
	// Instance is random for each start of the sender, and Sequence increases with each new report. The leader uses them to
	// ignore a retry of a report that it has already counted.
	Instance, Sequence uint64
	Services           []ServiceReport
	Dropped            uint64        // samples that the agent has discarded because of its limits
	Age                time.Duration // how long the oldest sample has waited at the agent
	wire.WriteRequest
}

// RequestDatacenter implements wire.Request.
func (r *Report) RequestDatacenter() string { return r.Datacenter }

// ServiceReport is the merged traffic of one service's proxies.
type ServiceReport struct {
	Service string
	Proxies []Proxy
	Samples []byte // in the telemetry actor's packed format, which the leader parses only after authorization
	Seen    []byte // when the service's pairs were seen, packed likewise; sent once to each store
}

// Proxy identifies a proxy's registration. An unregistered proxy has no ID.
type Proxy struct{ Node, ID string }

// Receipt is the response to a Report.
type Receipt struct {
	Interval time.Duration // the delay that the leader wants between reports
	Store    uint64        // identifies the leader's figures, which start empty in each term
	Rejected []string      // the first few services for which the agent may not report
}

// Query is the request of Mesh.Traffic.
type Query struct {
	Datacenter string
	Service    string        // selects the pairs that have this local service at one end
	Window     time.Duration // 0: DefaultWindow
	Series     bool          // adds time series; ignored without Service
	Failing    bool          // applies OnlyFailing, and omits the coverage; not with Service
	Involved   bool          // limits the coverage to Service, the ends of its pairs, and one silent service
	wire.QueryOptions
}

// OnlyFailing keeps the pairs that are failing now, or whose counts are Faulty. It modifies its argument.
func OnlyFailing(pairs []telemetry.Pair) []telemetry.Pair {
	return slices.DeleteFunc(pairs, func(p telemetry.Pair) bool { return p.FailingSince.IsZero() && !Faulty(p.Counts) })
}

// Faulty reports whether counts include a denial, or at least 1% errors.
func Faulty(c telemetry.Counts) bool {
	return c.Denied > 0 || display.Flow{Figures: telemetry.Figures{Counts: c}}.Degraded()
}

// RequestDatacenter implements wire.Request.
func (q *Query) RequestDatacenter() string { return q.Datacenter }

// Response is the response to a Query.
type Response struct {
	Summary telemetry.Summary
	Hidden  Hidden
	wire.QueryMeta
}
