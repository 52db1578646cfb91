package trafficrpc

import (
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/telemetry"
)

// StoreReport adds an agent's report to the leader's figures.
//
//	From:  dispatch
//	Reply: Receipt without Rejected, or messages.ErrNotLeader
type StoreReport struct {
	messages.ToTelemetry
	messages.Asked[Receipt]
	Report   *Report
	Verified []Verified // replaces Report.Services
}

// Verified is a part of a report that the agent is authorized to send. Proxies lists only the proxies found in the catalog, spelled
// as in the catalog.
type Verified struct {
	ServiceReport
	Linked map[string]bool // a terminating gateway's services, in lower case
}

// TakeSnapshot requests the leader's figures.
//
//	From:  dispatch
//	Reply: Snapshot, or messages.ErrNotLeader
type TakeSnapshot struct {
	messages.ToTelemetry
	messages.Asked[Snapshot]
	Query Query // the snapshot has at least the pairs that it selects
}

// Snapshot is an immutable copy of the leader's figures. Readers do the expensive work on their own goroutines.
type Snapshot interface {
	// Summarize returns the summary without its Coverage. The only error is that of Reader.Reserve.
	Summarize(q *Query, r Reader) (telemetry.Summary, error)
	// Reports says whether a proxy has reported recently.
	Reports(Proxy) bool
	// ReportingSince returns the value of telemetry.Coverage.Since.
	ReportingSince(service string) time.Time
}

// Reader holds a caller's permissions and memory limit.
type Reader struct {
	// AllReport says whether a local service has proxies in the catalog, and all of them report.
	AllReport func(service string) bool

	Sees    func(telemetry.Service) bool
	Reserve func(bytes int64) error                              // called with the summary's estimated size before it is built
	Hide    func(caller, callee telemetry.Service, failing bool) // called for each pair that is omitted because of Sees
}
