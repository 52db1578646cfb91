package wire

import "time"

// KeyHistoryRequest asks for the last versions of a key.
type KeyHistoryRequest struct {
	Datacenter string
	Key        string
	Recurse    bool // treat Key as a prefix, and return the latest change to each key under it
	Values     bool // return the values, too; not with Recurse
	QueryOptions
}

// RequestDatacenter implements Request.
func (r *KeyHistoryRequest) RequestDatacenter() string { return r.Datacenter }

// KeyVersion is the state of a key after a write.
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

// Author identifies the token used for a write, with its name and description (ACLToken.Label) at that time.
type Author struct{ AccessorID, Description string }

// KeyHistory is the response to KVS.History.
type KeyHistory struct {
	Versions []KeyVersion // the newest first
	QueryMeta
}

// InstanceChange records a change in a service instance's status, which is the status of its worst check.
type InstanceChange struct {
	Time                     time.Time // by the clock of the leader
	Node, Service, ServiceID string
	From, To                 string // empty: it is not registered
	Check, Output            string `json:",omitempty"` // the name of the worst check and the beginning of its output, unless it passes
}

// HourMinutes is the length of the health history, in minutes.
const HourMinutes = 60

// The letters in HealthHour.Minutes. Each stands for the worst state during that minute.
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

	// Services holds the requested service or, if none was requested, every service whose health changed.
	Services []HealthHour
	// Instances and Changes are set only for a requested service. They list its instances whose status changed, and those changes, newest
	// first.
	Instances []HealthHour     `json:",omitempty"`
	Changes   []InstanceChange `json:",omitempty"`
}

// IndexedHealthHistory is the response to Health.History.
type IndexedHealthHistory struct {
	History HealthHistory
	QueryMeta
}
