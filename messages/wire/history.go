package wire

import "time"

// KeyHistoryRequest asks for the last versions of a key.
type KeyHistoryRequest struct {
	Datacenter string
	Key        string
	Recurse    bool // Key is a prefix: return the last change of each key that has it
	Values     bool // return the values, too; not with Recurse
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *KeyHistoryRequest) RequestDatacenter() string { return r.Datacenter }

// KeyVersion is a key as a write has left it.
type KeyVersion struct {
	Key     string
	Index   uint64    // of the write
	Time    time.Time `json:",omitzero"`  // by the clock of the leader; zero: the server does not remember the write
	Author  *Author   `json:",omitempty"` // nil: the write had no token, or the caller may not read it
	Created bool      `json:",omitempty"`
	Deleted bool      `json:",omitempty"`
	Size    int
	Flags   uint64
	Value   []byte `json:",omitempty"`
}

// Author is the token of a write, as it was then.
type Author struct{ AccessorID, Description string }

// KeyHistory answers KVS.History.
type KeyHistory struct {
	Versions []KeyVersion // the newest first
	QueryMeta
}

// InstanceChange says when an instance of a service has got another status: that of its worst check.
type InstanceChange struct {
	Time                     time.Time // by the clock of the leader
	Node, Service, ServiceID string
	From, To                 string // empty: it is not registered
	Check, Output            string `json:",omitempty"` // the name of the worst check and the beginning of its output, unless it passes
}

// HourMinutes is how many minutes the history of health has.
const HourMinutes = 60

// The letters of HealthHour.Minutes. A minute has the worst state that it has seen.
const (
	MinuteUnknown  = '?' // the server does not remember it
	MinuteAbsent   = '-' // no instance was registered
	MinutePassing  = 'p' // all instances passed
	MinuteWarning  = 'w' // some did not pass
	MinuteCritical = 'c' // all were critical
)

// HealthHour is the health of a service or of an instance in the last hour.
type HealthHour struct {
	Service         string
	Node, ServiceID string `json:",omitempty"`
	Minutes         string // 60 letters, the oldest first
}

// HealthHistory is the health of services in the last hour.
type HealthHistory struct {
	Start   time.Time // of the first minute
	Unknown int       // how many of the first minutes the server does not remember

	// Services has the service that was asked for, or else all that have changed.
	Services []HealthHour
	// Instances and Changes are those of the service that was asked for: the instances that have changed, and their changes, the newest
	// first.
	Instances []HealthHour     `json:",omitempty"`
	Changes   []InstanceChange `json:",omitempty"`
}

// IndexedHealthHistory answers Health.History.
type IndexedHealthHistory struct {
	History HealthHistory
	QueryMeta
}
