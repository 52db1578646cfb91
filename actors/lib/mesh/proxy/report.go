package proxy

import "time"

// Report is a running built-in proxy's status, for `consul troubleshoot`.
type Report struct {
	Service   string
	Expires   time.Time // of its certificate; zero: it has none
	Problems  []string  // configuration that cannot be applied, and bind errors
	Upstreams []UpstreamReport
}

// UpstreamReport describes one upstream.
type UpstreamReport struct {
	ID, Protocol string
	Addresses    []string `json:",omitempty"` // its virtual addresses at a transparent proxy; empty if it has a listener
	Targets      []TargetReport
}

// TargetReport describes one of an upstream's targets.
type TargetReport struct {
	Service, Peer, SNI  string
	Registered, Healthy int
	Tried               []Probe `json:",omitempty"`
}

// Probe is the result of a test handshake with one instance.
type Probe struct {
	Address  string
	Error    string // "" on success
	Expired  bool   // the instance's certificate has expired
	Protocol string // of the instance's proxy: tcp, http or http2 (also for grpc); "" if it has no proxy
}
