package messages

import "time"

// RequestLimits has the limits on requests between agents. A rate of 0 or less is no limit.
type RequestLimits struct {
	// For the requests of a client agent to the servers.
	ClientRate  float64 `config:"rpc_rate"`      // a second
	ClientBurst int     `config:"rpc_max_burst"` // at once
	// Timeout limits the time for an answer of another agent. A blocking query may wait in
	// addition. 0: no limit.
	Timeout time.Duration `config:"rpc_client_timeout"`

	// For the requests that a server executes.
	Mode      string  `config:"request_limits.mode"` // disabled, permissive (log only) or enforcing
	ReadRate  float64 `config:"request_limits.read_rate"`
	WriteRate float64 `config:"request_limits.write_rate"`

	Quotas *Quotas // nil: none; a pointer keeps RequestLimits comparable
}

var _ map[RequestLimits]bool // programs compare it with ==

// Quotas limits the stored data. The leader enforces its own configuration. A maximum of 0 is unlimited.
type Quotas struct {
	StateMaxBytes int            `config:"state_max_bytes"`
	KV            []KeyQuota     `config:"kv"`
	Services      []ServiceQuota `config:"services"`
}

// KeyQuota limits the keys with a prefix.
type KeyQuota struct {
	Prefix   string `config:"prefix"`
	MaxBytes int    `config:"max_bytes"`
	MaxKeys  int    `config:"max_keys"`
}

// ServiceQuota limits a service's instances and their checks.
type ServiceQuota struct {
	Name         string `config:"name"` // "*" is the default for each service
	MaxBytes     int    `config:"max_bytes"`
	MaxInstances int    `config:"max_instances"`
}
