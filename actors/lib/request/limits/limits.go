// Package limits counts and logs requests and connections that are refused because of a
// limit.
//
//	http, serverrpc, raft, coordinate ──Refused──▶ a counter, and a line in the log
//	http, serverrpc, grpc, dispatch ──Reject──▶ also a condition, and an error that names the caller
//
// The package is no actor. Each component that refuses something has a Refusals of its
// own, which any goroutine may use.
package limits

import (
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/util/metric"
	"github.com/actor-consul/consul/actors/lib/util/throttle"
)

// every is the shortest time between two log lines about one limit: refusals come in
// great numbers.
const every = 10 * time.Second

// Refusals counts refusals, and logs some of them. A nil Refusals only counts.
type Refusals struct {
	log        *zap.Logger
	lines      *throttle.Shared[string] // by limit
	conditions condition.Reporter       // see ReportTo
}

// New returns Refusals that log to log.
func New(log *zap.Logger) *Refusals {
	return &Refusals{log: log, lines: throttle.Share(throttle.Lines[string]{Every: every})}
}

// Count counts one more refusal under a limit, without a line in the log.
func Count(limit string) {
	metric.LimitsRefused.With(limit).Add(1)
}

// Refused counts one more refusal under a limit, as limits.refused with the limit as a
// label, and logs text about it, at most once in ten seconds for each limit. The limit is
// one of a few names in the code, never something that a client sent.
func (r *Refusals) Refused(limit, text string, fields ...zap.Field) {
	Count(limit)
	r.Log(limit, text, fields...)
}

// Log is Refused for a refusal that has already been counted.
func (r *Refusals) Log(limit, text string, fields ...zap.Field) {
	r.write(zap.WarnLevel, limit, limit, text, fields...)
}

// Warn is Log for a rejection that no limit has caused. Clients must not be able to invent keys.
func (r *Refusals) Warn(key, text string, fields ...zap.Field) {
	r.write(zap.WarnLevel, key, "", text, fields...)
}

// Error is Warn for a rejection whose cause an operator must repair.
func (r *Refusals) Error(key, text string, fields ...zap.Field) {
	r.write(zap.ErrorLevel, key, "", text, fields...)
}

// write logs a line, unless it has recently logged one with the same key. It reports whether it did.
func (r *Refusals) write(level zapcore.Level, key, limit, text string, fields ...zap.Field) bool {
	if r == nil {
		return false
	}
	suppressed, ok := r.lines.Allow(key)
	if !ok {
		return false
	}
	if suppressed > 0 {
		fields = append(fields, zap.Int("others_before", suppressed))
	}
	if limit != "" {
		fields = append(fields, zap.String("limit", limit))
	}
	r.log.Log(level, text, fields...)
	return true
}
