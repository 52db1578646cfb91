package statusrpc

import (
	"net/netip"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/wire"
)

// Report is the request of Operator.ReportStatus. It replaces the agent's previous report.
type Report struct {
	Datacenter string
	Node       string
	Conditions []Condition
	Risks      []Risk // separate, because earlier releases count every condition as a problem
	Errors     []LoggedErrors
	Settings   []Setting // only from servers
	LastBackup time.Time // see Status.LastBackup; only from servers
	LastStored time.Time // when a client last confirmed that it has stored one; only from servers
	Forwarded  bool      // by a follower; it is not forwarded again
	wire.WriteRequest
}

// RequestDatacenter implements wire.Request.
func (r *Report) RequestDatacenter() string { return r.Datacenter }

// Outcome says what became of a report.
type Outcome uint8

// The outcomes of a report.
const (
	Deferred    Outcome = iota // there is no leader, or it does not know the agent yet
	Stored                     // the leader has it
	Unsupported                // the servers run Consul or an earlier release
)

// Receipt is the response to a Report. Only a stored report has the times.
type Receipt struct {
	Outcome    Outcome
	Now        time.Time // on the leader's clock
	LastBackup time.Time // only for servers, so that it survives an election
	LastStored time.Time // likewise
}

// StoreReport delivers an authorized report on the leader.
//
//	From:  dispatch
//	Reply: Receipt
type StoreReport struct {
	messages.ToStatus
	messages.Asked[Receipt]
	Report *Report
}

// BackupSaved reports that this server has delivered a complete snapshot to a client that will not confirm it, or that a client has stored one.
//
//	From:  dispatch
//	Reply: none
type BackupSaved struct {
	messages.ToStatus
	Stored bool
}

// RecordBackupMethod tells another server about a backup.
const RecordBackupMethod = "Snapshot.RecordBackup"

// BackupRequest is the request of RecordBackupMethod.
type BackupRequest struct {
	wire.DCSpecificRequest
	Backup BackupShared
}

// BackupShared is another server's BackupSaved. It can arrive late, as after a pause.
//
//	From:  dispatch
//	Reply: none
type BackupShared struct {
	messages.ToStatus
	At     time.Time
	Stored bool
}

// TakeSnapshot requests everything that this agent knows.
//
//	From:  dispatch
//	Reply: *Snapshot
type TakeSnapshot struct {
	messages.ToStatus
	messages.Asked[*Snapshot]
	ServersSilent bool // this client agent has just called every server in vain
	Excluded      bool // a leader has just responded, and its peer set lacks this server
}

// Snapshot is a Status before ACL filtering and grouping. It is immutable.
type Snapshot struct {
	Status     Status          // without Health, Problems and Advice
	Conditions []NodeCondition // sorted by severity and cause
	Risks      []NodeRisk
	Errors     []NodeErrors
	Secure     bool // the cluster manages its credentials, which changes some remedies
}

// NodeCondition is a condition with the node that it affects. See Entry for the fields.
type NodeCondition struct {
	Node, ReportedBy string
	Address          netip.Addr // invalid unless Node is a member of the LAN pool
	Unenrolled       bool       // Node is a member of an adopted cluster, and still has manual credentials
	Condition
}

// Risk is a setting that works, but can lose data or widen access. No field may contain a secret.
type Risk struct {
	Key  string // the configuration key
	Text string
}

// NodeRisk is a node's risky setting.
type NodeRisk struct {
	Node string
	Risk
}

// LoggedErrors summarizes the error lines that one actor has logged recently.
type LoggedErrors struct {
	Actor       string
	Message     string // the last line
	Count       int
	Since, Last time.Time
}

// NodeErrors is a node's LoggedErrors.
type NodeErrors struct {
	Node string
	LoggedErrors
}

// Setting is a server's value of a configuration key that must be equal on all servers. No field may contain a secret.
type Setting struct{ Key, Value string }
