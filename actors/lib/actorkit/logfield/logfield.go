// Package logfield defines the log keys that all subsystems share, each with one type. docs/reference/log.md lists them.
//
// The fields repeat what a message already says, so the text format omits them. They appear in JSON, and filters see them.
package logfield

import (
	"slices"
	"strings"

	"go.uber.org/zap"
)

// The shared keys. An empty string adds no field.
var (
	Actor       = define("actor", text)
	Address     = define("address", text)
	Addresses   = define("addresses", zap.Strings)
	Cause       = define("cause", text)
	Check       = define("check", text)
	ClusterID   = define("cluster_id", text)
	Count       = define("count", zap.Int)
	Datacenter  = define("datacenter", text)
	Duration    = define("duration", zap.Duration)
	Error       = define("error", zap.NamedError)
	Event       = define("event", text)
	Lifecycle   = define("lifecycle", text)
	Node        = define("node", text)
	NodeID      = define("node_id", text)
	Owner       = define("owner", text)
	Path        = define("path", text)
	Reason      = define("reason", text)
	RetryIn     = define("retry_in", zap.Duration)
	Root        = define("root", text)
	Service     = define("service", text)
	ServiceName = define("service_name", text)
	Setting     = define("setting", text)
	Status      = define("status", text)
	Step        = define("step", text)
	StopOrder   = define("stop_order", zap.Strings)
	Tally       = define("tally", zap.Int)
	Term        = define("term", zap.Uint64)
)

// unprinted is the prefix of the keys that the text format omits.
const unprinted = "@"

var names []string

func define[T any](name string, field func(string, T) zap.Field) func(T) zap.Field {
	names = append(names, name)
	key := unprinted + name
	return func(value T) zap.Field { return field(key, value) }
}

func text(key, value string) zap.Field {
	if value == "" {
		return zap.Skip()
	}
	return zap.String(key, value)
}

// Names returns the shared keys.
func Names() []string { return slices.Clone(names) }

// Printed returns a field that also appears in the text format. Use it if the message does not contain the value.
func Printed(f zap.Field) zap.Field {
	f.Key = strings.TrimLeft(f.Key, unprinted)
	return f
}

// IsPrinted reports whether the text format shows a field.
func IsPrinted(f zap.Field) bool { return !strings.HasPrefix(f.Key, unprinted) }
