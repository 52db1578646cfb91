package statusrpc

import (
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages/wire"
)

// Severity says how urgent a problem is. It uses the names of health check states.
type Severity string

// The severities.
const (
	Passing  Severity = wire.HealthPassing
	Warning  Severity = wire.HealthWarning  // something is at risk, or works less well
	Critical Severity = wire.HealthCritical // something does not work
	Advice   Severity = "advice"            // only in Status.Advice
)

// Query requests a datacenter's Status.
type Query struct {
	Datacenter string
	// Direct makes the called server respond from its own knowledge, even if it is not the leader.
	Direct bool
	wire.QueryOptions
}

// RequestDatacenter implements wire.Request.
func (q *Query) RequestDatacenter() string { return q.Datacenter }

// Status is the response of GET /v1/operator/status.
type Status struct {
	Datacenter string
	Health     Severity // of the worst problem, including hidden ones
	Source     string   // the agent that compiled the status
	Leader     string   // its node name; empty if unknown

	// FailureTolerance is the number of working voters that may fail without losing quorum. It is nil if unknown.
	FailureTolerance *int
	Servers          []Server
	Agents           int // members of the LAN pool that have not left
	Versions         []Version
	// LastStored is when a client last confirmed that it has stored a snapshot. LastBackup also counts the downloads of clients that
	// never confirm, such as curl. They are nil if unknown.
	LastBackup, LastStored *time.Time

	Problems []Problem // the worst first
	Hidden   int       // entries that the token may not read
	// Scope is the same for tokens that may read the same problems. It is empty if the token may read all of them, or no node.
	Scope string `json:",omitempty"`

	// Advice lists recent errors and risky settings. It affects neither Health nor Hidden.
	Advice []Problem `json:",omitempty"`

	// TokenUnchecked means that the token could not be checked during an outage, so only the causes of the outage are shown.
	TokenUnchecked bool `json:",omitempty"`
}

// Server is one of the datacenter's servers.
type Server struct {
	Name, Address string
	Voter         bool
	Working       bool // it counts towards FailureTolerance, if it is a voter
}

// Version counts the agents that run one version.
type Version struct {
	Version string
	Agents  int
}

// MaxEntries limits Problem.Entries.
const MaxEntries = 100

// Problem groups the conditions with one cause.
type Problem struct {
	Cause    Cause
	Severity Severity
	Summary  string
	Count    int // may exceed the length of Entries
	Entries  []Entry
}

// Entry is one occurrence of a problem.
type Entry struct {
	Node       string    `json:",omitempty"` // a name, or the address of an agent that could not join; empty for the whole datacenter
	ReportedBy string    `json:",omitempty"` // set if another agent has noticed the problem
	Service    string    `json:",omitempty"`
	Subject    string    `json:",omitempty"`
	Detail     string    `json:",omitempty"`
	Since      time.Time `json:",omitzero"`
	Last       time.Time `json:",omitzero"`  // of the latest occurrence; only for logged errors
	Count      int       `json:",omitempty"` // of the occurrences; only for logged errors
	Remedy     []Step
}

// Name joins the entry's node, service and subject, without repetition.
func (e Entry) Name() string {
	if strings.Contains(e.Subject, "'"+e.Service+"'") {
		e.Service = ""
	}
	parts := slices.DeleteFunc([]string{e.Node, e.Service, e.Subject}, func(part string) bool { return part == "" })
	return strings.Join(slices.Compact(parts), ", ")
}

// Step is one step of a remedy. Text says where to run Command.
type Step struct {
	Text    string
	Command string `json:",omitempty"` // for a POSIX shell; may have several lines
}

// ShellWord quotes a string as one word of a command that users copy into a shell.
func ShellWord(text string) string {
	special := func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && !strings.ContainsRune("-_./:@", c)
	}
	if text != "" && !strings.ContainsFunc(text, special) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
