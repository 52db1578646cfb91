// Package toprpc defines the request and response of Operator.Top, which are also the JSON of /v1/operator/top.
package toprpc

import (
	"cmp"
	"fmt"

	"github.com/actor-consul/consul/messages/wire"
)

// MaxRows is the length of each ranking.
const MaxRows = 20

// Request selects the figures of a datacenter, or of one server.
type Request struct {
	wire.DCSpecificRequest
	Part Part
}

// Part selects what a server reports.
type Part string

// The parts of a report.
const (
	WholeDatacenter Part = ""         // the merged figures of all servers
	ServerRequests  Part = "requests" // only this server's requests
	ServerStorage   Part = "storage"  // only this server's stored data
)

// Top lists a datacenter's heaviest clients and largest data.
type Top struct {
	WindowSeconds             int64 // the longest period that an agent's request figures cover
	Tokens, Addresses, Routes []RequestLoad
	Storage                   *Storage `json:",omitempty"`
	StorageError              string   `json:",omitempty"` // why Storage is missing
	Agents                    []ReportingAgent
}

// RequestLoad sums the requests of a token, address or route.
type RequestLoad struct {
	Name                      string // for a token, its accessor ID or "anonymous"
	Description               string `json:",omitempty"` // of a token; requires acl:read
	Requests, Rejected, Bytes int64
	Cost                      int64 // estimated CPU time in microseconds, which orders the rows
}

// ReportingAgent is a server of the datacenter, or the queried client agent.
type ReportingAgent struct {
	Name           string
	Leader, Client bool
	Error          string `json:",omitempty"` // why its requests are missing from the figures
}

// Storage describes the stored data.
type Storage struct {
	Server             string // whose state and configuration are shown; the leader, if it responded
	StateBytes         int64
	Kinds              []StoredData // the parts of StateBytes, which ACLs do not filter
	Prefixes, Services []StoredData
	Quotas             []QuotaUsage
	FilteredByACLs     bool
}

// StoredData is the size of a kind of object, a key prefix or a service.
type StoredData struct {
	Name  string // empty for the keys without a slash
	Bytes int64
	Count int64 // objects, keys or instances
}

// Title returns the name for display.
func (d StoredData) Title() string { return cmp.Or(d.Name, "(top-level keys)") }

// QuotaKind says which objects a quota covers.
type QuotaKind string

// The kinds of quotas.
const (
	StateQuota   QuotaKind = "state"
	KVQuota      QuotaKind = "kv"
	ServiceQuota QuotaKind = "service"
)

// QuotaUsage is a quota and its usage. A maximum of 0 is unlimited.
type QuotaUsage struct {
	Kind            QuotaKind
	Name            string // the key prefix or service
	Bytes, MaxBytes int64
	Count, MaxCount int64
}

// Title names the quota for display.
func (q QuotaUsage) Title() string {
	if q.Kind == StateQuota {
		return "whole state"
	}
	return fmt.Sprintf("%s %q", q.Kind, q.Name)
}

// Percent returns the usage of the fuller limit, rounded down.
func (q QuotaUsage) Percent() (percent int64) {
	if q.MaxBytes > 0 {
		percent = 100 * q.Bytes / q.MaxBytes
	}
	if q.MaxCount > 0 {
		percent = max(percent, 100*q.Count/q.MaxCount)
	}
	return percent
}
